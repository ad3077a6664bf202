// Numbers of this process: an embedded node shares it with its host. Any thread.
#pragma once

#include <cstdint>

namespace http {

// Memory in use; 0: it cannot be read.
std::uint64_t resident_bytes();
// Processor time since the start.
double processor_seconds();

}  // namespace http
