// Statements: hql_execute and its family, and the commands of the shared state. A request begins on any node (Forwards) and travels to the
// leader, which runs it (Execution) or puts it into the log (CommandBatch). Loop lane.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "node/apply/databases.h"
#include "node/apply/reads.h"
#include "node/cluster/peers.h"
#include "node/forward/command_batch.h"
#include "node/forward/earlier_commands.h"
#include "node/forward/execution.h"
#include "node/forward/forward.h"
#include "node/hub.h"

namespace node {

class Statements {
 public:
  Statements(Site& site, Hub& hub, Driver& driver, Peers& peers, Databases& databases, Reads& reads,
             ExecutorFactory& executors);

  // As Node::execute().
  void begin(const std::string& database, base::Bytes body, base::Micros deadline, Forwards::Done done,
             vfs::Client client = {});
  // Runs at its place in the log, exactly once; the answer is ExecuteReply::applied. Without an answer by `deadline`: kUnknownOutcome.
  void begin(const cache::Command& command, base::Micros deadline, Forwards::Done done);
  bool renew_deferred(const cache::KeepSession& keep) { return commands_.renew_deferred(keep); }
  // As the calls of Node for commands with a ticket.
  CommandTicket reserve(base::Micros deadline);
  void begin(const cache::Command& command, const CommandTicket& ticket, base::Micros deadline, Forwards::Done done);
  void find(const CommandTicket& ticket, base::Micros deadline, Node::FoundCommand done);
  // Start-up: what recovery has decided.
  void restore(EarlierCommands commands) { earlier_ = std::move(commands); }
  // Whether the batch that runs on `db` may still propose (R7).
  [[nodiscard]] bool begin_proposal(base::DatabaseId db) { return execution_.begin_proposal(db); }
  void visit_requests(const RequestVisitor& visit) const { execution_.visit_requests(visit); }
  base::Term cancel(const base::Origin& request, const base::Error& why) { return execution_.cancel(request, why); }
  bool confirm_cancel(const base::Origin& request, base::Term term, const base::Error& why);

  // A statement that only the end of this process will end.
  [[nodiscard]] std::optional<Execution::Blocked> blocked() const { return execution_.blocked(); }

  // The leader and its term, when it is known, can be reached and serves.
  [[nodiscard]] std::optional<Forwards::Target> target() const;

  void on_forward(const Peer& from, const Frame& frame);
  void on_forward_reply(const Peer& from, const Frame& frame);

  void activate(base::Term term);
  void deactivate();
  void leader_changed() { forwards_.leader_changed(); }
  void peer_connected(base::NodeId peer) {
    commands_.time_entries().log_present_time();
    forwards_.peer_connected(peer);
  }
  // The log, in order.
  void reached_term(base::Term term) { forwards_.reached_term(term); }
  void dropped(base::DatabaseId db) { execution_.dropped(db); }
  void decided(const Decision& decision);
  void progressed();

  // The log begins anew after entries that were never seen here: requests that were sent may be among them.
  void jumped();

  void tick();
  void abandon(const base::Error& why) { forwards_.abandon(why); }
  void wind_down(base::Error why, base::Task idle) {
    commands_.time_entries().log_present_time();
    execution_.wind_down(std::move(why), std::move(idle));
  }

 private:
  [[nodiscard]] Execution::Hooks execution_hooks();
  [[nodiscard]] Forwards::Hooks forward_hooks();
  [[nodiscard]] bool applied(const std::string& database, base::Index index) const;
  bool send(base::NodeId leader, Forward forward);
  void take(Forward forward, Execution::Reply reply);
  void refuse_in_time(base::Micros timeout);

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  Peers& peers_;
  Databases& databases_;
  Reads& reads_;
  CommandBatch commands_;
  Forwards forwards_;
  EarlierCommands earlier_;
  Execution execution_;
  std::deque<std::pair<Forward, Execution::Reply>> early_;  // for a term that this node leads and cannot serve yet
  std::set<base::Micros> timers_;                           // of refuse_in_time()
};

}  // namespace node
