// The launcher does not create the folder of a mapped path before the program needs it, because an installer may want to create it
// itself. A program that relies on the launcher may first put another file there, or enter it. Such a call creates the folder. Any thread.
//
// These functions stand before those of the C library. They only pass a call on, unless it fails with ENOENT in such a folder.
#undef _FORTIFY_SOURCE  // it would define open() inline
#include "ext/preload/folders.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))

typedef int (*OpenAt)(int, const char*, int, ...);
typedef FILE* (*OpenStream)(const char*, const char*);

static _Atomic(const char*) missing;  // as HQL_RUN_FOLDERS
// Null before our constructor, when an allocator may call open(). dlsym() could call that allocator.
static _Atomic(OpenAt) real_openat;

void watch_folders(const char* folders) {
  void* const symbol = dlsym(RTLD_NEXT, "openat64");
  OpenAt function = NULL;
  memcpy(&function, &symbol, sizeof function);
  atomic_store(&real_openat, function);
  if (folders != NULL && folders[0] != '\0') atomic_store(&missing, strdup(folders));
}

static int make_directory(const char* path, mode_t mode) { return (int)syscall(SYS_mkdirat, AT_FDCWD, path, mode); }

// Whether `folder`, which has no links, is one of the list or holds one.
static int leads_to(const char* folder, const char* list) {
  const size_t size = strlen(folder);
  for (const char* end = NULL; (end = strchr(list, '\n')) != NULL; list = end + 1)
    if (strncmp(list, folder, size) == 0 && (list[size] == '/' || list[size] == '\n')) return 1;
  return 0;
}

// Creates the folder that the first `size` bytes of `path` name, if the launcher has listed it. True: the call can be repeated.
static int make_listed(const char* path, size_t size) {
  const char* const list = atomic_load(&missing);
  char given[PATH_MAX];
  char folder[PATH_MAX];
  if (list == NULL || errno != ENOENT || size == 0 || size >= sizeof given) return 0;
  memcpy(given, path, size);
  given[size] = '\0';
  size_t known = size;  // so many bytes name what exists
  while (realpath(known > 0 ? given : path[0] == '/' ? "/" : ".", folder) == NULL && known > 0) {
    while (known > 0 && given[--known] != '/') continue;
    given[known] = '\0';
  }
  memcpy(given, path, size);
  size_t end = strcmp(folder, "/") == 0 ? 0 : strlen(folder);
  const size_t first_new = end + 1;
  char* rest = NULL;
  for (const char* name = strtok_r(given + known, "/", &rest); name != NULL; name = strtok_r(NULL, "/", &rest))
    if (strcmp(name, ".") != 0 && end < sizeof folder)
      end += (size_t)snprintf(folder + end, sizeof folder - end, "/%s", name);
  int is_made = end >= first_new && end < sizeof folder && leads_to(folder, list);
  for (size_t at = first_new; is_made && at <= end; ++at) {
    if (at != end && folder[at] != '/') continue;
    folder[at] = '\0';
    is_made = make_directory(folder, 0777) == 0 || errno == EEXIST;
    folder[at] = '/';
  }
  errno = ENOENT;
  return is_made;
}

static int make_parent(const char* path) {
  if (errno != ENOENT || atomic_load(&missing) == NULL) return 0;
  size_t size = strlen(path);
  while (size > 0 && path[size - 1] == '/') --size;
  while (size > 0 && path[size - 1] != '/') --size;
  return make_listed(path, size);
}

static int open_once(int folder, const char* path, int flags, mode_t mode) {
  const OpenAt real = atomic_load(&real_openat);
  return real != NULL ? real(folder, path, flags, mode) : (int)syscall(SYS_openat, folder, path, flags, mode);
}

static int open_file(int folder, const char* path, int flags, va_list more) {
  const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;
  const int fd = open_once(folder, path, flags, mode);
  const int may_lack_folder =
      fd < 0 && errno == ENOENT && (flags & O_CREAT) != 0 && (folder == AT_FDCWD || path[0] == '/');
  return may_lack_folder && make_parent(path) ? open_once(folder, path, flags, mode) : fd;
}

EXPORTED int open(const char* path, int flags, ...) {
  va_list more;
  va_start(more, flags);
  const int fd = open_file(AT_FDCWD, path, flags, more);
  va_end(more);
  return fd;
}

EXPORTED int openat(int folder, const char* path, int flags, ...) {
  va_list more;
  va_start(more, flags);
  const int fd = open_file(folder, path, flags, more);
  va_end(more);
  return fd;
}

EXPORTED FILE* fopen(const char* path, const char* mode) {
  static _Atomic(OpenStream) known;
  OpenStream real = atomic_load(&known);
  if (real == NULL) {
    void* const symbol = dlsym(RTLD_NEXT, "fopen64");
    memcpy(&real, &symbol, sizeof real);
    atomic_store(&known, real);
  }
  FILE* const file = real(path, mode);
  return file == NULL && mode[0] != 'r' && make_parent(path) ? real(path, mode) : file;
}

EXPORTED int open64(const char* path, int flags, ...) __attribute__((alias("open")));
EXPORTED int openat64(int folder, const char* path, int flags, ...) __attribute__((alias("openat")));
EXPORTED FILE* fopen64(const char* path, const char* mode) __attribute__((alias("fopen")));

EXPORTED int mkdir(const char* path, mode_t mode) {
  const int rc = make_directory(path, mode);
  return rc != 0 && make_parent(path) ? make_directory(path, mode) : rc;
}

EXPORTED int chdir(const char* path) {
  const int rc = (int)syscall(SYS_chdir, path);
  return rc != 0 && errno == ENOENT && make_listed(path, strlen(path)) ? (int)syscall(SYS_chdir, path) : rc;
}
