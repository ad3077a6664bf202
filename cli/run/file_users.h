// Whether another process has a file open. Main thread; this process must not have the file open.
#pragma once

#include <cstdint>
#include <string>

namespace cli {

enum class FileUsers : std::uint8_t {
  kNone,
  kSome,
  kUnknown,  // the system gives no lease; no lock and no visible process shows a user
};

FileUsers users_of_file(const std::string& path);

}  // namespace cli
