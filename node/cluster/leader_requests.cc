// Asking the leader, and answering as the leader.
#include "node/cluster/leader_requests.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Error;
using base::Micros;
using base::NodeId;
using base::Result;
using base::SharedBytes;
using base::Status;

constexpr Micros kRequestAgain = 500 * base::kMillisecond;
// A transfer waits so long for open transactions. No other transaction begins meanwhile.
constexpr Micros kTransferDrainMax = base::kSecond;

class CreateRequest : public LeaderRequest {
 public:
  using Done = std::function<void(Result<DatabaseId>)>;
  CreateRequest(Databases& databases, pages::CreateDatabase create, SharedBytes payload, Done done)
      : databases_(databases), create_(std::move(create)), payload_(std::move(payload)), done_(std::move(done)) {
    create_.initial.clear();  // the payload has them
  }

  ControlKind kind() const override { return ControlKind::kCreate; }
  Seen seen() override {
    const Ledger& ledger = databases_.ledger();
    if (const Ledger::Database* found = ledger.find(create_.name); !created_ && found != nullptr) created_ = found->id;
    if (!created_) return Seen::kNothing;
    const bool dropped = ledger.find(*created_) == nullptr;  // since then
    return dropped || databases_.may_open(create_.name, *created_) ? Seen::kDone : Seen::kDecided;
  }
  Status here() override {
    see_drops();
    return databases_.create(create_.name, payload_);
  }
  SharedBytes question() override {
    see_drops();
    return payload_;
  }
  Micros pause(bool here) const override { return here ? 0 : kRequestAgain; }
  // A leader that serves knows everything of the terms before it. Its limit is an answer.
  bool refused(const Error& why) override { return why.code == Code::kTooLarge; }
  void answer(const Status& how) override {
    if (how) {
      done_(*created_);
    } else {
      done_(how.error());
    }
  }

 private:
  // A drop that was committed after the entry was encoded would make it void, as the repetition of an old creation. What is wanted was not
  // created before that drop, so it is still wanted: the entry is encoded again with the present index.
  void see_drops() {
    if (create_.seen >= databases_.ledger().last_drop()) return;
    auto create = pages::decode_create(*payload_);
    CHECK(create.has_value());
    create->seen = create_.seen = databases_.ledger().at().index;
    payload_ = base::share(pages::encode(*create));
  }

  Databases& databases_;
  pages::CreateDatabase create_;
  SharedBytes payload_;
  Done done_;
  std::optional<DatabaseId> created_;  // by whomever
};

// Names the id, since the name may be another database's by then.
class DropRequest : public LeaderRequest {
 public:
  using Done = std::function<void(Status)>;
  DropRequest(Databases& databases, DatabaseId id, Done done)
      : databases_(databases), id_(id), done_(std::move(done)) {}

  ControlKind kind() const override { return ControlKind::kDrop; }
  Seen seen() override {
    if (databases_.ledger().find(id_) != nullptr) return Seen::kNothing;
    return databases_.applying().image(id_) != nullptr ? Seen::kDecided : Seen::kDone;
  }
  Status here() override {
    if (proposed_in_ == databases_.active_term()) return base::ok();
    proposed_in_ = databases_.active_term();
    return databases_.drop(id_);
  }
  SharedBytes question() override {
    base::Writer body;
    body.u64(id_.value);
    return base::share(body.take());
  }
  Micros pause(bool here) const override { return here ? 0 : kRequestAgain; }
  bool refused(const Error& /*why*/) override {
    proposed_in_ = {};
    return false;
  }
  void answer(const Status& how) override { done_(how); }

 private:
  Databases& databases_;
  DatabaseId id_;
  Done done_;
  base::Term proposed_in_;
};

class TransferRequest : public LeaderRequest {
 public:
  using Done = std::function<void(Result<NodeId>)>;
  TransferRequest(Site& site, Driver& driver, LeaderRequests& requests, NodeId to, Done done)
      : site_(site), driver_(driver), requests_(requests), to_(to), from_(leader()), done_(std::move(done)) {}

  ControlKind kind() const override { return ControlKind::kTransfer; }
  Seen seen() override {
    now_ = leader();
    return now_ && (to_ ? now_ == to_ : now_ != from_) ? Seen::kDone : Seen::kNothing;
  }
  Status here() override {
    ++times_;
    return requests_.transfer_from_here(to_);
  }
  SharedBytes question() override {
    ++times_;
    base::Writer body;
    body.u64(to_.value);
    return base::share(body.take());
  }
  // The order may be lost, and a leader that cannot carry it out gives it up after the peer timeout.
  Micros pause(bool /*here*/) const override { return site_.config.peer_timeout(); }
  // Whether it can be was answered to the first question. Later there may be no leader just then, or the target is away for a moment; but a full
  // disk may have shown itself by the attempt alone.
  bool refused(const Error& why) override { return times_ <= 1 || why.code == Code::kFull; }
  std::optional<Error> late() const override {
    return base::make_error(Code::kTimeout, "leadership did not move in time");
  }
  void answer(const Status& how) override {
    if (how) {
      done_(now_);
    } else {
      done_(how.error());
    }
  }

 private:
  [[nodiscard]] NodeId leader() const { return driver_.has_core() ? driver_.core().leader().id : NodeId{}; }

  Site& site_;
  Driver& driver_;
  LeaderRequests& requests_;
  NodeId to_;
  NodeId from_;
  NodeId now_;
  Done done_;
  int times_ = 0;  // asked
};

class MemberRequest : public LeaderRequest {
 public:
  using Done = std::function<void(Status)>;
  MemberRequest(Site& site, LeaderRequests& requests, Members& members, MemberOrder order, Done done)
      : site_(site), requests_(requests), members_(members), order_(std::move(order)), done_(std::move(done)) {}

  ControlKind kind() const override { return ControlKind::kMember; }
  Seen seen() override {
    const raft::Configuration* const now = members_.latest();
    return now != nullptr && is_fulfilled(order_, *now) ? Seen::kDone : Seen::kNothing;
  }
  Status here() override { return requests_.order_here(order_); }
  SharedBytes question() override { return base::share(encode(order_)); }
  Micros pause(bool /*here*/) const override { return kRequestAgain; }
  // Without a leader, or while it has something else to do, the order waits.
  bool refused(const Error& why) override { return why.code == Code::kMisuse || why.code == Code::kNotFound; }
  std::optional<Error> late() const override {
    const std::string who = site_.node_name(order_.id, order_.raft_addr);
    if (order_.act == MemberAct::kPromote)
      return base::make_error(Code::kTimeout, who + " has not caught up yet; it becomes a voter by itself when it has");
    if (order_.act != MemberAct::kAdd) return std::nullopt;
    return base::make_error(
        Code::kTimeout, who +
                            " has not connected: start it with an empty data_dir, the secret_raft of this cluster and "
                            "its members in `nodes` or `join`, then call this again; hql_events says what was tried");
  }
  void answer(const Status& how) override { done_(how); }

 private:
  Site& site_;
  LeaderRequests& requests_;
  Members& members_;
  MemberOrder order_;
  Done done_;
};

}  // namespace

Status LeaderRequests::order_here(const MemberOrder& order) {
  const bool leaves = order.act == MemberAct::kRemove || order.act == MemberAct::kDemote;
  if (leaves && order.id == site_.self.id && may_change(driver_.core().status()) && transfer_from_here({}))
    return base::ok();
  return members_.carry_out(order);
}

Status LeaderRequests::transfer_from_here(NodeId to) {
  // A mirror must vote before it can lead. Its asker asks again.
  for (const base::Member mirror : members_.mirrors(driver_.core().status().configuration))
    if (!to || to == mirror.id) return members_.carry_out({MemberAct::kPromote, mirror.id, "", "", false});
  base::Member member;
  if (to) {
    for (const raft::MemberInfo& info : driver_.core().status().configuration.voters)
      if (info.member.id == to) member = info.member;
    if (!member) return base::make_error(Code::kNotFound, "node " + std::to_string(to.value) + " is not a voter");
    // A core that has just begun to lead has not had the time to miss anybody.
    if (!peers_.reachable(member))
      return base::make_error(Code::kNotFound,
                              "node " + std::to_string(to.value) + " does not answer at the moment, so it cannot lead");
  }
  if (const auto successor = driver_.core().successor(member); !successor) return successor.error();
  // If the transfer is no longer possible after the drain, its asker asks again.
  leases_.drain(kTransferDrainMax, [this, member, term = driver_.core().term()] {
    if (site_.life.over() || driver_.core().term() != term || !driver_.core().transfer(member)) return;
    site_.events.add("leader", "transferring leadership");
    driver_.pump();
  });
  return base::ok();
}

// --- asking ------------------------------------------------------------------------------------------------------------------

void LeaderRequests::create(pages::CreateDatabase create, SharedBytes payload, Micros deadline,
                            std::function<void(Result<DatabaseId>)> done) {
  begin(std::make_unique<CreateRequest>(databases_, std::move(create), std::move(payload), std::move(done)), deadline);
}

void LeaderRequests::drop(const std::string& name, Micros deadline, std::function<void(Status)> done) {
  if (site_.life.end()) return done(*site_.life.end());
  const Ledger::Database* found = databases_.ledger().find(name);
  if (found == nullptr)
    return done(base::make_error(Code::kNotFound, "no database \"" + name + "\"; hql_databases lists them"));
  begin(std::make_unique<DropRequest>(databases_, found->id, std::move(done)), deadline);
}

void LeaderRequests::transfer(NodeId to, Micros deadline, std::function<void(Result<NodeId>)> done) {
  begin(std::make_unique<TransferRequest>(site_, driver_, *this, to, std::move(done)), deadline);
}

void LeaderRequests::member(MemberOrder order, Micros deadline, std::function<void(Status)> done) {
  begin(std::make_unique<MemberRequest>(site_, *this, members_, std::move(order), std::move(done)), deadline);
}

void LeaderRequests::begin(std::unique_ptr<LeaderRequest> request, Micros deadline) {
  if (site_.life.end()) return request->answer(*site_.life.end());
  const Key key{request->kind(), ++last_token_};
  asked_[key] = {std::move(request), deadline, 0, 0, std::nullopt};
  ask(key);
  settle();
}

// Proposing may let the log move on and end requests, this one too: so it is looked up anew after each step.
void LeaderRequests::ask(Key key) {
  const auto found = asked_.find(key);
  if (found == asked_.end() || found->second.request->seen() != LeaderRequest::Seen::kNothing) return;
  Asked& asked = found->second;
  // Leadership can be given away before this node serves as leader; the log's entries are proposed by who does.
  const bool leads = driver_.has_core() && driver_.core().leader() == site_.self;
  const bool here = key.first == ControlKind::kTransfer ? leads : static_cast<bool>(databases_.active_term());
  if (asked.at != 0 && site_.now() - asked.at < asked.request->pause(here)) return;
  if (!here) {
    const Status sent = ask_leader(key, asked) ? base::ok() : Status(hub_.unavailable());
    // A former leader may be carrying out an earlier question.
    if (!sent && asked.request->refused(sent.error()) && asked.open == 0) end(found, sent);
    return;
  }
  asked.at = site_.now();
  ++asked.open;
  const Status status = asked.request->here();
  if (!status) return refused(key, status.error());
  if (const auto it = asked_.find(key); it != asked_.end()) it->second.open = 1;
}

bool LeaderRequests::ask_leader(Key key, Asked& asked) {
  if (!driver_.has_core()) return false;
  const base::Member leader = driver_.core().leader();
  if (!leader || leader == site_.self || !peers_.reachable(leader)) return false;
  // A node that is behind might not see the outcome in time.
  const bool of_database = key.first == ControlKind::kCreate || key.first == ControlKind::kDrop;
  if (of_database && !driver_.core().caught_up()) return false;
  const SharedBytes body = asked.request->question();
  const Control control{key.first, key.second, *body};
  if (!peers_.send(leader.id, base::Channel::kData, FrameKind::kControl, encode(control))) return false;
  asked.at = site_.now();
  ++asked.open;
  return true;
}

void LeaderRequests::refused(Key key, const Error& why) {
  const auto it = asked_.find(key);
  if (it == asked_.end()) return;
  Asked& asked = it->second;
  --asked.open;
  if (asked.request->refused(why)) return end(it, why);
  if (!asked.refusal || asked.refusal->message != why.message) site_.events.add("refused", base::to_string(why));
  asked.refusal = why;
}

void LeaderRequests::end(Map::iterator it, const Status& how) {
  const std::unique_ptr<LeaderRequest> request = std::move(it->second.request);
  asked_.erase(it);
  request->answer(how);
}

void LeaderRequests::settle() {
  for (auto it = asked_.begin(); it != asked_.end();) {
    if (it->second.request->seen() != LeaderRequest::Seen::kDone) {
      ++it;
      continue;
    }
    site_.post(
        [request = std::shared_ptr<LeaderRequest>(std::move(it->second.request))] { request->answer(base::ok()); });
    it = asked_.erase(it);
  }
}

void LeaderRequests::tick() {
  std::vector<Key> keys;
  for (const auto& [key, asked] : asked_) keys.push_back(key);
  for (const Key& key : keys) {
    const auto it = asked_.find(key);
    if (it == asked_.end()) continue;
    if (it->second.deadline > site_.now()) {
      ask(key);
    } else {
      end(it, overdue(it->second));
    }
  }
}

// What every leader refused was surely not proposed.
Error LeaderRequests::overdue(const Asked& asked) const {
  if (const auto late = asked.request->late()) return *late;
  if (asked.open > 0)
    return base::make_error(Code::kUnknownOutcome, "the deadline passed; whether it will still happen is not known");
  return asked.refusal ? *asked.refusal : hub_.unavailable();
}

// What a leader was asked, and has not refused, may still happen without this node.
void LeaderRequests::abandon(const Error& why) {
  const Error unknown =
      base::make_error(Code::kUnknownOutcome, why.message + "; whether it will still happen is not known");
  while (!asked_.empty()) end(asked_.begin(), asked_.begin()->second.open > 0 ? unknown : why);
}

// --- answering ---------------------------------------------------------------------------------------------------------------

// Only refusals are answered: success is seen in the log, and who hears nothing asks again.
void LeaderRequests::on_control(const Peer& from, const Frame& frame) {
  const base::Member member = from.member;
  const auto control = decode_control(frame.body);
  if (!control) return peers_.reject(member.id, frame);
  if (!driver_.core().is_leader()) return;
  const std::optional<Status> status = carry_out(*control);
  if (!status) return peers_.reject(member.id, frame);
  if (*status || control->token == 0) return;
  peers_.send(member.id, base::Channel::kData, FrameKind::kControlReply,
              encode(ControlReply{control->token, status->error()}));
}

std::optional<Status> LeaderRequests::carry_out(const Control& control) {
  switch (control.kind) {
    case ControlKind::kCreate: {
      const auto create = pages::decode_create(control.body);
      if (!create) return std::nullopt;
      if (!databases_.active_term() || databases_.ledger().find(create->name) != nullptr) return base::ok();
      return databases_.create(create->name, base::share(control.body));
    }
    case ControlKind::kDrop: {
      base::Reader in(control.body);
      const DatabaseId db{in.u64()};
      if (!in.at_end()) return std::nullopt;
      return databases_.active_term() ? databases_.drop(db) : base::ok();
    }
    case ControlKind::kTransfer: {
      base::Reader in(control.body);
      const NodeId to{in.u64()};
      if (!in.at_end()) return std::nullopt;
      return transfer_from_here(to);
    }
    case ControlKind::kMember: {
      const auto order = decode_member_order(control.body);
      if (!order) return std::nullopt;
      return databases_.active_term() ? order_here(*order) : base::ok();
    }
  }
  return std::nullopt;
}

void LeaderRequests::on_control_reply(const Peer& from, const Frame& frame) {
  const auto reply = decode_control_reply(frame.body);
  if (!reply) return peers_.reject(from.member.id, frame);
  for (const auto& [key, asked] : asked_) {
    if (key.second != reply->token) continue;
    refused(key, reply->error);
    return;
  }
}

}  // namespace node
