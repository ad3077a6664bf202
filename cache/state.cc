// Applies one command after the other (cache/state.h).
#include "cache/state.h"

#include <algorithm>

namespace cache {

void State::begin_term() {
  if (!next_due()) return;
  ++changes_;
  locks_.extend(time_, kGrace);
}

void State::advance(Index index, Micros time) {
  index_ = index;
  time_ = std::max(time_.load(), time);
  if (const auto due = next_due(); !due || *due > time_) return;
  ++changes_;
  caches_.advance(time_);
  locks_.advance(time_);
}

Applied State::apply(const Command& command) {
  const Position at{index_, time_, ++numbers_};
  ++changes_;
  const auto run = [&](const auto& one) -> base::Result<Value> {
    using T = std::remove_cvref_t<decltype(one)>;
    if constexpr (std::is_same_v<T, CounterAdd> || std::is_same_v<T, CounterSet> || std::is_same_v<T, CounterRemove>) {
      return counters_.apply(at, one);
    } else if constexpr (std::is_same_v<T, Notify>) {
      return topics_.apply(at, one);
    } else if constexpr (std::is_same_v<T, Limits>) {
      caches_.set_limits(one);
      return Value{};
    } else if constexpr (std::is_same_v<T, Lock> || std::is_same_v<T, Unlock> || std::is_same_v<T, RenewLock> ||
                         std::is_same_v<T, LeaveQueue> || std::is_same_v<T, CloseConnection> ||
                         std::is_same_v<T, KeepSession> || std::is_same_v<T, EndSession>) {
      return locks_.apply(at, one);
    } else {
      return caches_.apply(at, one);
    }
  };
  return {at.number, std::visit(run, command)};
}

Failed State::apply(const Joined& joined) {
  Failed failed;
  for (const Command& command : joined.commands) {
    const Applied applied = apply(command);
    if (applied.answer) continue;
    if (failed.count++ == 0) failed.first = applied.answer.error();
    if (const auto* put = std::get_if<Put>(&command)) static_cast<void>(apply(Remove{put->cache, put->key}));
  }
  return failed;
}

bool State::holds(const std::string& key, std::uint64_t token) const { return locks_.holds(key, token); }

std::optional<Micros> State::next_due(const Renewed& renewed) const {
  const auto entry = caches_.next_due();
  const auto lock = locks_.next_due(renewed);
  if (entry && lock) return std::min(*entry, *lock);
  return entry ? entry : lock;
}

std::optional<Micros> State::next_ttl_end() const {
  const auto entry = caches_.has_ttl() ? caches_.next_due() : std::nullopt;
  const auto lock = locks_.next_ttl_end();
  if (entry && lock) return std::min(*entry, *lock);
  return entry ? entry : lock;
}

void State::save(base::Writer& out) const {
  out.u64(numbers_);
  out.u64(index_.value);
  out.u64(static_cast<std::uint64_t>(time_.load()));
  caches_.save(out);
  locks_.save(out);
  topics_.save(out);
}

void State::load(base::Reader& in) {
  numbers_ = in.u64();
  index_ = Index{in.u64()};
  time_ = static_cast<Micros>(in.u64());
  caches_.load(in);
  locks_.load(in);
  topics_.load(in);
}

void State::load_entry(SharedEntry entry) {
  entry->cache.empty() ? counters_.load_entry(std::move(entry)) : caches_.load_entry(std::move(entry));
}

}  // namespace cache
