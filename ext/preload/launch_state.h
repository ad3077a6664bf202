// What the preload library tells the extension, which finds this function with dlsym() whenever it is loaded (ext/loader/entry.cc).
// The environment cannot tell it: php-fpm clears its own, and a `hiqlite` command inherits that of a program. Any thread.
#pragma once

#define HQL_LAUNCH_STATE "hiqlite_launch_state"
// "1": read-only connections may read caches and the status. The extension reads it too, for mapped paths without the launcher.
#define HQL_READER_FUNCTIONS "HIQLITE_READER_FUNCTIONS"

enum LaunchState {
  kLaunchActive = 1,           // the process is a program under `hiqlite run`
  kLaunchNoFunctions = 2,      // with --no-functions
  kLaunchLoading = 4,          // on this thread the preload library loads the extension, not the program
  kLaunchReaderFunctions = 8,  // with HQL_READER_FUNCTIONS
};

#ifndef __cplusplus
// The sum of those that hold.
__attribute__((visibility("default"))) int hiqlite_launch_state(void);
// Returns whether the launcher has --allow-reset. If so, and `path` is not null, it waits until the launcher has dealt with that missing or
// empty file. vfs/mapped/mapped_open.cc calls it.
__attribute__((visibility("default"))) int hiqlite_ask_for_reset(const char* path);
// Waits until the launcher lets this process open the mapped `path`, for `timeout_ms` at most; 0: without a limit. After a deletion the
// launcher kills the process instead. vfs/mapped/mapped_open.cc calls it.
__attribute__((visibility("default"))) void hiqlite_await_path(const char* path, int timeout_ms);
#endif
