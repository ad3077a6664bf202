// See error_text.h.
#include "base/error_text.h"

namespace base {

std::string lock_holder_in(const std::string& message) {
  const std::size_t at = message.find("; the write lock is held by ");
  return at != std::string::npos ? message.substr(at) : "";
}

}  // namespace base
