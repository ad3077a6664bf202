// See caller.h.
#include "ext/functions/caller.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/os/posix_env.h"
#include "ext/remote.h"
#include "ext/runtime.h"
#include "server/service/ask.h"
#include "vfs/process/fork.h"
#include "vfs/shim/interrupt.h"

namespace ext {
namespace {

using base::Index;
using base::Result;

// The identities of other processes' connections are small numbers (net/local/local_server.h).
constexpr std::uint64_t kOfThisProcess = std::uint64_t{1} << 63;
constexpr char kTopic[] = "topic ";  // how ext/functions/message_functions.cc names what it keeps

}  // namespace

Caller::Caller(sqlite3* db) : db_(db), forks_(vfs::fork_count()), tickets_(db) {}

Caller* Caller::share() {
  ++users_;
  return this;
}

void Caller::release(void* caller) noexcept {
  auto* const self = static_cast<Caller*>(caller);
  if (--self->users_ == 0) delete self;
}

// The connection may be closed long after its node was stopped, or while the process ends. A forked
// child must not touch the node's mutexes: a thread that does not exist there may hold them.
Caller::~Caller() {
  try {
    if (identity_ == 0 || forks_ != vfs::fork_count()) return;
    for (const auto& known : known_)
      if (const auto node = known.lock())
        node->use([this](node::Node& running) { running.connection_closed(identity_); });
  } catch (const std::exception&) {  // no memory: the locks are free when the node's session ends
  }
}

Result<cache::State*> Caller::state() {
  const std::uint64_t known = targets_known();
  if (known == resolved_at_ && (state_ == nullptr || !state_->retired())) return state_.get();
  HQL_ASSIGN(target, target_of(db_));
  state_ = nullptr;
  if (target.owned != nullptr && !target.owned->use([this](node::Node& node) { state_ = node.shared(); }))
    return base::make_error(base::Code::kStopped, "the node was stopped; call hql_start() again");
  node_ = target.owned;
  resolved_at_ = known;
  return state_.get();
}

Result<std::shared_ptr<server::OwnedNode>> Caller::node() {
  HQL_ASSIGN(state, this->state());
  return state != nullptr ? node_.lock() : nullptr;
}

Result<cache::State*> Caller::fresh_state() {
  const vfs::ReadLevel level = read_level();
  if (level.is_local()) return state();
  HQL_ASSIGN(owned, node());
  bool is_fresh = false;
  if (owned != nullptr) owned->use([&](node::Node& running) { is_fresh = running.fresh_for(level) > 0; });
  return is_fresh ? state() : static_cast<cache::State*>(nullptr);  // a snapshot may have replaced the state meanwhile
}

Result<base::Bytes> Caller::read_shared(const rpc::Call& read, std::uint32_t timeout_ms) {
  return read_shared(read, read_level(), timeout_ms);
}

Result<base::Bytes> Caller::read_shared(const rpc::Call& read, const vfs::ReadLevel& level, std::uint32_t timeout_ms) {
  if (level.is_local()) return call(db_, read, timeout_ms);
  const std::uint32_t wait_ms = defaults_of(db_).timeout_ms;
  rpc::Call fresh_read = rpc::freshen_call(rpc::kNoDatabase, level, wait_ms);
  fresh_read.request = rpc::encode(read);
  auto reply = call(db_, fresh_read, wait_ms + timeout_ms);
  if (reply || reply.error().code != base::Code::kProtocol) return reply;
  HQL_TRY(call(db_, {.op = rpc::Op::kBarrier, .timeout_ms = wait_ms}, wait_ms));  // a node of an earlier release
  return call(db_, read, timeout_ms);
}

// How new the data is that the connection reads next, at least: its snapshot when it has one, else what the node has applied.
void Caller::missed(const std::string& cache, const std::string& key, Index seen) {
  if (const auto node = node_.lock(); node == nullptr) {
    note_owners_applied(seen);
  } else if (!seen) {
    node->use([&seen](node::Node& running) { seen = running.readable(); });
  }
  const Index snapshot = vfs::snapshot_of(db_);
  if (seen == node::kAgeUnknown || (!snapshot && reads_plain_file())) {
    seen = node::kAgeUnknown;  // nobody knows how old a stopped database is, or the snapshot of a plain file
  } else if (snapshot) {
    seen = snapshot;
  } else {
    seen = std::max(seen, vfs::connection_info(db_).last_commit.index);
  }
  misses_.add(cache, key, seen, base::posix_env().now());
}

bool Caller::reads_plain_file() const {
  return sqlite3_txn_state(db_, "main") > SQLITE_TXN_NONE && !opened_plainly(db_).empty();
}

bool Caller::wrote_since(Index seen) const { return vfs::connection_info(db_).last_commit.index > seen; }

Result<base::Value> Caller::apply(const cache::Command& command) {
  HQL_TRY(cache::check(command));
  const std::uint32_t timeout = defaults_of(db_).timeout_ms;
  HQL_ASSIGN(reply,
             call(db_, {.op = rpc::Op::kApply, .timeout_ms = timeout, .request = cache::encode(command)}, timeout));
  return rpc::decode_value(reply);
}

// The process was forked: the locks and topics stay with the parent, and this connection begins without any.
void Caller::leave_to_parent() {
  identity_ = 0;
  known_.clear();
  poll_ = nullptr;
  line_ = nullptr;
  kept_.clear();
  lost_.clear();
  forks_ = vfs::fork_count();
}

void Caller::notice_loss() {
  if (line_ == nullptr || line_->alive()) return;
  line_ = nullptr;
  lost_.merge(std::exchange(kept_, {}));
}

bool Caller::has_lost(const std::string& what) {
  if (forks_ != vfs::fork_count()) leave_to_parent();
  notice_loss();
  return lost_.count(what) != 0;
}

// Once: who listens must know that it has not heard everything.
base::Status Caller::tell_of_topics() {
  if (std::erase_if(lost_, [](const std::string& what) { return what.starts_with(kTopic); }) == 0) return {};
  return base::make_error(
      base::Code::kStopped,
      "the connection to the node on which this one has listened is lost, and messages since then are, "
      "too; call hql_listen() again");
}

// The answer to a poll has left the inbox. If it comes too late, as after a pause of the process, it belongs to the next poll.
Result<base::Bytes> Caller::poll(server::OwnedNode& node, const rpc::Call& request, std::uint32_t timeout_ms,
                                 const net::LocalClient::Meanwhile& meanwhile) {
  while (true) {
    const bool is_earlier = poll_ != nullptr;
    if (!is_earlier) {
      HQL_ASSIGN(sent, server::ask_later(node, identity_, request));
      poll_ = std::move(sent);
    }
    auto reply = server::await_answer(node, identity_, *poll_, timeout_ms, meanwhile);
    if (!reply) return server::no_answer(request.op);
    poll_ = nullptr;
    const bool no_message = !*reply || (*reply)->empty();
    if (!is_earlier || !no_message || vfs::was_interrupted(db_)) return std::move(*reply);
  }
}

Result<base::Bytes> Caller::call_as_owner(const rpc::Call& request, std::uint32_t timeout_ms) {
  if (forks_ != vfs::fork_count()) leave_to_parent();
  const auto stop_if_interrupted = [this, told = false]() mutable {
    if (told || !vfs::was_interrupted(db_)) return base::Bytes();
    told = true;
    return encode(rpc::Call{.op = rpc::Op::kStopWaiting});
  };
  HQL_ASSIGN(target, target_of(db_));
  if (target.owned != nullptr) {
    if (identity_ == 0) identity_ = base::posix_env().random() | kOfThisProcess;
    if (known_.empty() || known_.back().lock() != target.owned) known_.push_back(target.owned);
    if (request.op == rpc::Op::kPoll) return poll(*target.owned, request, timeout_ms, stop_if_interrupted);
    return server::ask(*target.owned, identity_, request, timeout_ms, stop_if_interrupted);
  }
  // What belonged to a line that is lost ends with it. So a request that went with it can be sent again.
  const base::Micros deadline = base::posix_env().now() + base::Micros{timeout_ms} * base::kMillisecond;
  rpc::Call again = request;
  while (true) {
    notice_loss();
    if (request.op == rpc::Op::kPoll) HQL_TRY(tell_of_topics());
    if (line_ == nullptr || line_data_dir_ != target.attached) {
      HQL_ASSIGN(line, line_to(target, timeout_ms));
      line_ = std::move(line);
      line_data_dir_ = target.attached;
      kept_.clear();
    }
    auto reply = server::ask(*line_, again, timeout_ms, stop_if_interrupted);
    if (reply && target.remote != nullptr)
      if (const base::Status followed = target.remote->follow(*line_, request, *reply); !followed)
        reply = followed.error();
    if (reply) return reply;
    const base::Micros left = deadline - base::posix_env().now();
    const bool goes_on = !line_->connected() && left > 0 && !vfs::was_interrupted(db_);
    if (!goes_on) {
      if (kept_.empty()) line_ = nullptr;
      return reply;
    }
    timeout_ms = static_cast<std::uint32_t>(left / base::kMillisecond);
    again.wait_ms = std::min(again.wait_ms, timeout_ms);
  }
}

void Caller::let_go(const std::string& what) {
  kept_.erase(what);
  if (kept_.empty()) line_ = nullptr;
}

}  // namespace ext
