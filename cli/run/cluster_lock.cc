// See cluster_lock.h.
//
// A launcher of an earlier release holds the same lock by its connection, so the lock can end before its process. A counter of the lock's name
// then has its lease time in ms, which the next holder must wait. This class waits for that counter, and sets it if its node is that old.
#include "cli/run/cluster_lock.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "cli/node_files.h"
#include "client/exchange.h"
#include "client/older_node.h"
#include "client/rpc/queries.h"
#include "node/cluster/hello.h"

namespace cli {
namespace {

constexpr int kRenewalsInLease = 10;
constexpr base::Micros kAskAgain = 50 * base::kMillisecond;
constexpr base::Micros kEndlessLease = base::Micros{100} * 365 * 86'400 * base::kSecond;
constexpr char kNodeIsSilent[] = "its node did not answer; the node may be paused or overloaded";

std::int64_t number_in(const base::Value& value) {
  const auto* const number = std::get_if<std::int64_t>(&value);
  return number != nullptr ? *number : 0;
}

// 0: nobody has the lock.
std::uint64_t token_in(base::ByteView locks, const std::string& key) {
  for (const auto& lock : base::read_json_or_discard(base::text_of(locks)))
    if (lock.is_object() && lock.value("key", "") == key) return lock.value("token", std::uint64_t{0});
  return 0;
}

}  // namespace

ClusterLock::ClusterLock(std::string data_dir, std::string key, std::string fence_key, base::Micros lease)
    : data_dir_(std::move(data_dir)),
      key_(std::move(key)),
      fence_key_(std::move(fence_key)),
      lease_(lease),
      timer_({.term = lease / 5, .kill = lease / 20}),
      mark_(data_dir_, server::kSessions),
      lane_(base::ThreadLane::start("hql-lock")) {
  lane_->post([this] { acquire(); });
}

ClusterLock::~ClusterLock() {
  ending_ = true;
  base::Future<bool> released;
  lane_->post([this, &released] {
    release();
    released.set(true);
  });
  while (!released.poll_until(base::now() + base::kSecond)) continue;
  lane_.reset();
}

base::Result<base::Bytes> ClusterLock::ask(rpc::Call call) {
  if (call.timeout_ms == 0) call.timeout_ms = static_cast<std::uint32_t>(lease_ / 2 / base::kMillisecond);
  return client::Exchange(node_, line_, call, call.timeout_ms).wait();
}

base::Result<base::Value> ClusterLock::apply(const cache::Command& command) {
  // With slow disks the lock may take a whole lease. A renewal must fail early enough to tell why.
  const base::Micros timeout = std::holds_alternative<cache::Lock>(command) ? lease_ : 0;
  HQL_ASSIGN(reply, ask({.op = rpc::Op::kApply,
                         .timeout_ms = static_cast<std::uint32_t>(timeout / base::kMillisecond),
                         .request = cache::encode(command)}));
  return rpc::decode_value(reply);
}

// Each attempt has a session of its own. One whose answer was lost ends by itself.
base::Result<base::Value> ClusterLock::try_lock() {
  HQL_ASSIGN(identity, read_identity(base::posix_env(), data_dir_ + "/id"));
  session_ = {identity.incarnation, base::posix_env().random() | cache::Session::kOfProcess};
  auto token = apply(cache::Lock{.key = key_, .owner = {session_}, .session_timeout = lease_});
  has_session_ = token || !client::is_older_node(token.error());
  if (has_session_) return token;
  HQL_ASSIGN(reply, ask({.op = rpc::Op::kLock, .text = key_}));
  return rpc::decode_value(reply);
}

base::Result<bool> ClusterLock::is_held_with(std::uint64_t token) {
  HQL_ASSIGN(reply, ask({.op = rpc::Op::kLockCheck, .text = key_, .number = token}));
  HQL_ASSIGN(held, rpc::decode_number(reply));
  return held != 0;
}

bool ClusterLock::take_fence_lock() {
  if (fence_key_ == key_) return true;
  const auto token = apply(cache::Lock{.key = fence_key_, .owner = {session_}, .session_timeout = lease_});
  if (!token || base::is_null(*token)) return false;
  // The command begins the session again if that has ended meanwhile, without the first lock.
  const auto has_first = is_held_with(token_);
  token_ = static_cast<std::uint64_t>(number_in(*token));
  return has_first && *has_first;
}

void ClusterLock::acquire() {
  if (ending_) return;
  const auto token = try_lock();
  if (!token) line_.disconnect();  // frees a lock of the connection
  if (!token || base::is_null(*token)) {
    const auto locks = token ? ask({.op = rpc::Op::kLocks}) : token.error();
    return await_release(locks ? token_in(*locks, key_) : 0);
  }
  token_ = static_cast<std::uint64_t>(number_in(*token));
  const auto counter = ask({.op = rpc::Op::kCounterGet, .text = key_});
  const auto former = counter ? rpc::decode_value(*counter) : counter.error();
  if (former && !base::is_null(*former)) usable_at_ = lease_clock() + number_in(*former) * base::kMillisecond;
  lost_ = !former || !take_fence_lock();
  if (!lost_) confirm();
}

// This writes nothing to the log.
void ClusterLock::await_release(std::uint64_t token) {
  lane_->post_at(base::now() + kAskAgain, [this, token] {
    if (ending_) return;
    const auto held = is_held_with(token);
    held && !*held ? acquire() : await_release(token);
  });
}

// The lock lasts as long as its session. Returns what cache::KeepSession does.
base::Result<std::int64_t> ClusterLock::renew() {
  if (!has_session_) {
    HQL_ASSIGN(held, is_held_with(token_));
    return std::int64_t{held ? 1 : 0};
  }
  HQL_ASSIGN(answer, apply(cache::KeepSession{session_, lease_}));
  return number_in(answer);
}

void ClusterLock::set_end(base::Micros end) {
  timer_.set(end);
  valid_until_ = end;
}

// The mark must be older than the renewal, and must outlast the time without a timer.
void ClusterLock::extend(base::Micros asked, std::int64_t answer) {
  const bool is_only_voter = answer == cache::KeepSession::kOnlyVoter;
  set_end(asked + (is_only_voter && mark_.is_set() ? kEndlessLease : lease_));
  if (!is_only_voter) mark_.clear();
}

void ClusterLock::note_trouble(std::string trouble) {
  const base::MutexLock lock(mutex_);
  is_overdue_ = is_overdue_ || (valid_until_ != 0 && time_left() <= timer_.margins().term);
  if (!is_overdue_ && (trouble_.empty() || trouble != kNodeIsSilent)) trouble_ = std::move(trouble);
}

std::string ClusterLock::why_ended() const {
  const base::MutexLock lock(mutex_);
  if (!is_overdue_ && lost_) return "the cluster has released its lock";
  if (!is_overdue_ && time_left() > timer_.margins().term) return "its watchdog was killed";
  return "its lock was not renewed in time: " +
         (trouble_.empty() ? "the launcher or its machine was paused" : trouble_) + ". The lease is " +
         std::to_string(lease_ / base::kMillisecond) + " ms; --lease-ms raises it";
}

void ClusterLock::confirm() {
  if (ending_) return;
  const base::Micros asked = lease_clock();
  const bool is_usable = asked >= usable_at_;
  base::Result<base::Value> announced = base::Value();
  if (is_usable && valid_until_ == 0 && (usable_at_ != 0 || !has_session_))
    announced =
        has_session_ ? apply(cache::CounterRemove{key_}) : apply(cache::CounterSet{key_, lease_ / base::kMillisecond});
  note_trouble(kNodeIsSilent);
  auto held = announced ? renew() : announced.error();
  // Without the mark, as on a full disk, the lease keeps its timer.
  if (held && *held == cache::KeepSession::kOnlyVoter && !mark_.is_set() && mark_.set_session(session_.boot))
    held = renew();
  note_trouble(held ? "" : held.error().message);
  lost_ = held && *held == 0;
  if (lost_) return set_end(std::min(valid_until_.load(), lease_clock() + timer_.margins().term));
  if (held && is_usable) extend(asked, *held);
  lane_->post_at(base::now() + (held ? asked + lease_ / kRenewalsInLease - lease_clock() : kAskAgain),
                 [this] { confirm(); });
}

// The counter may be deleted only while no successor can have set it: that is within the lease.
void ClusterLock::release() {
  if (token_ == 0) return;
  if (has_session_) {
    static_cast<void>(apply(cache::EndSession{session_}));
  } else if (!lost_ && time_left() > lease_ / 2) {
    static_cast<void>(apply(cache::CounterRemove{key_}));
  }
}

base::Result<std::set<std::string>> members_without_holds(const std::string& data_dir) {
  constexpr std::uint32_t kStatusMs = 5000;
  HQL_ASSIGN(status, rpc::brief_status(client::socket_asker(data_dir, kStatusMs)));
  std::set<std::string> older;
  for (const base::Json& member : status["members"]) {
    // Without the field, this machine's own node is the older one.
    const base::Json id = member.value("id", base::Json());
    const base::Json level = member.value("level", id == status["node_id"] ? base::Json(0) : base::Json());
    if (level.is_number() && level < static_cast<int>(node::Level::kHolds)) older.insert("node " + base::dump_json(id));
  }
  return older;
}

}  // namespace cli
