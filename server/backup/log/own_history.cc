// See own_history.h.
#include "server/backup/log/own_history.h"

namespace backup {
namespace {

using base::Code;
using base::Status;

// `time`: the replicated time of the entry. With it, entries of the same term and index differ too.
Status check_entry(Source& source, const Store& store, base::LogId id, base::Micros time) {
  const node::NodeStatus status = source.node().status();
  const auto entries = source.entries(id.index);
  if (!entries) return entries.error().code == Code::kNotFound ? base::ok() : entries.error();  // too old to tell
  if (!entries->empty() && entries->front().id == id && entries->front().time == time) return {};
  if (entries->empty() && (status.role != "leader" || (status.state != "healthy" && status.state != "degraded")))
    return base::make_error(Code::kStopped, "this node has not caught up");
  return base::make_error(
      Code::kDiverged, store.name() + " has an entry " + std::to_string(id.index.value) +
                           " of this cluster that its log does not have; a data directory was rolled back or copied. "
                           "Give this cluster another s3_prefix or backup_dir, or give up "
                           "what is stored: SELECT hql_backup_delete('cluster:" +
                           base::hex16(status.cluster_id) + "')");
}

}  // namespace

Status check_own_history(Source& source, Catalog& catalog, const History& history) {
  const base::Index log_end = history.log_end();
  for (const LogObject& piece : history.log) {
    if (piece.last != log_end) continue;
    HQL_ASSIGN(end, catalog.end_of(piece));
    HQL_TRY(check_entry(source, catalog.store(), {end.term, piece.last}, end.time - end.clock));
  }
  if (history.backups.empty()) return {};
  const node::Catalogue& newest = history.backups.back().manifest->catalogue;
  return check_entry(source, catalog.store(), newest.at, newest.time);
}

}  // namespace backup
