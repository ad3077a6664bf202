// libhiqlite.so: the file that SQLite loads. It only loads libhiqlite-core.so from its own folder and calls it.
//
// Why: SQLite loads extensions with RTLD_GLOBAL. The core gets RTLD_LOCAL |
// RTLD_DEEPBIND, so that it and its libraries do not get mixed up with the host's.
// sqlite3_load_extension() calls this on the host's thread. It exports
// (stub.map) both names that SQLite tries for a file of this name.
// HQL_NO_DEEPBIND=1 in the environment (ignored under setuid) drops DEEPBIND,
// for sanitizers and fault layers, which must see the core's calls.
#include <dlfcn.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/sqlite.h"

#define CORE_NAME "libhiqlite-core.so"
#define EXPORTED __attribute__((visibility("default")))

typedef int (*CoreInit)(sqlite3*, char**, const sqlite3_api_routines*);

// Set when the core has accepted this process. The core stays loaded, and later loads need no search. A later search
// could fail: the loader may know our path only relative to the working directory, which may have changed.
static _Atomic(CoreInit) loaded_core;

// The address of this object tells which file this code is from. The address of
// an exported function would not: it belongs to the first copy that was loaded.
static const char anchor = 0;

// Finds the path of the core: beside this file, with links resolved. Returns 0 and sets `reason` when it cannot.
static int core_path(char path[PATH_MAX + sizeof CORE_NAME], char* reason, size_t reason_size) {
  Dl_info info;
  if (dladdr(&anchor, &info) == 0 || info.dli_fname == NULL) {
    snprintf(reason, reason_size, "cannot tell which file the extension was loaded from");
    return 0;
  }
  if (realpath(info.dli_fname, path) == NULL) {
    snprintf(reason, reason_size, "cannot resolve the extension's own path %s", info.dli_fname);
    return 0;
  }
  memcpy(strrchr(path, '/') + 1, CORE_NAME, sizeof CORE_NAME);  // realpath returns an absolute path
  return 1;
}

static CoreInit load_core(void** handle, char* reason, size_t reason_size) {
  char path[PATH_MAX + sizeof CORE_NAME];
  if (!core_path(path, reason, reason_size)) return NULL;

  const char* no_deepbind = secure_getenv("HQL_NO_DEEPBIND");
  int flags = RTLD_NOW | RTLD_LOCAL;
  if (no_deepbind == NULL || strcmp(no_deepbind, "1") != 0) flags |= RTLD_DEEPBIND;
  *handle = dlopen(path, flags);
  if (*handle == NULL) {
    snprintf(reason, reason_size, "cannot load %s (it must lie beside libhiqlite.so): %s", path, dlerror());
    return NULL;
  }
  CoreInit init;
  void* symbol = dlsym(*handle, "hiqlite_core_init");
  memcpy(&init, &symbol, sizeof init);  // ISO C cannot cast a pointer to an object into one to a function
  if (init == NULL) {
    snprintf(reason, reason_size, "%s is not the core of this version of hiqlite: install both files together", path);
    dlclose(*handle);
  }
  return init;
}

static int load(sqlite3* db, char** message, const sqlite3_api_routines* api) {
  // Such a SQLite gives an automatic extension no routines, not even one to allocate `message`.
  if (api == NULL) {
    fputs(
        "hiqlite: HQL_REFUSED: this process uses a SQLite built with SQLITE_OMIT_LOAD_EXTENSION; one built without "
        "that option is needed\n",
        stderr);
    return SQLITE_ERROR;
  }
  CoreInit init = atomic_load(&loaded_core);
  if (init != NULL) return init(db, message, api);

  void* handle = NULL;
  char reason[2 * PATH_MAX + 512];
  init = load_core(&handle, reason, sizeof reason);
  if (init == NULL) {
    if (message != NULL) *message = api->mprintf("hiqlite: HQL_REFUSED: %s", reason);
    return SQLITE_ERROR;
  }
  const int rc = init(db, message, api);
  if (rc == SQLITE_OK_LOAD_PERMANENTLY)
    atomic_store(&loaded_core, init);
  else
    dlclose(handle);
  return rc;
}

// Neither entry calls the other. Such a call would end in the first copy of this file that the process has loaded.
EXPORTED int sqlite3_hiqlite_init(sqlite3* db, char** message, const sqlite3_api_routines* api) {
  return load(db, message, api);
}
EXPORTED int sqlite3_extension_init(sqlite3* db, char** message, const sqlite3_api_routines* api) {
  return load(db, message, api);
}
