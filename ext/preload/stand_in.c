// See stand_in.h.
//
// SQLite chooses the VFS of a connection before it calls any of its methods. So the very object of "unix" has to become ours:
//
//   before the first open    stand-in "unix" (default)  ->  a copy of what it was
//   afterwards               stand-in "hiqlite" (default)  ->  the VFS "hiqlite"  ->  that copy, "unix"
//
// It stays the default: SQLite shares a database in memory only between connections with the same VFS object.
// The object is static in SQLite, so the change outlives sqlite3_shutdown().
#include "ext/preload/stand_in.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/sqlite.h"
#include "ext/preload/launch_state.h"
#include "ext/preload/settings.h"
#include "ext/preload/sqlite_finder.h"

#define COPIES_MAX 16  // of SQLite in one process
#define FILE_ROOM 256  // what the VFS hiqlite may add to szOsFile; SQLite reads that before it calls us

static const char kNoTable[] =
    "it cannot load extensions; build it without SQLITE_OMIT_LOAD_EXTENSION, or link the system's libsqlite3";

typedef int (*Entry)(sqlite3*, char**, const sqlite3_api_routines*);

struct Copy {
  void* handle;
  char* library;
  struct Image image;
  int has_symbols;
  sqlite3_vfs* stand_in;
  sqlite3_vfs lower;
  _Atomic(sqlite3_vfs*) target;
  atomic_int tried;  // to load the extension
  atomic_int has_complained;
  // Written under load_mutex, before `tried` is set.
  int version;
  char problem[400];  // why the copy is not reached
};

// What is needed until SQLite itself hands out its table.
struct Routines {
  int (*libversion_number)(void);
  sqlite3_vfs* (*vfs_find)(const char*);
  int (*auto_extension)(void (*)(void));
  int (*open_v2)(const char*, sqlite3**, int, const char*);
};

static struct Copy copies[COPIES_MAX];
static atomic_int copy_count;
static pthread_mutex_t put_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t load_mutex = PTHREAD_MUTEX_INITIALIZER;
static __thread int is_loading;
static _Atomic(const sqlite3_api_routines*) taken_api;

static void note_problem(struct Copy* copy, const char* problem) {
  snprintf(copy->problem, sizeof copy->problem, "%s", problem);
}

// ISO C has no cast from void* to a function.
static int find_exported(const struct Copy* copy, const char* name, void* function) {
  void* const address = dlsym(copy->handle, name);
  memcpy(function, &address, sizeof address);
  return is_code(&copy->image, (uintptr_t)address);
}

static int exports_names(const struct Copy* copy) {
  void* function;
  const int is_exported = find_exported(copy, "sqlite3_vfs_find", &function);
  dlerror();
  return is_exported;
}

// The text of a problem, or null. Exported names come first: they also serve a processor whose code the finder cannot read.
static const char* find_routines(struct Copy* copy, struct Routines* routines) {
  const int is_exported = find_exported(copy, "sqlite3_libversion_number", &routines->libversion_number) &&
                          find_exported(copy, "sqlite3_vfs_find", &routines->vfs_find) &&
                          find_exported(copy, "sqlite3_auto_extension", &routines->auto_extension) &&
                          find_exported(copy, "sqlite3_open_v2", &routines->open_v2);
  dlerror();
  if (is_exported) {
    copy->version = routines->libversion_number();
    return NULL;
  }
  const struct Tables tables = find_tables(&copy->image, (uintptr_t)copy->stand_in);
  if (tables.count == 0) return kNoTable;
  if (tables.count > 1) return "the file has several copies of SQLite, which cannot be told apart; build it with one";
  const sqlite3_api_routines* const table = (const sqlite3_api_routines*)tables.address;
  *routines = (struct Routines){table->libversion_number, table->vfs_find, table->auto_extension, table->open_v2};
  copy->version = tables.version;
  return NULL;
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
  atomic_store(&taken_api, api);
  return SQLITE_OK;
}

// Other threads may open files meanwhile. They wait for load_mutex, or find the real "hiqlite" with its mappings.
static void run_extension(struct Copy* copy, sqlite3* db, Entry entry, const sqlite3_api_routines* api) {
  copy->stand_in->zName = "hiqlite";
  api->vfs_register(&copy->lower, 0);
  char* message = NULL;
  const int loaded = restore_fence() ? entry(db, &message, api) & 0xff : SQLITE_NOMEM;
  if (loaded == SQLITE_OK && api->exec(db, setting_sql(), NULL, NULL, &message) == SQLITE_OK) {
    atomic_store(&copy->target, api->vfs_find(NULL));
    api->vfs_register(copy->stand_in, 1);
  } else {
    note_problem(copy, message != NULL ? message : "out of memory");
    copy->stand_in->zName = "unix";
  }
  api->free(message);
}

// The extension refuses both too, but its advice is for programs that load it themselves.
static int has_rival(struct Copy* copy, const sqlite3_vfs* default_vfs) {
  if (default_vfs != copy->stand_in && default_vfs != NULL && strcmp(default_vfs->zName, "hiqlite") != 0)
    snprintf(copy->problem, sizeof copy->problem,
             "its default VFS is \"%s\", as in builds with encryption; use a driver with stock SQLite",
             default_vfs->zName);
  for (int at = 0; at < atomic_load(&copy_count); ++at)
    if (atomic_load(&copies[at].target) != &copies[at].lower)
      snprintf(
          copy->problem, sizeof copy->problem,
          "two copies of SQLite are in the process, and that in %s came first; open the replicated files with that one",
          copies[at].library);
  return copy->problem[0] != '\0';
}

// The last checks of the routines: they return the version that their code has, and know the very VFS that SQLite is calling.
// From then on only the table is used that SQLite itself hands out.
static const char* load_extension(struct Copy* copy) {
  struct Routines routines;
  const char* const problem = find_routines(copy, &routines);
  if (problem != NULL) return problem;
  if (routines.libversion_number() != copy->version || routines.vfs_find("unix") != copy->stand_in)
    return "it calls functions of another copy of SQLite; link the program with one copy";
  if (has_rival(copy, routines.vfs_find(NULL))) return NULL;
  void* const library = dlopen(extension_path(), RTLD_NOW | RTLD_LOCAL);
  void* const symbol = library != NULL ? dlsym(library, "sqlite3_hiqlite_init") : NULL;
  if (symbol == NULL) return dlerror();
  Entry entry;
  memcpy(&entry, &symbol, sizeof entry);
  sqlite3* db = NULL;
  atomic_store(&taken_api, NULL);
  routines.auto_extension((void (*)(void))take_api);
  const int rc = routines.open_v2(":memory:", &db, SQLITE_OPEN_READWRITE, NULL);
  const sqlite3_api_routines* const api = atomic_load(&taken_api);
  if (api == NULL) return kNoTable;
  if (copy->version >= 3013000) api->cancel_auto_extension((void (*)(void))take_api);
  if (rc == SQLITE_OK)
    run_extension(copy, db, entry, api);
  else
    note_problem(copy, api->errmsg(db));
  api->close(db);
  return NULL;
}

static void load_once(struct Copy* copy) {
  pthread_mutex_lock(&load_mutex);
  is_loading = 1;
  const char* const problem = atomic_load(&copy->tried) ? NULL : load_extension(copy);
  if (problem != NULL) note_problem(copy, problem);
  is_loading = 0;
  atomic_store(&copy->tried, 1);
  pthread_mutex_unlock(&load_mutex);
}

int hiqlite_launch_state(void) {
  if (setting_sql() == NULL) return 0;
  return kLaunchActive | (withholds_functions() ? kLaunchNoFunctions : 0) | (is_loading ? kLaunchLoading : 0) |
         (has_reader_functions() ? kLaunchReaderFunctions : 0);
}

// Only one copy of a process can have the extension, so a stripped copy waits for a mapped file. Any other loads it for its first file:
// programs rely on its functions there.
static int wants_extension(const struct Copy* copy, int is_mapped) {
  return is_mapped || !has_mappings() || copy->has_symbols || exports_names(copy);
}

static int open_for_check(const char* path, int flags, int mode) { return open(path, flags | CHECK_OPEN_FLAG, mode); }

// SQLite calls it first, for every database that has a file.
static int x_full_pathname(sqlite3_vfs* self, const char* name, int size, char* out) {
  struct Copy* const copy = copy_of(self);
  if (is_check()) copy->lower.xSetSystemCall(&copy->lower, "open", (sqlite3_syscall_ptr)open_for_check);
  const char* const path = (copy->lower.xFullPathname(&copy->lower, name, size, out) & 0xff) == SQLITE_OK ? out : name;
  const int is_mapped = may_be_mapped(path) || may_be_mapped(name);
  if (!atomic_load(&copy->tried) && !is_loading && wants_extension(copy, is_mapped)) load_once(copy);
  const int tried = atomic_load(&copy->tried);
  sqlite3_vfs* const target = target_of(self);
  if (is_mapped || is_check())
    tell_launcher(copy->library, tried ? copy->version : 0, tried ? copy->problem : "", path);
  if (target != &copy->lower || !is_mapped || is_check()) return target->xFullPathname(target, name, size, out);
  // An extension that was loaded before takes this stand-in for its lower VFS.
  const char* const loaded_early =
      "the program has loaded libhiqlite itself; leave that out, or open a database file first";
  if (!atomic_exchange(&copy->has_complained, 1))
    print_line("hiqlite run: the SQLite in %s (pid %d) cannot open the replicated database %s: %s", copy->library,
               (int)getpid(), path, copy->problem[0] != '\0' ? copy->problem : loaded_early);
  return SQLITE_CANTOPEN;  // never a plain file
}

static int is_on(const char* value) {
  return value != NULL && strchr("0nf", value[0]) == NULL && strcmp(value, "off") != 0;
}

static int x_open(sqlite3_vfs* self, const char* name, sqlite3_file* file, int flags, int* out_flags) {
  sqlite3_vfs* const target = target_of(self);
  const int writes_database = (flags & SQLITE_OPEN_MAIN_DB) != 0 && (flags & SQLITE_OPEN_READWRITE) != 0;
  if (is_check() && (flags & SQLITE_OPEN_MAIN_DB) != 0 && name != NULL && (may_be_mapped(name) || !has_mappings()) &&
      (is_on(uri_parameter(name, "immutable")) || is_on(uri_parameter(name, "nolock"))))
    tell_launcher(copy_of(self)->library, 0, NOTE_WITHOUT_LOCKS, name);
  if (writes_database && name != NULL && target == &copy_of(self)->lower)
    warn_of_plain_file(name);  // else the extension does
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

// The program may have deleted the file, as sqlite-jdbc does.
static char* library_path(const char* name) {
  char* const path = realpath(name[0] != '\0' ? name : "/proc/self/exe", NULL);
  return path != NULL ? path : strdup(name[0] != '\0' ? name : program_invocation_name);
}

static int has_symbol_table(const char* path) {
  const int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  ElfW(Ehdr) start;
  ElfW(Shdr) section = {0};
  const size_t count = pread(fd, &start, sizeof start, 0) == sizeof start ? start.e_shnum : 0;
  for (size_t at = 0; at < count && section.sh_type != SHT_SYMTAB; ++at)
    if (pread(fd, &section, sizeof section, (off_t)(start.e_shoff + at * sizeof section)) != sizeof section) break;
  close(fd);
  return section.sh_type == SHT_SYMTAB;
}

// Null: the VFS is a stand-in already, or there is no room.
static struct Copy* add_copy(void* handle, const char* name, const struct Image* image, sqlite3_vfs* vfs) {
  const int count = atomic_load(&copy_count);
  for (int at = 0; at < count; ++at)
    if (copies[at].stand_in == vfs) return NULL;
  char* const library = count < COPIES_MAX ? library_path(name) : NULL;
  if (library == NULL) return NULL;
  struct Copy* const copy = &copies[count];
  copy->handle = handle;
  copy->library = library;
  copy->image = *image;
  copy->has_symbols = has_symbol_table(library);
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
  return copy;
}

void put_stand_in(void* handle, const char* name, const struct Image* image, uintptr_t unix_vfs) {
  pthread_mutex_lock(&put_mutex);
  struct Copy* const copy = add_copy(handle, name, image, (sqlite3_vfs*)unix_vfs);
  pthread_mutex_unlock(&put_mutex);
  if (copy != NULL && strstr(name, "better_sqlite3") != NULL) await_folders();
  if (copy == NULL || !is_check()) return;
  struct Routines routines;
  const char* const problem = find_routines(copy, &routines);
  tell_launcher(copy->library, copy->version, problem != NULL ? problem : "", "");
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

int guard_stand_ins_for_fork(void) {
  return !pthread_atfork(before_fork, after_fork, after_fork);  // tidy: allow(atfork) this is not the extension
}
