// Finds a copy of SQLite in an ELF file, by its symbol tables. So it also finds one that is linked statically and exports nothing.
// For the preload library, and for `hiqlite run`, which looks at a program before it starts it. Pure.
#pragma once

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// Addresses of functions, relative to where the file is loaded. 0: the file does not define it.
struct SqliteSymbols {
  uintptr_t vfs_find;
  uintptr_t auto_extension;
  uintptr_t open_v2;
  // A linker removes these if the program never calls them.
  uintptr_t initialize;
  uintptr_t config;
  uintptr_t shutdown;
  uintptr_t free;
  // Not functions: words in which the dynamic loader stores the function that this file uses. 0: the file has no such word.
  uintptr_t vfs_find_binding;
  uintptr_t free_binding;
};

// Whether `file`, which may be any bytes, is an ELF file of this machine's kind that defines the first three.
int find_sqlite_symbols(const void* file, size_t size, struct SqliteSymbols* found);
// Whether it is such a file, and names a dynamic loader.
int has_elf_interpreter(const void* file, size_t size);

#ifdef __cplusplus
}
#endif
