// Reads as fresh as their connection wants (vfs/shim/read_level.h).
#include "vfs/shim/read_level.h"

#include <memory>

#include "base/future.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {

int freshen(ShimConnection& connection) {
  if (connection.level.local) return SQLITE_OK;
  Gate& gate = connection.node->gate();
  const base::Micros deadline = answer_deadline(connection);
  auto slot = std::make_shared<base::Future<base::Status>>();
  gate.freshen(connection.name, connection.level.age_max, deadline,
               [slot](base::Status status) { slot->set(std::move(status)); });
  const auto answer = slot->wait(
      deadline + base::kWaitSlice, [&gate] { return gate.now(); },
      [&connection] { return connection.node->stopped(); });
  if (!answer || !*answer) {
    const base::Error why = base::make_error(
        answer ? answer->error().code : base::Code::kNoQuorum,
        "database " + connection.name + ": " + (answer ? answer->error().message : "no leader answered in time") +
            "; the read wants " + to_string(connection.level) + " (consistency), a local one works");
    note_refusal(connection, why);
    return report(&connection, why);
  }
  connection.refused_at = 0;
  return SQLITE_OK;
}

}  // namespace vfs
