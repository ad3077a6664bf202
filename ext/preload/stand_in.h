// The stand-in: the VFS "unix" of a copy of SQLite, changed so that its first open of a file loads the extension (ARCHITECTURE 9, "Unmodified
// programs"). For preload.c; any thread.
#pragma once

#include <stdint.h>

#include "ext/preload/elf_symbols.h"

// The variables in which `hiqlite run` tells its program what to do (cli/run/preloading.cc).
#define HQL_RUN_SQL "HIQLITE_RUN_SQL"      // runs when the extension is loaded
#define HQL_RUN_FILES "HIQLITE_RUN_FILES"  // the names of the mapped files, each between slashes

// Takes over the settings. False: there are none, or this process is `hiqlite` itself. Once, before the other function.
int read_settings(void);
// For the copy of SQLite that is loaded at `base`, and stays loaded. Idempotent. It leaves a SQLite that was not initialised so.
void put_stand_in(uintptr_t base, const struct SqliteSymbols* symbols);
