// An amalgamation of SQLite as the libsqlite3.so.0 that Debian 12's programs load: with the features that its library has. Compiled by
// tests/vfs/test_other_sqlite.py, which copies it into the folder of that sqlite3.c.
#define SQLITE_ENABLE_COLUMN_METADATA 1
#define SQLITE_ENABLE_DBSTAT_VTAB 1
#define SQLITE_ENABLE_DESERIALIZE 1
#define SQLITE_ENABLE_FTS3 1
#define SQLITE_ENABLE_FTS3_PARENTHESIS 1
#define SQLITE_ENABLE_FTS4 1
#define SQLITE_ENABLE_FTS5 1
#define SQLITE_ENABLE_JSON1 1
#define SQLITE_ENABLE_MATH_FUNCTIONS 1
#define SQLITE_ENABLE_PREUPDATE_HOOK 1
#define SQLITE_ENABLE_RTREE 1
#define SQLITE_ENABLE_SESSION 1
#define SQLITE_ENABLE_UNLOCK_NOTIFY 1
#define SQLITE_SECURE_DELETE 1
#define SQLITE_USE_URI 1
#define HAVE_PREAD64 1
#define HAVE_PWRITE64 1
#define HAVE_USLEEP 1

// The shell ends at once when the library is not from the sources that it was built from.
#define sqlite3_sourceid sqlite3_sourceid_of_the_library
#include "sqlite3.c"
#undef sqlite3_sourceid
SQLITE_API const char* sqlite3_sourceid(void) { return SHELL_SOURCE_ID; }

// What Debian's shell asks for at its start and older libraries do not have.
#if SQLITE_VERSION_NUMBER < 3037000
SQLITE_API sqlite3_int64 sqlite3_changes64(sqlite3* db) { return sqlite3_changes(db); }
SQLITE_API sqlite3_int64 sqlite3_total_changes64(sqlite3* db) { return sqlite3_total_changes(db); }
#endif
#if SQLITE_VERSION_NUMBER < 3038000
SQLITE_API int sqlite3_error_offset(sqlite3* db) {
  (void)db;
  return -1;
}
#endif
