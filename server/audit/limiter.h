// Limiter: bounds the lines that a client can cause without being let in, and counts those that it leaves out.
// Pure: its owner calls end_period() once in each kPeriod.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "server/audit/entry.h"

namespace audit {

// Of "host:port".
inline std::string host_of(const std::string& address) { return address.substr(0, address.rfind(':')); }

class Limiter {
 public:
  static constexpr base::Micros kPeriod = 60 * base::kSecond;
  // For each action and user, so that a flood of one kind hides no other. Users are few: an unknown name is "".
  static constexpr std::uint64_t kLinesPerHostMax = 20;
  static constexpr std::uint64_t kLinesMax = 100;

  // Refusals and failures of remote clients and peers. Local processes can write the file anyway.
  static bool applies_to(const Entry& entry) {
    return (entry.outcome == Outcome::kRefused || entry.outcome == Outcome::kFailed) && !entry.actor.uid;
  }
  // False: it is left out, and counted.
  bool admit(const Entry& entry);
  // The lines that say what was left out. The limits then reset.
  std::vector<Entry> end_period();

 private:
  struct Counts {
    std::uint64_t written = 0;
    std::uint64_t omitted = 0;
  };
  struct Kind {
    Counts all;                           // `omitted`: of hosts that have no line
    std::map<std::string, Counts> hosts;  // at most kLinesMax
  };
  std::map<std::tuple<std::string, std::string, Outcome>, Kind> kinds_;  // by action, user and outcome
};

}  // namespace audit
