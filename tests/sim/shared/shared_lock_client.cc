// Clients that take locks (shared_client.h).
#include <algorithm>
#include <memory>
#include <utility>

#include "cache/state.h"
#include "tests/sim/shared/shared_client.h"

namespace sim {
namespace {

using base::kMillisecond;
using base::Micros;
using Kind = Holder::Kind;

}  // namespace

void LockClient::turn(node::Node& node) {
  if (now() < stands_until_) return;
  if (!held_) return random_.chance(1, 12) ? close() : lock(node);
  const auto lost = [this](bool holds) {
    if (!holds) held_.reset();
  };
  // Who has stood still does not know better than to write.
  switch (std::exchange(stood_still_, false) ? 2 : random_.below(9)) {
    case 0:
      return look(node, record_.locks[held_->key], {Kind::kHolds, held_->token},
                  [held = *held_, lost](Holder::Op& op, const cache::State& state) {
                    op.answer = state.holds(held.key, held.token);
                    lost(*op.answer);
                  });
    case 1:
      return renew(node);
    case 2:
    case 3:
    case 4:
      return transact(cache::Fence{held_->key, held_->token},
                      [lost](OpState, const base::Error& error) { lost(error.code != base::Code::kFenced); });
    case 5:
      stands_until_ = now() + some_time(3000);
      stood_still_ = true;
      return;
    case 6:
      return random_.chance(1, 3) ? close() : unlock(node);
    default:
      return unlock(node);
  }
}

void LockClient::may_end(const std::string& key, std::uint64_t who, Micros from) {
  record_.locks[key].begin(from, {Kind::kEnd, who});
}

void LockClient::lock(node::Node& node) {
  const std::string key = one_of("lock", 2);
  const Micros ttl = random_.chance(1, 2) ? 0 : 300 * kMillisecond + some_time(1500);
  const Micros wait = random_.chance(1, 3) ? 0 : 1 + some_time(4000);
  const Micros session = node.config().session_timeout_ms * kMillisecond;
  const Micros lasts = ttl == 0 ? session : std::min(ttl, session);
  History<Holder>& history = record_.locks[key];
  const std::uint64_t nobody = Holder::kNoToken + new_number();
  const std::size_t number = history.begin(now(), {Kind::kLock, nobody});
  const std::size_t end = history.begin(now() + at_least(lasts), {Kind::kEnd, nobody});
  gave_up_ = false;
  const auto answered = [=, this, &history](const base::Result<std::optional<std::uint64_t>>& token) {
    if (token && *token) {
      history.op(number).who = history.op(end).who = **token;
      history.answered(number, now());
      asked_.emplace_back(key, **token);
      held_ = Held{key, **token, ttl != 0};
      if (gave_up_) may_end(key, **token, now());
      return;
    }
    if (!token && token.error().code == base::Code::kMisuse)
      return breach("it holds " + key + ", and has never heard so: " + token.error().message);
    if (token && !gave_up_) {
      history.op(number).kind = Kind::kTaken;
      return history.answered(number, now());
    }
    // kTimeout: it may have had the lock while it waited for the databases of its node.
    const bool may_have =
        token || token.error().code == base::Code::kUnknownOutcome || token.error().code == base::Code::kTimeout;
    if (wait == 0 && !may_have) return history.refused(number);
    // It may get the lock all the same. Then its node gives it back.
    asked_.emplace_back(key, nobody);
    may_end(key, nobody, now());
  };
  node::LockWish wish{key, connection_, ttl, wait == 0 ? 0 : node.now() + wait, deadline(node)};
  node.lock(std::move(wish), call(answered));
}

void LockClient::meanwhile(node::Node& node) {
  if (held_ || gave_up_ || !random_.chance(1, 100)) return;
  gave_up_ = true;
  node.stop_waiting(connection_);
}

void LockClient::renew(node::Node& node) {
  History<Holder>& history = record_.locks[held_->key];
  const std::size_t number = history.begin(now(), {Kind::kHolds, held_->token});
  node.apply(cache::RenewLock{held_->key, held_->token, 0}, deadline(node),
             call([this, &history, number](const base::Result<cache::Applied>& applied) {
               const bool renewed = applied && applied->answer;
               if (!renewed && applied.error().code != base::Code::kLockLost) return history.refused(number);
               history.op(number).answer = renewed;
               history.answered(number, now());
               if (!renewed) held_.reset();
             }));
}

// A program that does not know whether it has unlocked asks again.
void LockClient::unlock(node::Node& node) {
  apply(node, record_.locks[held_->key], {Kind::kUnlock, held_->token}, cache::Unlock{held_->key, held_->token},
        [this](Holder::Op& op, const cache::Applied& applied) {
          op.answer = std::get<std::int64_t>(*applied.answer) == 1;
          held_.reset();
        });
}

void LockClient::close() {
  for (const auto& [key, who] : asked_) may_end(key, who, now());
  asked_.clear();
  held_.reset();
  SharedClient::close();
}

void LockClient::process_died() {
  asked_.clear();  // its session keeps what it had for a while
  held_.reset();
  stands_until_ = 0;
}

}  // namespace sim
