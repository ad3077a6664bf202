// ReadLevel: how fresh the reads of a connection are (ARCHITECTURE 8). Value type, any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"

namespace vfs {

struct ReadLevel {
  enum class Kind : std::uint8_t {
    kLocal,         // what this node has applied
    kBounded,       // every write that was acknowledged more than `age_max` ago
    kCurrent,       // every write that was acknowledged before the read began; it relies on the rates of clocks
    kLinearizable,  // the same without clocks, and also every write that an earlier read has seen
  };
  Kind kind = Kind::kLocal;
  base::Micros age_max = 0;

  [[nodiscard]] bool is_local() const { return kind == Kind::kLocal; }
  bool operator==(const ReadLevel&) const = default;
};
inline constexpr ReadLevel kCurrent{ReadLevel::Kind::kCurrent};
inline constexpr ReadLevel kLinearizable{ReadLevel::Kind::kLinearizable};
// For messages.
inline constexpr char kReadLevelNames[] = "local, bounded:<ms> such as bounded:500, current, or linearizable";

// kArgument: the text is no level.
base::Result<ReadLevel> parse_read_level(std::string_view text);
std::string to_string(const ReadLevel& level);

}  // namespace vfs
