// libhiqlite-preload.so, which `hiqlite run` puts into LD_PRELOAD. It finds every copy of SQLite in the process, at its start and after each
// dlopen(), and gives it a stand-in (stand_in.h). It exports only dlopen, and the functions of launch_state.h and folders.c. Any thread.
//
// It holds no mutex of its own while it calls the dynamic loader: a constructor may call dlopen() with the loader's lock held.
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <link.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ext/preload/folders.h"
#include "ext/preload/settings.h"
#include "ext/preload/sqlite_finder.h"
#include "ext/preload/stand_in.h"

#define SEEN_MAX 4096  // objects that are not read again; more only cost time
#define FOUND_MAX 16   // new objects with SQLite in one dlopen()

typedef void* (*Dlopen)(const char*, int);

static atomic_int is_active;
static atomic_ullong seen[SEEN_MAX];
static atomic_int seen_count;

// An object that seems to have SQLite.
struct Found {
  unsigned long long key;
  uintptr_t base;
  char* name;
  struct Image image;
  uintptr_t vfs_array;
};

// Constructors of other libraries run before ours, and may need it.
static Dlopen real_dlopen(void) {
  static _Atomic(Dlopen) real;
  Dlopen function = atomic_load(&real);
  if (function != NULL) return function;
  void* const symbol = dlsym(RTLD_NEXT, "dlopen");
  memcpy(&function, &symbol, sizeof function);
  atomic_store(&real, function);
  return function;
}

static int was_seen(unsigned long long key) {
  const int count = atomic_load(&seen_count);
  for (int at = 0; at < count && at < SEEN_MAX; ++at)
    if (atomic_load(&seen[at]) == key) return 1;
  return 0;
}

static void note_seen(unsigned long long key) {
  if (atomic_load(&seen_count) >= SEEN_MAX) return;
  const int at = atomic_fetch_add(&seen_count, 1);
  if (at < SEEN_MAX) atomic_store(&seen[at], key);
}

// Stops at the first new object that has an array of VFS objects. Another thread may not have relocated that object yet.
static int look_at_object(struct dl_phdr_info* object, size_t size, void* context) {
  (void)size;
  struct Found* const found = context;
  found->key = hash_text(object->dlpi_addr, object->dlpi_name);  // another object may come where one was unloaded
  if (was_seen(found->key)) return 0;
  image_of_object(object, &found->image);
  found->base = object->dlpi_addr;
  found->vfs_array = find_vfs_array(&found->image, 0);
  if (found->vfs_array != 0 && (found->name = strdup(object->dlpi_name)) != NULL) return 1;
  note_seen(found->key);
  return 0;
}

// False: the object has gone.
static int take_copies(const struct Found* found) {
  // This waits if another thread is still loading the object, and keeps it loaded.
  void* const handle =
      real_dlopen()(found->name[0] == '\0' ? NULL : found->name, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
  struct link_map* loaded = NULL;
  if (handle == NULL || dlinfo(handle, RTLD_DI_LINKMAP, &loaded) != 0 || loaded->l_addr != found->base) return 0;
  for (uintptr_t array = found->vfs_array; array != 0; array = find_vfs_array(&found->image, array))
    if (is_unix_vfs(&found->image, array)) put_stand_in(handle, found->name, &found->image, array);
  return 1;
}

static void find_copies(void) {
  const int errno_before = errno;
  struct Found found;
  for (int left = FOUND_MAX; left > 0 && dl_iterate_phdr(look_at_object, &found) != 0; --left) {
    if (take_copies(&found)) note_seen(found.key);
    free(found.name);
    dlerror();
  }
  errno = errno_before;
}

// Where dlopen() looks for a name without a slash when code at `address` calls it. Null: unknown. The caller frees it.
static Dl_serinfo* search_path_of(const void* address) {
  Dl_info info;
  void* object = NULL;  // a link_map is a handle
  Dl_serinfo size;
  if (dladdr1(address, &info, &object, RTLD_DL_LINKMAP) == 0 || dlinfo(object, RTLD_DI_SERINFOSIZE, &size) != 0)
    return NULL;
  Dl_serinfo* const path = malloc(size.dls_size > sizeof size ? size.dls_size : sizeof size);
  if (path == NULL) return NULL;
  *path = size;
  if (dlinfo(object, RTLD_DI_SERINFO, path) == 0) return path;
  free(path);
  return NULL;
}

static int has_folder(const Dl_serinfo* path, const char* folder) {
  const Dl_serpath* const folders = path->dls_serpath;
  for (unsigned at = 0; at < path->dls_cnt; ++at)
    if (strcmp(folders[at].dls_name, folder) == 0) return 1;
  return 0;
}

// The loader takes this library for the caller, and would ignore the RUNPATH of the real one. Null: the name is not found through that.
static void* open_by_runpath(const char* name, int flags, const void* caller) {
  Dl_serinfo* const theirs = search_path_of(caller);
  Dl_serinfo* const ours = search_path_of(seen);
  void* handle = NULL;
  for (unsigned at = 0; theirs != NULL && ours != NULL && at < theirs->dls_cnt; ++at) {
    const Dl_serpath* const folders = theirs->dls_serpath;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", folders[at].dls_name, name);
    if (access(path, R_OK) != 0) continue;
    if (!has_folder(ours, folders[at].dls_name)) handle = real_dlopen()(path, flags);
    break;
  }
  free(theirs);
  free(ours);
  return handle;
}

// Null: it has failed, or only the loader can tell what the caller means.
__attribute__((noinline)) static void* open_and_look(const char* name, int flags, const void* caller) {
  if (!atomic_load(&is_active) || name == NULL || strchr(name, '$') != NULL) return NULL;
  void* handle = NULL;
  if (strchr(name, '/') == NULL) {
    handle = real_dlopen()(name, flags | RTLD_NOLOAD);
    if (handle == NULL) handle = open_by_runpath(name, flags, caller);
  }
  if (handle == NULL) handle = real_dlopen()(name, flags);
  if (handle != NULL) find_copies();
  return handle;
}

// The last call is a tail call (ext/CMakeLists.txt), so the loader sees the real caller there.
__attribute__((visibility("default"))) void* dlopen(const char* name, int flags) {
  void* const handle = open_and_look(name, flags, __builtin_return_address(0));
  return handle != NULL ? handle : real_dlopen()(name, flags);
}

__attribute__((constructor)) static void begin(void) {
  const int has_settings = read_settings();
  watch_folders(has_settings ? secure_getenv(HQL_RUN_FOLDERS) : NULL);
  if (!has_settings || !guard_stand_ins_for_fork()) return;
  atomic_store(&is_active, 1);
  // sqlite-jdbc looks for the folder before it loads its SQLite, and an entry point gives the folder to its user first.
  static const char* const kNeedFolders[] = {"java", "chown", "chgrp", "chmod"};
  for (size_t at = 0; at < sizeof kNeedFolders / sizeof *kNeedFolders; ++at)
    if (strcmp(program_invocation_short_name, kNeedFolders[at]) == 0) await_folders();
  find_copies();
}
