// Starts a node, writes a row under a lock, and shows that a write fails once the lock is gone.
// usage: example PATH_OF_LIBHIQLITE     The node keeps its data in ./hiqlite-data.
#include <hiqlite.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>

static void check(sqlite3* db, int rc) {
  if (rc == SQLITE_OK) return;
  fprintf(stderr, "%s (error number %d)\n", sqlite3_errmsg(db), hql_error_number(sqlite3_extended_errcode(db)));
  exit(1);
}

// Runs one statement, with `value` for its parameter if it has one. Returns the first column of its row, or 0.
static sqlite3_int64 run(sqlite3* db, const char* sql, sqlite3_int64 value) {
  sqlite3_stmt* statement = NULL;
  check(db, sqlite3_prepare_v2(db, sql, -1, &statement, NULL));
  if (sqlite3_bind_parameter_count(statement) > 0) check(db, sqlite3_bind_int64(statement, 1, value));
  sqlite3_int64 result = 0;
  while (sqlite3_step(statement) == SQLITE_ROW) result = sqlite3_column_int64(statement, 0);
  check(db, sqlite3_finalize(statement));
  return result;
}

static void write_report(sqlite3* db, sqlite3_int64 token) {
  run(db, "BEGIN IMMEDIATE", 0);
  run(db, "INSERT INTO report(token) VALUES (?)", token);
  run(db, "SELECT hql_fence('report', ?)", token);
  const int rc = sqlite3_exec(db, "COMMIT", NULL, NULL, NULL);
  // The text of a failed COMMIT is only SQLite's. The number says what happened.
  switch (hql_error_number(sqlite3_extended_errcode(db))) {
    case HQL_FENCED:
      puts("not applied: the lock was lost");
      break;
    case HQL_UNKNOWN_OUTCOME:
      puts("unknown: read before you write again");
      break;
    case HQL_COMMITTED:
      puts("committed");
      break;
    default:
      check(db, rc);
      puts("committed");
  }
  if (!sqlite3_get_autocommit(db)) run(db, "ROLLBACK", 0);
}

int main(int argc, char** argv) {
  if (argc != 2) {
    fprintf(stderr, "usage: %s PATH_OF_LIBHIQLITE\n", argv[0]);
    return 2;
  }
  // One connection loads the extension. Every later one has its functions and its VFS.
  sqlite3* boot = NULL;
  int rc = sqlite3_open(":memory:", &boot);
  check(boot, rc);
  check(boot, sqlite3_db_config(boot, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 1, (int*)NULL));
  char* error = NULL;
  if (sqlite3_load_extension(boot, argv[1], NULL, &error) != SQLITE_OK) {
    fprintf(stderr, "cannot load %s: %s\n", argv[1], error ? error : "out of memory");
    return 1;
  }
  run(boot, "SELECT hql_start()", 0);
  run(boot, "SELECT hql_wait_healthy(?)", 60000);

  sqlite3* db = NULL;
  rc = sqlite3_open_v2("file:app.db?vfs=hiqlite", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI,
                       NULL);
  check(db, rc);
  check(db, sqlite3_busy_timeout(db, 60000));
  run(db, "CREATE TABLE IF NOT EXISTS report(token INTEGER)", 0);

  const sqlite3_int64 token = run(db, "SELECT hql_lock('report', ?)", 60000);
  if (token == 0) {
    fprintf(stderr, "another program holds the lock\n");
    return 1;
  }
  write_report(db, token);
  run(db, "SELECT hql_unlock('report', ?)", token);
  write_report(db, token);
  printf("rows: %lld\n", run(db, "SELECT count(*) FROM report", 0));

  check(db, sqlite3_close(db));
  run(boot, "SELECT hql_stop()", 0);
  check(boot, sqlite3_close(boot));
  return 0;
}
