// PlaceholderReads: counts the opens of one placeholder that have no excuse, from inotify's events. Pure; PathGuard uses it.
//
// vfs::excuse_read() sets the mode while it has the file open for reading. Excuses take turns, but the reads of other processes fall
// between their events, and inotify merges an event with an equal one before it. `chmod` has nothing open, and `touch` opens for writing.
#pragma once

#include <sys/inotify.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/ids.h"

namespace cli {

class PlaceholderReads {
 public:
  void note(std::uint32_t mask, base::Micros now) {
    const std::uint32_t previous = std::exchange(last_event_, mask);
    if ((mask & IN_OPEN) != 0) {
      if (count_++ == 0) first_at_ = now;
      last_at_ = now;
      ++open_;
    } else if ((mask & IN_ATTRIB) != 0) {
      excuse_ = open_ > 0 ? Excuse::kWhileOpen : Excuse::kIfOpenWasMerged;
    } else if ((mask & IN_CLOSE_WRITE) != 0) {
      if ((previous & (IN_ATTRIB | IN_MODIFY)) != 0) forgive(1);  // `touch`, or an overwrite
      excuse_ = Excuse::kNone;
    } else if ((mask & IN_CLOSE_NOWRITE) != 0) {
      if (excuse_ == Excuse::kWhileOpen || (excuse_ == Excuse::kIfOpenWasMerged && open_ == 0)) {
        forgive(2);  // the open of the excuse, and the one that it is for
        excuse_ = Excuse::kNone;
      }
    }
    if ((mask & IN_CLOSE) != 0) open_ = std::max(0, open_ - 1);
  }
  void forgive(int count) { count_ = std::max(0, count_ - count); }
  [[nodiscard]] bool any() const { return count_ > 0; }
  // The time from which the reads wait for their excuses. Overlapping readers move it, up to a limit.
  [[nodiscard]] base::Micros since() const { return std::min(last_at_, first_at_ + kOverlapMax); }

 private:
  static constexpr base::Micros kOverlapMax = 8 * base::kSecond;
  enum class Excuse : std::uint8_t { kNone, kWhileOpen, kIfOpenWasMerged };

  int count_ = 0;
  int open_ = 0;
  Excuse excuse_ = Excuse::kNone;
  std::uint32_t last_event_ = 0;
  base::Micros first_at_ = 0;
  base::Micros last_at_ = 0;
};

}  // namespace cli
