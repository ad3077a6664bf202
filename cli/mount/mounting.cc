// See mounting.h.
#include "cli/mount/mounting.h"

namespace cli {

std::string mount_obstacle() { return "this build has no mount"; }

}  // namespace cli
