// The process's limit of file descriptors, and the part of it that clients' connections leave to the node
// (docs/operations/tuning.md, "File descriptors"). Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/result.h"

namespace base {

// It may change while the process runs.
std::size_t descriptor_limit();
// Nothing: /proc cannot be read.
std::optional<std::vector<int>> open_descriptors();

// The system gives out the lowest free number. So a new descriptor with one of the highest numbers shows that few are left.
enum class Reserve : std::uint8_t {
  kNone,
  kDatabases,  // no client's connection keeps this descriptor
  kLog,        // for the log and the peers; databases close before others open
};
Reserve reserve_of(int fd);
// Where the process would stand with `more` descriptors open.
Reserve reserve_after(std::size_t more);
// Returns what the client is told (kFull), and logs the same once a minute.
Error note_refused_connection();

}  // namespace base
