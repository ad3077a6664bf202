// Allows only one copy of the core in a process. Two copies would lock each
// other out of the same files, and each would believe that it owns them.
//
// An ELF note in the core's own file image leads to a token. Every other copy finds it with dl_iterate_phdr, whatever
// its file is called and however it was loaded (RTLD_LOCAL, DEEPBIND). An environment variable or a
// file could outlive the process, survive exec, or be inherited; this cannot.
// Called by ext/loader/entry.cc only.
#pragma once

#include "base/result.h"

namespace ext {

// Claims this process for this copy. kRefused names the other file when another copy has claimed it. Two copies cannot
// do this at the same moment, because dl_iterate_phdr holds the loader's lock. A second call by the same copy is ok.
base::Status claim_process();
// Takes the claim back when the load has failed.
void release_process();

}  // namespace ext
