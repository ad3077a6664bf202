// See caller.h.
#include "ext/functions/caller.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/os/posix_env.h"
#include "exec/joining.h"
#include "ext/runtime.h"
#include "server/owned_node.h"
#include "vfs/process/fork.h"
#include "vfs/shim/interrupt.h"

namespace ext {
namespace {

using base::Index;
using base::Result;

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

const std::shared_ptr<const Target>& Caller::target() {
  const std::uint64_t known = targets_known();
  if (known == resolved_at_) return target_;
  target_ = std::make_shared<const Target>(target_of(db_));
  state_ = nullptr;
  resolved_at_ = target_->client ? known : 0;
  return target_;
}

Result<cache::State*> Caller::state() {
  if (!target()->client) return target_->client.error();
  if (!target_->owned_id || (state_ != nullptr && !state_->retired())) return state_.get();
  const auto owned = target_->owned.lock();
  if (owned == nullptr || !owned->use([this](node::Node& node) { state_ = node.shared(); }))
    return base::make_error(base::Code::kStopped, "the node was stopped; call hql_start() again");
  return state_.get();
}

Result<cache::State*> Caller::fresh_state() {
  const vfs::ReadLevel level = read_level();
  if (level.is_local()) return state();
  const auto owned = target()->owned.lock();
  bool is_fresh = false;
  if (owned != nullptr) owned->use([&](node::Node& running) { is_fresh = running.fresh_for(level) > 0; });
  return is_fresh ? state() : static_cast<cache::State*>(nullptr);  // a snapshot may have replaced the state meanwhile
}

client::Reply Caller::read_shared(const rpc::Call& read, std::optional<vfs::ReadLevel> level) {
  const auto node = target();
  if (!level) level = read_level();
  if (level->is_local()) return node->ask(read);
  rpc::Call fresh_read = rpc::freshen_call(rpc::kNoDatabase, *level, node->timeout_ms);
  if (rpc::operation(read.op).effect == rpc::Effect::kReadsCaches) fresh_read.request = rpc::encode(read);
  auto reply = node->ask(fresh_read);
  if (!reply || !fresh_read.request.empty()) return reply;
  HQL_ASSIGN(fresh, rpc::decode_fresh(*reply));
  HQL_TRY(node->ask({rpc::Op::kWaitIndex, "", fresh.decided.value, node->timeout_ms}));
  return node->ask(read);
}

// How new the data is that the connection reads next, at least: its snapshot when it has one, else what the node has applied.
void Caller::missed(const std::string& cache, const std::string& key, Index seen) {
  if (const auto node = target()->owned.lock(); node == nullptr) {
    note_owners_applied(seen);
  } else if (!seen) {
    node->use([&seen](node::Node& running) { seen = running.readable(); });
  }
  const Index snapshot = vfs::snapshot_of(db_);
  if (seen == node::kAgeUnknown ||
      (!snapshot && target_->is_plain_file && sqlite3_txn_state(db_, "main") > SQLITE_TXN_NONE)) {
    seen = node::kAgeUnknown;  // nobody knows how old a stopped database is, or the snapshot of a plain file
  } else if (snapshot) {
    seen = snapshot;
  } else {
    seen = std::max(seen, vfs::connection_info(db_).last_commit.index);
  }
  misses_.add(cache, key, seen, base::posix_env().now());
}

bool Caller::wrote_since(Index seen) const { return vfs::connection_info(db_).last_commit.index > seen; }

Result<base::Value> Caller::apply(const cache::Command& command) {
  HQL_TRY(cache::check(command));
  const auto node = target();
  HQL_ASSIGN(reply,
             node->ask({.op = rpc::Op::kApply, .timeout_ms = node->timeout_ms, .request = cache::encode(command)}));
  return rpc::decode_value(reply);
}

Result<base::Value> Caller::apply_or_join(const cache::Command& command) {
  if (!exec::joins(db_)) return apply(command);
  HQL_TRY(cache::check(command));
  HQL_TRY(exec::join(db_, command));
  return base::Value();
}

client::Session& Caller::session() {
  if (std::exchange(forks_, vfs::fork_count()) != vfs::fork_count()) sessions_.clear();
  if (!target()->client) return sessions_[{}];
  const std::pair node((*target_->client)->traits().transport, (*target_->client)->traits().name);
  std::erase_if(sessions_, [&node](const auto& each) {
    return each.first.first != client::Transport::kInProcess && each.first != node;
  });
  return sessions_[node];
}

client::Reply Caller::call_as_owner(const rpc::Call& request, std::uint32_t timeout_ms) {
  HQL_ASSIGN(node, target()->client);
  auto reply = client::Exchange(*node, session(), request, timeout_ms).wait([&] { return vfs::was_interrupted(db_); });
  if (!reply) let_go({});
  return reply;
}

void Caller::keep(const std::string& what) {
  if (!target()->owned_id) session().held().insert(what);
}

void Caller::let_go(const std::string& what) {
  client::Session& own = session();
  own.held().erase(what);
  if (own.held().empty() && !target_->owned_id) own.disconnect();
}

}  // namespace ext
