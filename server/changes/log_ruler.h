// LogRuler: measures the recent log in time and bytes, and says from that how far standbys (server/changes/standby.h) may stay behind.
// It reads the entries themselves, so its answer is the same after a restart. Thread of Feeds.
#pragma once

#include <cstdint>
#include <deque>

#include "server/backup/source.h"

namespace changes {

class LogRuler {
 public:
  // Reads what was committed since the last call. The first call begins after `oldest`, and so does one after the log has lost the ruler's place.
  base::Status measure(backup::Source& source, base::Index oldest);
  // The newest entry that is more than ten minutes old; 0: none.
  [[nodiscard]] base::Index too_old(node::Node& node) const;
  // The newest entry that has too many bytes after it: 128 MiB, or half of what the log may hold. 0: none.
  [[nodiscard]] base::Index too_far(node::Node& node) const;

 private:
  struct Mark {
    base::Index index;
    base::Micros time = 0;    // replicated time (R17)
    std::uint64_t bytes = 0;  // of the measured entries up to it
  };

  Mark head_;
  std::deque<Mark> marks_;
};

}  // namespace changes
