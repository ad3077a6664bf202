// Presence: whether a database exists (R25). Gate::find_database() gives it. Value types, any thread.
#pragma once

#include <cstdint>
#include <utility>
#include <variant>

#include "base/ids.h"
#include "base/result.h"

namespace vfs {

// Why somebody asks. An import does not wait for the imports that launchers have announced: it may be one of them.
enum class Purpose : std::uint8_t { kUse = 0, kImport = 1 };

// Connections can open the database on this node.
struct Present {
  base::DatabaseId id;
  bool was_written = true;  // false: it was only created
};
// A quorum has confirmed it, and no repair, snapshot, restore or import is pending.
struct Absent {};
// The caller waits or fails. It must not create, remove or substitute anything.
struct Unknown {
  base::Error why;
};

// It has no conversion to bool, so "not known" cannot pass for "absent".
class [[nodiscard]] Presence {
 public:
  Presence(Present present) : answer_(present) {}
  Presence(Absent absent) : answer_(absent) {}
  Presence(Unknown unknown) : answer_(std::move(unknown)) {}

  // Calls one of the three.
  template <class R = void, class IfPresent, class IfAbsent, class IfUnknown>
  R match(const IfPresent& if_present, const IfAbsent& if_absent, const IfUnknown& if_unknown) const {
    if (const auto* const present = std::get_if<Present>(&answer_)) return if_present(*present);
    if (const auto* const unknown = std::get_if<Unknown>(&answer_)) return if_unknown(unknown->why);
    return if_absent();
  }
  // For callers that fail while the answer is not known.
  base::Result<bool> exists() const {
    return match<base::Result<bool>>([](const Present&) { return true; }, [] { return false; },
                                     [](const base::Error& why) { return why; });
  }

 private:
  std::variant<Present, Absent, Unknown> answer_;
};

}  // namespace vfs
