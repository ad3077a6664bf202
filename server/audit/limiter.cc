// See limiter.h.
#include "server/audit/limiter.h"

namespace audit {

bool Limiter::admit(const Entry& entry) {
  Kind& kind = kinds_[{entry.action, entry.actor.user, entry.outcome}];
  const std::string host = host_of(entry.actor.address);
  const bool has_room = kind.all.written < kLinesMax;
  Counts& counts = has_room || kind.hosts.contains(host) ? kind.hosts[host] : kind.all;
  if (!has_room || counts.written == kLinesPerHostMax) {
    ++counts.omitted;
    return false;
  }
  ++counts.written;
  ++kind.all.written;
  return true;
}

std::vector<Entry> Limiter::end_period() {
  std::vector<Entry> lines;
  for (auto& [key, kind] : kinds_) {
    const auto& [action, user, outcome] = key;
    kind.hosts[""].omitted += kind.all.omitted;
    for (const auto& [host, counts] : kind.hosts)
      if (counts.omitted != 0)
        lines.push_back({"omitted", {user, host}, outcome, {{"action", action}}, counts.omitted});
  }
  kinds_.clear();
  return lines;
}

}  // namespace audit
