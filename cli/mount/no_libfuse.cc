// Takes the place of libfuse.cc and file_system.cc in a build without the headers of libfuse3.
#include "cli/mount/file_system.h"

namespace cli::mount {

std::string why_no_libfuse() {
  return "this hiqlite was built without libfuse3; install the package libfuse3-dev or fuse3-devel, and build it again";
}

base::Status serve_files(int, Folders&, const LostWrite&) {
  return base::make_error(base::Code::kRefused, why_no_libfuse());
}

}  // namespace cli::mount
