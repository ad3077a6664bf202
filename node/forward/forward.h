// Forwards: the requests of hql_execute that began on this node, until they are answered (ARCHITECTURE 5.3, R7). Sent to the leader's executor,
// sent again with the same sequence within the term, sent anew only when provably absent. Loop lane.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/ids.h"
#include "node/apply/ledger.h"
#include "node/cluster/hello.h"
#include "node/node.h"

namespace node {

// The nodes whose requests or commands an entry carries.
std::set<base::Incarnation> requesters_of(const base::Entry& entry);

class Forwards {
 public:
  struct Target {
    base::Term term;
    base::NodeId leader;  // may be this node
  };
  struct Hooks {
    std::function<std::optional<Target>()> target;           // the leader, when one is known and reachable
    std::function<bool(base::NodeId leader, Forward)> send;  // false: it surely did not leave
    // Whether this node shows everything up to the index in that database ("": in all). Another one may be busy with a large transaction.
    std::function<bool(const std::string& database, base::Index index)> applied;
    std::function<base::Micros()> now;
    std::function<base::Error()> no_leader;  // why nothing can be sent, for people
  };
  using Done = std::function<void(base::Result<ExecuteReply>)>;

  Forwards(base::Incarnation incarnation, std::uint64_t boot, Hooks hooks)
      : incarnation_(incarnation), boot_(boot), hooks_(std::move(hooks)) {}

  void begin(std::uint64_t sequence, std::string database, base::Bytes body, base::Micros deadline, Done done,
             vfs::Client client = {});
  // A leader ignores the sequences below the lowest one that is pending. This keeps `sequence` usable until `deadline`.
  void reserve(std::uint64_t sequence, base::Micros deadline) { reserved_[sequence] = deadline; }
  // Ends the reservation; call begin() next. False: there was none.
  [[nodiscard]] bool redeem(std::uint64_t sequence) { return reserved_.erase(sequence) != 0; }
  void on_reply(const ForwardReply& reply);
  // The committed entries, in order: first the term, then the decision.
  void reached_term(base::Term term);
  void decided(const Decision& decision);
  void applied_changed();
  // A leader became known, connected again, or time has passed: sends what is idle, repeats what is unanswered, ends what is overdue.
  void tick();
  void leader_changed();
  void peer_connected(base::NodeId peer);
  void abandon(const base::Error& why);
  // Entries were skipped: whether a request that was sent is among them is not known.
  void jumped();
  [[nodiscard]] bool empty() const { return pending_.empty(); }

 private:
  struct Pending {
    std::string database;
    base::Bytes body;
    base::Micros deadline = 0;
    Done done;
    vfs::Client client;
    bool sent = false;  // in `term`, outcome open
    base::Term term;
    base::Term declined_in;  // its leader will not run it, so it waits for the next one
    base::NodeId leader;
    base::Micros sent_at = 0;
    bool given_back = false;             // that leader is none any more, and alive
    std::uint8_t deaths = 0;             // leaders that were gone without a word
    std::optional<ExecuteReply> logged;  // seen in the log: committed, with the small result
    base::Micros logged_at = 0;
    std::optional<ExecuteReply> result;  // answered when everything up to `apply_through` is applied
    std::optional<base::Error> error;    // the request's own error, likewise
    base::Index apply_through;
  };
  using Iterator = std::map<std::uint64_t, Pending>::iterator;
  void try_send(Iterator it);
  static void declined(Pending& pending);
  void settle(Iterator it);  // answers it when its result may be seen
  void finish(Iterator it, base::Result<ExecuteReply> result);
  void commands_decided(const Decision& decision);
  void use_logged(Pending& pending);
  void finish_unseen(Iterator it);  // its result is known, and this node's copy may not have it yet

  base::Incarnation incarnation_;
  std::uint64_t boot_;
  Hooks hooks_;
  std::map<std::uint64_t, Pending> pending_;        // by sequence
  std::map<std::uint64_t, base::Micros> reserved_;  // deadlines, by sequence
};

}  // namespace node
