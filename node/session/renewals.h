// Renewals: keeps the sessions of this node and of its launchers alive, without waiting for any disk (ARCHITECTURE 10). Loop lane.
//
//   this node -- ask -------> the leader renews in memory (deferred_renewals.h)
//             <- renewed ---- when a quorum has answered its next heartbeat
//
// The log decides instead if the session may have ended, or if the leader is of an earlier release.
//
// The only voter cannot be cut off from its cluster. So a launcher beside it needs no timer: it sets a mark (Parts::keeps_session), and
// the node renews its session for as long as the mark is there. No other node becomes a voter meanwhile.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "node/cluster/peers.h"
#include "node/forward/statements.h"
#include "node/session/renewal_message.h"

namespace node {

class Renewals {
 public:
  using Done = std::function<void(base::Result<cache::Applied>)>;
  Renewals(Site& site, Hub& hub, Driver& driver, Peers& peers, const Databases& databases, Statements& statements);

  // Answers as the command does. kNoQuorum: no leader has confirmed the renewal by the deadline.
  void renew(cache::KeepSession keep, base::Micros deadline, Done done = {});
  void on_frame(const Peer& from, const Frame& frame);
  // A quorum may have answered a heartbeat.
  void update();
  [[nodiscard]] std::vector<cache::KeepSession> marked() const;
  void tick();
  void abandon(const base::Error& why);

 private:
  struct Request {
    cache::KeepSession keep;
    base::Micros deadline = 0;
    Done done;
    base::Micros ask_at = 0;
    bool in_log = false;
  };
  struct Unconfirmed {
    base::Term term;
    std::uint64_t round = 0;
    base::Member asker;
    RenewalMessage answer;
  };
  [[nodiscard]] bool is_only_voter() const;
  [[nodiscard]] std::string why_late(const Request& request) const;
  void ask(std::uint64_t number);
  void ask_log(std::uint64_t number);
  void finish(std::uint64_t number, const base::Result<bool>& lives);
  void send(base::Member to, const RenewalMessage& message);
  void take(base::Member from, const RenewalMessage& message);

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  Peers& peers_;
  const Databases& databases_;
  Statements& statements_;
  std::uint64_t last_request_;
  std::map<std::uint64_t, Request> requests_;
  std::deque<Unconfirmed> unconfirmed_;  // of this node as the leader, oldest first
  base::Micros marks_due_ = 0;
};

}  // namespace node
