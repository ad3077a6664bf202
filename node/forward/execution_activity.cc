// What hql_activity and hql_cancel() need of the leader's requests (node/forward/execution.h). Loop lane.
#include <algorithm>
#include <utility>

#include "node/forward/execution.h"

namespace node {

std::string Execution::note_not_run(base::DatabaseId db, const Queued& queued) {
  const Ledger::Database* const database = hooks_.ledger().find(db);
  if (database == nullptr) return "";
  const std::string holder = factory_.note_timeout(database->name, queued.request);
  return is_held(db) ? std::string("; ") + vfs::kHeldByMigration + holder : holder;
}

base::Error Execution::not_run_in_time(base::DatabaseId db, const Queued& queued) {
  return base::make_error(base::Code::kTimeout,
                          "the deadline passed before the statement was run; not applied" + note_not_run(db, queued));
}

void Execution::visit_requests(const RequestVisitor& visit) const {
  for (const auto& [db, line] : lines_) {
    const Ledger::Database* const database = hooks_.ledger().find(db);
    if (database == nullptr) continue;
    for (const Queued& queued : line.batch)
      if (line.running_term == term_ && !is_answered(queued))
        visit(database->name, queued.request, line.proposed ? RequestStage::kProposed : RequestStage::kInBatch);
    for (const Queued& queued : line.queue) visit(database->name, queued.request, RequestStage::kQueued);
  }
}

base::Term Execution::cancel(const base::Origin& request, const base::Error& why) {
  const auto is_it = [&](const Queued& queued) { return queued.request.origin == request && !is_answered(queued); };
  for (auto& [db, line] : lines_) {
    const auto waiting = std::find_if(line.queue.begin(), line.queue.end(), is_it);
    const auto running = std::find_if(line.batch.begin(), line.batch.end(), is_it);
    if (waiting != line.queue.end()) {
      note_not_run(db, *waiting);
      line.queued_bytes -= waiting->request.body.size();
      line.queue.erase(waiting);
    } else if (running == line.batch.end() || line.running_term != term_ || line.proposed) {
      continue;
    } else if (line.last->withdraw(static_cast<std::size_t>(running - line.batch.begin()))) {
      note_not_run(db, *running);
    } else {
      line.given_up = true;  // the others of the batch run again
      line.last->interrupt();
    }
    refuse(request, why);
    return term_;
  }
  return {};
}

}  // namespace node
