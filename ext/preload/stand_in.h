// The stand-in: the VFS "unix" of a copy of SQLite, changed so that its first open of a file loads the extension (ARCHITECTURE 9, "Unmodified
// programs"). For preload.c; any thread.
#pragma once

#include <stdint.h>

#include "ext/preload/image.h"

// Once, before the other function. False: out of memory.
int guard_stand_ins_for_fork(void);
// For the object `handle` of dlopen(), which stays loaded. `name`: of its file; empty for the program. `unix_vfs`: from find_vfs_array().
// Idempotent. It calls no function of that SQLite, so the program can still configure and initialise it.
void put_stand_in(void* handle, const char* name, const struct Image* image, uintptr_t unix_vfs);
