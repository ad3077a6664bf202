// The rules of the locks (cache/locks.h).
#include "cache/locks.h"

#include <algorithm>

#include "base/planted_bug.h"

namespace cache {
namespace {

Value token_value(std::uint64_t token) { return static_cast<std::int64_t>(token); }

}  // namespace

// --- reading -------------------------------------------------------------------------------------------------------------

LockInfo Locks::info_of(const std::string& key, const Held& held) {
  LockInfo info{key, held.token, held.owner, held.expires, held.ticket, {}};
  for (const Waiter& waiter : held.queue) info.queue.push_back(waiter.ticket);
  return info;
}

std::optional<LockInfo> Locks::holder(const std::string& key) const {
  base::MutexLock lock(mutex_);
  const auto it = locks_.find(key);
  if (it == locks_.end()) return std::nullopt;
  return info_of(key, it->second);
}

bool Locks::holds(const std::string& key, std::uint64_t token) const {
  base::MutexLock lock(mutex_);
  const auto it = locks_.find(key);
  return it != locks_.end() && it->second.token == token;
}

std::vector<LockInfo> Locks::list() const {
  std::vector<LockInfo> out;
  base::MutexLock lock(mutex_);
  for (const auto& [key, held] : locks_) out.push_back(info_of(key, held));
  return out;
}

bool Locks::uses(const Session& session) const {
  base::MutexLock lock(mutex_);
  return std::any_of(locks_.begin(), locks_.end(), [&](const auto& each) {
    const Held& held = each.second;
    return held.owner.session == session ||
           std::any_of(held.queue.begin(), held.queue.end(),
                       [&](const Waiter& waiter) { return waiter.owner.session == session; });
  });
}

// --- commands ------------------------------------------------------------------------------------------------------------

base::Result<Value> Locks::apply(const Position& at, const Lock& command) {
  keep(command.owner.session, at.time, command.session_timeout);
  base::MutexLock lock(mutex_);
  const auto it = locks_.find(command.key);
  if (it == locks_.end()) {
    if (locks_.size() >= kLocksMax)
      return base::make_error(base::Code::kFull,
                              std::to_string(kLocksMax) + " locks are held, which is the limit; nothing was locked");
    hold(locks_.emplace(command.key, Held{}).first, at.number, {0, command.owner, command.ttl}, at.time);
    return token_value(at.number);
  }
  Held& held = it->second;
  if (held.owner == command.owner)
    return base::make_error(base::Code::kMisuse, "this connection holds lock \"" + command.key +
                                                     "\" already, with token " + std::to_string(held.token) +
                                                     "; hql_lock_renew() makes it last longer");
  if (!command.queue) return Value{};
  if (held.queue.size() >= kQueueMax)
    return base::make_error(base::Code::kFull,
                            std::to_string(kQueueMax) + " wait for lock \"" + command.key + "\", which is the limit");
  held.queue.push_back({at.number, command.owner, command.ttl});
  return Value{};
}

base::Result<Value> Locks::apply(const Position& at, const Unlock& unlock) {
  base::MutexLock lock(mutex_);
  const auto it = held_with(unlock.key, unlock.token);
  if (it == locks_.end()) return Value{std::int64_t{0}};
  release(it, at.time);
  return Value{std::int64_t{1}};
}

base::Result<Value> Locks::apply(const Position& at, const RenewLock& renew) {
  base::MutexLock lock(mutex_);
  const auto it = held_with(renew.key, renew.token);
  if (it == locks_.end())
    return base::make_error(base::Code::kLockLost, "lock \"" + renew.key + "\" is not held with token " +
                                                       std::to_string(renew.token) +
                                                       " any more; what it guarded may belong to somebody else");
  const Waiter who{it->second.ticket, it->second.owner, renew.ttl != 0 ? renew.ttl : it->second.ttl};
  hold(it, renew.token, who, at.time);
  return Value{std::int64_t{1}};
}

base::Result<Value> Locks::apply(const Position&, const LeaveQueue& leave) {
  base::MutexLock lock(mutex_);
  const auto it = locks_.find(leave.key);
  if (it == locks_.end()) return Value{};
  if (it->second.ticket == leave.ticket) return token_value(it->second.token);
  std::erase_if(it->second.queue, [&](const Waiter& waiter) { return waiter.ticket == leave.ticket; });
  return Value{};
}

base::Result<Value> Locks::apply(const Position& at, const CloseConnection& close) {
  release_all(at.time, [&](const Owner& owner) { return owner == close.owner; });
  return Value{};
}

base::Result<Value> Locks::apply(const Position& at, const KeepSession& command) {
  if (sessions_.count(command.session) == 0) return Value{std::int64_t{0}};  // it has ended, with its locks
  keep(command.session, at.time, command.timeout);
  return Value{std::int64_t{1}};
}

base::Result<Value> Locks::apply(const Position& at, const EndSession& end) {
  sessions_.erase(end.session);
  release_all(at.time, [&](const Owner& owner) { return owner.session == end.session; });
  return Value{};
}

// --- time ----------------------------------------------------------------------------------------------------------------

void Locks::advance(Micros time) {
  while (!due_.empty() && due_.begin()->first <= time) {
    base::MutexLock lock(mutex_);
    const auto it = locks_.find(due_.begin()->second);
    CHECK(it != locks_.end());
    release(it, time);
  }
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    if (it->second.expires > time) {
      ++it;
      continue;
    }
    const Session ended = it->first;
    it = sessions_.erase(it);
    release_all(time, [&](const Owner& owner) { return owner.session == ended; });
  }
}

std::optional<Micros> Locks::next_due(const Renewed& renewed) const {
  std::optional<Micros> next;
  if (!due_.empty()) next = due_.begin()->first;
  for (const auto& [session, life] : sessions_) {
    const auto later = renewed.find(session);
    const Micros expires = later != renewed.end() ? std::max(later->second, life.expires) : life.expires;
    next = std::min(next.value_or(expires), expires);
  }
  return next;
}

void Locks::extend(Micros time, Micros grace) {
  for (auto& [session, life] : sessions_) life.expires = std::max(life.expires, time + std::max(grace, life.timeout));
  base::MutexLock lock(mutex_);
  due_.clear();
  for (auto& [key, held] : locks_) {
    if (held.expires == 0) continue;
    held.expires = std::max(held.expires, time + grace);
    due_.emplace(held.expires, key);
  }
}

// --- the mechanism -------------------------------------------------------------------------------------------------------

void Locks::keep(const Session& session, Micros time, Micros timeout) {
  Life& life = sessions_[session];
  life.timeout = timeout;
  life.expires = time + timeout;
}

Locks::Map::iterator Locks::held_with(const std::string& key, std::uint64_t token) {
  const auto it = locks_.find(key);
  return it != locks_.end() && it->second.token == token ? it : locks_.end();
}

void Locks::hold(Map::iterator it, std::uint64_t token, const Waiter& who, Micros time) {
  Held& held = it->second;
  if (held.expires != 0) due_.erase({held.expires, it->first});
  held.token = token;
  held.ticket = who.ticket;
  held.owner = who.owner;
  held.ttl = who.ttl;
  held.expires = who.ttl == 0 ? 0 : time + who.ttl;
  if (held.expires != 0) due_.emplace(held.expires, it->first);
}

// Gives the lock to the next in its queue. If nobody waits, the lock is free.
void Locks::release(Map::iterator it, Micros time) {
  Held& held = it->second;
  if (held.queue.empty()) {
    if (held.expires != 0) due_.erase({held.expires, it->first});
    locks_.erase(it);
    return;
  }
  if (PLANTED_BUG("second_in_line") && held.queue.size() > 1) std::swap(held.queue[0], held.queue[1]);
  const Waiter next = held.queue.front();
  held.queue.pop_front();
  hold(it, PLANTED_BUG("token_given_twice") ? held.token : ++numbers_, next, time);
  granted_.push_back({next.owner, it->first, next.ticket, held.token});
}

// First remove the leaving owners from all queues. Otherwise a lock could pass to one of them.
template <class Belongs>
void Locks::release_all(Micros time, Belongs belongs) {
  base::MutexLock lock(mutex_);
  for (auto& [key, held] : locks_)
    std::erase_if(held.queue, [&](const Waiter& waiter) { return belongs(waiter.owner); });
  for (auto it = locks_.begin(); it != locks_.end();) {
    const auto next = std::next(it);
    if (belongs(it->second.owner)) release(it, time);
    it = next;
  }
}

// --- the file of the state -----------------------------------------------------------------------------------------------

void Locks::save(base::Writer& out) const {
  const auto put_owner = [&out](const Owner& owner) {
    out.u64(owner.session.incarnation.value);
    out.u64(owner.session.boot);
    out.u64(owner.connection);
  };
  out.varint(sessions_.size());
  for (const auto& [session, life] : sessions_) {
    put_owner({session, 0});
    out.u64(static_cast<std::uint64_t>(life.timeout));
    out.u64(static_cast<std::uint64_t>(life.expires));
  }
  base::MutexLock lock(mutex_);
  out.varint(locks_.size());
  for (const auto& [key, held] : locks_) {
    out.text(key);
    out.u64(held.token);
    out.u64(held.ticket);
    put_owner(held.owner);
    out.u64(static_cast<std::uint64_t>(held.ttl));
    out.u64(static_cast<std::uint64_t>(held.expires));
    out.varint(held.queue.size());
    for (const Waiter& waiter : held.queue) {
      out.u64(waiter.ticket);
      put_owner(waiter.owner);
      out.u64(static_cast<std::uint64_t>(waiter.ttl));
    }
  }
}

void Locks::load(base::Reader& in) {
  const auto get_owner = [&in] {
    Owner owner;
    owner.session.incarnation = base::Incarnation{in.u64()};
    owner.session.boot = in.u64();
    owner.connection = in.u64();
    return owner;
  };
  const auto get_time = [&in] { return static_cast<Micros>(in.u64()); };
  const std::uint64_t sessions = in.varint();
  for (std::uint64_t i = 0; i < sessions && in.ok(); ++i) {
    Life& life = sessions_[get_owner().session];
    life.timeout = get_time();
    life.expires = get_time();
  }
  base::MutexLock lock(mutex_);
  const std::uint64_t locks = in.varint();
  for (std::uint64_t i = 0; i < locks && in.ok(); ++i) {
    const std::string key = in.text();
    Held held;
    held.token = in.u64();
    held.ticket = in.u64();
    held.owner = get_owner();
    held.ttl = get_time();
    held.expires = get_time();
    const std::uint64_t waiting = in.varint();
    for (std::uint64_t w = 0; w < waiting && in.ok(); ++w) {
      Waiter waiter;
      waiter.ticket = in.u64();
      waiter.owner = get_owner();
      waiter.ttl = get_time();
      held.queue.push_back(waiter);
    }
    if (held.expires != 0) due_.emplace(held.expires, key);
    locks_.emplace(key, std::move(held));
  }
}

}  // namespace cache
