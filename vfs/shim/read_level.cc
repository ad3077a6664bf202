// Reads as fresh as their connection wants (vfs/shim/read_level.h).
//
// SQLite reads the header of the wal-index, takes its read lock, and then checks that the header is still the same. The wait for fresh data
// comes in between, so SQLite has to look again when something was published in that time. It then asks for the lock once more. That call
// must not wait again, or a busy database could never be read. So we remember the header for which the wait was done.
#include "vfs/shim/read_level.h"

#include <memory>

#include "base/future.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {

Freshness freshen(ShimConnection& connection) {
  if (connection.level.local || connection.writer != WriterHold::kNone) return Freshness::kFresh;
  if (connection.fresh_header && *connection.fresh_header == wal_index_header(connection)) {
    connection.fresh_header.reset();
    return Freshness::kFresh;
  }
  const NodeUse use(*connection.node);
  if (!use) return Freshness::kFresh;  // the lock itself will say that the node has stopped
  Gate& gate = connection.node->gate();
  const base::Micros deadline = answer_deadline(connection);
  const WalIndexBytes before = wal_index_header(connection);
  auto slot = std::make_shared<base::Future<base::Status>>();
  gate.freshen(connection.level.age_max, deadline, [slot](base::Status status) { slot->set(std::move(status)); });
  const auto answer = slot->wait(
      deadline + base::kWaitSlice, [&gate] { return gate.now(); },
      [&connection] { return connection.node->stopped(); });
  if (!answer || !*answer) {
    const base::Error why = base::make_error(
        answer ? answer->error().code : base::Code::kNoQuorum,
        "database " + connection.name + ": " + (answer ? answer->error().message : "no leader answered in time") +
            "; the read wants " + to_string(connection.level) + " (consistency), a local one works");
    note_refusal(connection, why);
    report(&connection, why);
    return Freshness::kRefused;
  }
  connection.refused_at = 0;
  const WalIndexBytes after = wal_index_header(connection);
  if (after == before) return Freshness::kFresh;
  connection.fresh_header = after;
  return Freshness::kLookAgain;
}

}  // namespace vfs
