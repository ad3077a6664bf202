// The key and URI parameter `pipeline`: what a transaction may do while the ones before it wait for their quorum
// (ARCHITECTURE 5.3). Value type, any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace vfs {

enum class PipelineMode : std::uint8_t {
  kOff,   // it waits for them, and has a log entry of its own
  kSafe,  // a self-contained write runs; any other transaction waits
  kFull,  // it runs, and sees their changes
};

inline std::optional<PipelineMode> parse_pipeline_mode(std::string_view text) {
  if (text == "off") return PipelineMode::kOff;
  if (text == "safe") return PipelineMode::kSafe;
  if (text == "full") return PipelineMode::kFull;
  return std::nullopt;
}

}  // namespace vfs
