// Takes the place of the files that need the headers of libfuse3, in a build without those.
#include "cli/mount/files/file_system.h"

namespace cli::mount {

std::string why_no_libfuse() {
  return "this hiqlite was built without libfuse3; install the package libfuse3-dev or fuse3-devel, and build it again";
}

base::Status serve_files(int, Syncs) { return base::make_error(base::Code::kRefused, why_no_libfuse()); }

std::string offer(const SharedNode&) { return {}; }
SharedHandle handle_of_folder(int) { return nullptr; }
void store_in_cache(const Node&, std::size_t, base::ByteView) {}
void drop_cache(const Node&) {}

}  // namespace cli::mount
