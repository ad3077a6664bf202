// See formats.h.
#include "node/cluster/formats.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "node/cluster/membership.h"

namespace node {
namespace {

// A node that has been connected for this long has announced its format, if it ever will.
constexpr base::Micros kAnnounceTime = 2 * base::kSecond;

}  // namespace

void Formats::on_announcement(const Peer& from, const Frame& frame) {
  const auto format = decode_announcement(frame);
  if (!format) return peers_.reject(from.member.id, format.error().message);
  peers_.understands(from.member.id, *format, announced_level(frame));
  raise();
}

bool Formats::adopt() {
  const raft::Configuration* const committed = members_.latest();
  const base::Format format = std::max(meta_.format(), committed != nullptr ? committed->format : base::kFormatBase);
  if (format > site_.parts.format) {
    hub_.end(Phase::kPoisoned, base::make_error(base::Code::kNewerFormat,
                                                too_old(site_.node_name(site_.self.id), site_.parts.format, format)));
    return false;
  }
  if (format > site_.format_max() && !std::exchange(warned_, true)) {
    const std::string text = "format_max = " + std::to_string(site_.config.format_max) +
                             " has no effect: the cluster uses format " + std::to_string(format) +
                             " already, and a format never falls; remove the key";
    site_.events.add("config", text);
    base::log_warn("node: " + text);
  }
  if (format == meta_.format()) return true;
  meta_.raise_format(format);
  site_.events.add("format", "the cluster uses format " + std::to_string(format) + "; older nodes are refused");
  return true;
}

void Formats::tick() {
  if (!adopt()) return;  // a snapshot brings a configuration without an entry
  peers_.announce();     // again, where a queue was full
  disconnect_too_old();
  raise();
}

// They connected before the format rose. At the next handshake they read the format in the hello, and refuse it.
void Formats::disconnect_too_old() {
  std::vector<std::pair<base::NodeId, base::Format>> old;
  for (const auto& [id, peer] : peers_.all())
    if (peer.format < meta_.format() && site_.now() - peer.since > kAnnounceTime) old.emplace_back(id, peer.format);
  for (const auto& [id, format] : old) {
    site_.events.add("refused", too_old(site_.node_name(id), format, meta_.format()));
    peers_.disconnect(id);
  }
}

void Formats::raise() {
  if (site_.format_max() <= meta_.format() || !driver_.has_core() || site_.life.stopping()) return;
  const raft::Status status = driver_.core().status();
  if (!may_change(status)) return;
  raft::Configuration next = status.configuration;
  next.format = site_.format_max();
  for (const base::Member member : next.all()) next.format = std::min(next.format, peers_.format_of(member));
  if (next.format <= status.configuration.format) return;
  if (driver_.core().change_configuration(next))
    site_.events.add("format", "every member understands format " + std::to_string(next.format));
  driver_.pump();
}

}  // namespace node
