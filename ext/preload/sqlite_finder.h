// Finds SQLite in the data of an ELF object, without symbols and without running any of its code. Pure.
//
// Two static objects give SQLite away:
//   aVfs (os_unix.c)          the VFS objects "unix", "unix-none", "unix-dotfile" and so on, side by side in the writable data
//   sqlite3Apis (loadext.c)   the table of routines for extensions, in the constant data. SQLITE_OMIT_LOAD_EXTENSION removes it
#pragma once

#include <stdint.h>

#include "ext/preload/image.h"

#ifdef __cplusplus
extern "C" {
#endif

// The address of the first array of VFS objects behind `after`, or 0. It reads no pointer, so the image need not be relocated.
uintptr_t find_vfs_array(const struct Image* image, uintptr_t after);
// Whether the names and methods of that array are those of SQLite.
int is_unix_vfs(const struct Image* image, uintptr_t array);

struct Tables {
  int count;          // more than 1: it is not known which table belongs to the VFS
  uintptr_t address;  // of the last
  int version;        // what its sqlite3_libversion_number() would return
};
// The tables of routines that pass three independent checks:
//   place   the table is in the segment of the constant that the VFS has as pAppData
//   shape   its entries are functions of the object, and the entry that SQLite has always left empty is empty
//   code    the machine code of its libversion_number returns a version of SQLite 3; known for x86-64 and arm64
struct Tables find_tables(const struct Image* image, uintptr_t unix_vfs);

#ifdef __cplusplus
}
#endif
