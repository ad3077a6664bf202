// See pending_data.h.
#include "node/apply/pending_data.h"

#include <algorithm>

#include "node/apply/pending_counters.h"

namespace node {

std::int64_t PendingData::counter(const std::string& name) const {
  return databases_.shared()->counters().get(name).value_or(0);
}

void PendingData::heard(base::NodeId peer, base::NodeId source) {
  sources_[peer] = source;
  update();
}

// A source that has gone down still has its data. But all nodes of a restore are sources, and one of them is enough.
void PendingData::update() {
  const base::NodeId self = site_.self.id;
  if (databases_.ledger().databases().empty()) {
    const bool is_source = door_.is_closed() || (site_.parts.expects_import && site_.parts.expects_import());
    sources_[self] = is_source ? self : base::NodeId();
  } else {
    sources_.clear();
  }
  std::erase_if(sources_, [&](const auto& each) {
    const auto& [teller, source] = each;
    if (!source) return true;
    if (teller == self || peers_.connected(teller)) return false;
    return teller != source || members_.was_removed(source) || was_restored(*databases_.shared());
  });
  has_had_source_ = has_had_source_ || !sources_.empty();
  // What a peer has passed on is not passed on again, or it would never end.
  const auto direct =
      std::find_if(sources_.begin(), sources_.end(), [](const auto& each) { return each.first == each.second; });
  if (direct == sources_.end()) return peers_.announce_source({});
  peers_.announce_source(sources_.contains(self) ? self : direct->second);
}

base::NodeId PendingData::awaited_peer() const {
  for (const auto& [teller, source] : sources_)
    if (source != site_.self.id && databases_.ledger().databases().empty()) return source;
  return {};
}

std::optional<base::Error> PendingData::restore() const {
  if (!restore_term(*databases_.shared()) && !door_.is_closed()) return std::nullopt;
  return base::make_error(base::Code::kBusy,
                          "the databases are being restored from a backup; nothing was done; try again in a "
                          "while, hql_status() shows in `backup` how far it is");
}

std::optional<base::Error> PendingData::first_data_of(const std::string& database) const {
  const Ledger::Database* const found = databases_.ledger().find(database);
  if (found != nullptr && found->last.index.value > found->id.value) return std::nullopt;
  const std::string name = kImportingPrefix + database;
  if (const std::int64_t importer = counter(name); importer != 0)
    return base::make_error(
        base::Code::kBusy,
        "the launcher of node " + std::to_string(importer) + " has not finished its --import of " + database +
            "; nothing was done. If that launcher has ended, start it again. To go on without its file: "
            "SELECT hql_counter_del('" +
            name + "')");
  if (sources_.empty() || !databases_.ledger().databases().empty()) return std::nullopt;
  return base::make_error(
      base::Code::kBusy, site_.node_name(sources_.begin()->second) +
                             " brings the first data of this cluster, by backup_restore or --import; nothing was done. "
                             "If this lasts, see the log of that node");
}

}  // namespace node
