// See stand_in.h.
//
// SQLite chooses the VFS of a connection before it calls any of its methods. So the very object of "unix" has to become ours:
//
//   before the first open    stand-in "unix" (default)  ->  a copy of what it was
//   afterwards               stand-in "hiqlite" (default)  ->  the VFS "hiqlite"  ->  that copy, "unix"
//
// It stays the default: SQLite shares a database in memory only between connections with the same VFS object.
// The object is static in SQLite, so the change outlives sqlite3_shutdown(). The program can still call sqlite3_config().
#include "ext/preload/stand_in.h"

#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/sqlite.h"

#define COPIES_MAX 16  // of SQLite in one process
#define FILE_ROOM 256  // what the VFS hiqlite may add to szOsFile; SQLite reads that before it calls us

typedef int (*Entry)(sqlite3*, char**, const sqlite3_api_routines*);

struct Copy {
  uintptr_t base;
  struct SqliteSymbols symbols;
  sqlite3_vfs* stand_in;
  sqlite3_vfs lower;
  _Atomic(sqlite3_vfs*) target;
  atomic_int tried;  // to load the extension
};

static struct Copy copies[COPIES_MAX];
static atomic_int copy_count;
static pthread_mutex_t put_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t load_mutex = PTHREAD_MUTEX_INITIALIZER;
static __thread int is_loading;
static const sqlite3_api_routines* taken_api;  // under load_mutex

// Copied early: php-fpm and others clear their environment, and change their directory.
static char* setting_sql;
static char* setting_files;
static char extension_path[PATH_MAX + sizeof "libhiqlite.so"];

// ISO C has no cast from a number or from void* to a function.
#define FUNCTION_AT(type, address)     \
  (((union {                           \
     uintptr_t number;                 \
     type function;                    \
   }){.number = (uintptr_t)(address)}) \
       .function)
typedef int (*Plain)(void);
typedef int (*Config)(int, ...);
typedef sqlite3_vfs* (*VfsFind)(const char*);
typedef int (*AutoExtension)(Entry);
typedef int (*Open)(const char*, sqlite3**, int, const char*);

static void say_unreached(const char* why) {
  dprintf(STDERR_FILENO, "hiqlite run: a SQLite in %s (pid %d) cannot open the replicated databases: %s\n",
          program_invocation_short_name, (int)getpid(), why);
}

static struct Copy* copy_of(const sqlite3_vfs* stand_in) {
  const int count = atomic_load(&copy_count);
  for (int at = count - 1; at > 0; --at)
    if (copies[at].stand_in == stand_in) return &copies[at];
  // A program may have copied the object, to make a VFS of its own.
  return &copies[0];
}

static sqlite3_vfs* target_of(const sqlite3_vfs* stand_in) { return atomic_load(&copy_of(stand_in)->target); }

// SQLite shows its table of routines only to an extension.
static int take_api(sqlite3* db, char** message, const sqlite3_api_routines* api) {
  (void)db;
  (void)message;
  taken_api = api;
  return SQLITE_OK;
}

// Other threads may open files meanwhile. They wait for load_mutex, or find the real "hiqlite" with its mappings.
static void run_extension(struct Copy* copy, sqlite3* db, Entry entry, const sqlite3_api_routines* api) {
  copy->stand_in->zName = "hiqlite";
  api->vfs_register(&copy->lower, 0);
  char* message = NULL;
  const int loaded = entry(db, &message, api) & 0xff;
  if (loaded == SQLITE_OK && api->exec(db, setting_sql, NULL, NULL, &message) == SQLITE_OK) {
    atomic_store(&copy->target, api->vfs_find(NULL));
    api->vfs_register(copy->stand_in, 1);
  } else {
    say_unreached(message != NULL ? message : "out of memory");
    copy->stand_in->zName = "unix";
  }
  api->free(message);
}

static void load_extension(struct Copy* copy) {
  void* const library = dlopen(extension_path, RTLD_NOW | RTLD_LOCAL);
  void* const entry = library != NULL ? dlsym(library, "sqlite3_hiqlite_init") : NULL;
  if (entry == NULL) {
    say_unreached(dlerror());
    return;
  }
  sqlite3* db = NULL;
  taken_api = NULL;
  FUNCTION_AT(AutoExtension, copy->base + copy->symbols.auto_extension)(take_api);
  const int rc = FUNCTION_AT(Open, copy->base + copy->symbols.open_v2)(":memory:", &db, SQLITE_OPEN_READWRITE, NULL);
  const sqlite3_api_routines* const api = taken_api;
  if (api == NULL) {
    say_unreached("it was built with SQLITE_OMIT_LOAD_EXTENSION; build it without, or link the system's libsqlite3");
    return;
  }
  if (api->libversion_number() >= 3013000) api->cancel_auto_extension((void (*)(void))take_api);
  if (rc == SQLITE_OK)
    run_extension(copy, db, FUNCTION_AT(Entry, entry), api);
  else
    say_unreached(api->errmsg(db));
  api->close(db);
}

static int has_mapped_name(const char* path) {
  const char* const slash = strrchr(path, '/');
  char between[NAME_MAX + 3];
  snprintf(between, sizeof between, "/%s/", slash != NULL ? slash + 1 : path);
  return strstr(setting_files, between) != NULL;
}

// SQLite calls it first, for every database that has a file.
static int x_full_pathname(sqlite3_vfs* self, const char* name, int size, char* out) {
  struct Copy* const copy = copy_of(self);
  if (!atomic_load(&copy->tried) && !is_loading) {
    pthread_mutex_lock(&load_mutex);
    is_loading = 1;
    if (!atomic_load(&copy->tried)) load_extension(copy);
    is_loading = 0;
    atomic_store(&copy->tried, 1);
    pthread_mutex_unlock(&load_mutex);
  }
  sqlite3_vfs* const target = target_of(self);
  if (target == &copy->lower && has_mapped_name(name)) return SQLITE_CANTOPEN;  // never a plain file
  return target->xFullPathname(target, name, size, out);
}

static int x_open(sqlite3_vfs* self, const char* name, sqlite3_file* file, int flags, int* out_flags) {
  sqlite3_vfs* const target = target_of(self);
  return target->xOpen(target, name, file, flags, out_flags);
}
static int x_delete(sqlite3_vfs* self, const char* path, int sync_dir) {
  sqlite3_vfs* const target = target_of(self);
  return target->xDelete(target, path, sync_dir);
}
static int x_access(sqlite3_vfs* self, const char* path, int flags, int* result) {
  sqlite3_vfs* const target = target_of(self);
  return target->xAccess(target, path, flags, result);
}
static int x_sleep(sqlite3_vfs* self, int microseconds) {
  sqlite3_vfs* const target = target_of(self);
  return target->xSleep(target, microseconds);
}
static int x_get_last_error(sqlite3_vfs* self, int size, char* out) {
  sqlite3_vfs* const target = target_of(self);
  return target->xGetLastError(target, size, out);
}

static void add_copy(uintptr_t base, const struct SqliteSymbols* symbols, sqlite3_vfs* vfs) {
  struct Copy* const copy = &copies[atomic_load(&copy_count)];
  copy->base = base;
  copy->symbols = *symbols;
  copy->stand_in = vfs;
  copy->lower = *vfs;
  atomic_store(&copy->target, &copy->lower);
  atomic_fetch_add(&copy_count, 1);
  vfs->szOsFile += FILE_ROOM;
  vfs->xOpen = x_open;
  vfs->xDelete = x_delete;
  vfs->xAccess = x_access;
  vfs->xSleep = x_sleep;
  vfs->xGetLastError = x_get_last_error;
  vfs->xFullPathname = x_full_pathname;
}

static int is_bound(uintptr_t base, uintptr_t binding, uintptr_t function) {
  return binding != 0 && *(const uintptr_t*)(base + binding) == function;
}

// An earlier copy exports the same names, as with LD_PRELOAD. The later copy then calls into it, is never initialised, and would crash.
// SQLITE_OMIT_LOAD_EXTENSION leaves no binding of sqlite3_vfs_find(). In a program without PIE, that of sqlite3_free() may lead to the program.
static int is_interposed(uintptr_t base, const struct SqliteSymbols* symbols, const struct Copy* earlier) {
  return is_bound(base, symbols->vfs_find_binding, earlier->base + earlier->symbols.vfs_find) ||
         is_bound(base, symbols->free_binding, earlier->base + earlier->symbols.free);
}

static void put_once(uintptr_t base, const struct SqliteSymbols* symbols) {
  const int count = atomic_load(&copy_count);
  for (int at = 0; at < count; ++at)
    if (copies[at].base == base || is_interposed(base, symbols, &copies[at])) return;
  if (count == COPIES_MAX) return;
  sqlite3_mem_methods allocator;
  // sqlite3_config() fails once SQLite is initialised.
  const int was_unused = symbols->config != 0 && symbols->shutdown != 0 &&
                         FUNCTION_AT(Config, base + symbols->config)(SQLITE_CONFIG_GETMALLOC, &allocator) == SQLITE_OK;
  if (symbols->initialize != 0) FUNCTION_AT(Plain, base + symbols->initialize)();
  sqlite3_vfs* const vfs = FUNCTION_AT(VfsFind, base + symbols->vfs_find)("unix");
  if (vfs != NULL && vfs->xFullPathname != x_full_pathname) add_copy(base, symbols, vfs);
  if (was_unused) FUNCTION_AT(Plain, base + symbols->shutdown)();
}

void put_stand_in(uintptr_t base, const struct SqliteSymbols* symbols) {
  pthread_mutex_lock(&put_mutex);
  put_once(base, symbols);
  pthread_mutex_unlock(&put_mutex);
}

// A fork never copies a change that is half done.
static void before_fork(void) {
  pthread_mutex_lock(&load_mutex);
  pthread_mutex_lock(&put_mutex);
}
static void after_fork(void) {
  pthread_mutex_unlock(&put_mutex);
  pthread_mutex_unlock(&load_mutex);
}

int read_settings(void) {
  const char* const sql = secure_getenv(HQL_RUN_SQL);
  const char* const files = secure_getenv(HQL_RUN_FILES);
  Dl_info self;
  if (sql == NULL || files == NULL || strcmp(program_invocation_short_name, "hiqlite") == 0 ||
      dladdr(copies, &self) == 0 || realpath(self.dli_fname, extension_path) == NULL)
    return 0;
  memcpy(strrchr(extension_path, '/') + 1, "libhiqlite.so", sizeof "libhiqlite.so");
  setting_sql = strdup(sql);
  setting_files = strdup(files);
  if (setting_sql == NULL || setting_files == NULL) return 0;
  return !pthread_atfork(before_fork, after_fork, after_fork);  // tidy: allow(atfork) this is not the extension
}
