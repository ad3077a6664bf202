// The FUSE file system of the mount (docs/internals/mount.md). It passes each request to a Node or a Handle. Its root has no name for
// the program: nodes are bound from there into the program's folders. Any thread.
#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"
#include "cli/mount/files/node.h"

namespace cli::mount {

// Only files on disk need fsync(). Without them the kernel answers it, which saves two requests in each commit.
enum class Syncs : std::uint8_t { kNo, kYes };

// What is missing, and the remedy. Empty: libfuse3 is loaded.
std::string why_no_libfuse();

// Answers the requests of `device`, a mounted /dev/fuse, on threads of its own until the process ends. They inherit the mounts of the caller.
base::Status serve_files(int device, Syncs syncs);

// The name by which the calling thread finds `node` in the root, once. Null withdraws the offer.
std::string offer(const SharedNode& node);
// For the thread that takes the offers. `fd`: an open folder of the file system.
SharedHandle handle_of_folder(int fd);
// Puts bytes into the kernel's cache, where a mapping shows them at once.
void store_in_cache(const Node& node, std::size_t offset, base::ByteView bytes);
void drop_cache(const Node& node);

}  // namespace cli::mount
