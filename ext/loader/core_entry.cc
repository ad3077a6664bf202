// The one exported symbol of libhiqlite-core.so (core.map), called by the stub on the host's thread.
#include "ext/loader/entry.h"

// The notes by which other copies find this one; ext/loader/single_copy.cc has their layout. Only the core has them:
// the command links the same code, but never claims a process.
// No movable note can lead a release up to 0.4 to the token. So the note of type 1 leads to its own type field, which
// reads as a claimed token. Such a release yields to this core as soon as it is loaded.
__asm__(
    ".pushsection .note.hiqlite, \"a\", %note\n"
    ".balign 4\n"
    ".long 8, 8, 2\n"  // sizes of the owner's name and of the descriptor; type
    ".asciz \"hiqlite\"\n"
    ".long hiqlite_process_token - .\n"
    ".hidden __ehdr_start\n"
    ".long __ehdr_start - .\n"
    ".long 8, 4, 1\n"
    ".asciz \"hiqlite\"\n"
    ".long -12\n"
    ".popsection\n");

extern "C" __attribute__((visibility("default"))) int hiqlite_core_init(sqlite3* db, char** message,
                                                                        const sqlite3_api_routines* api) {
  return ext::load(db, message, api);
}
