// Waiting for what is applied.
#include "node/apply/reads.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace node {
namespace {

using base::Code;
using base::Error;
using base::Index;
using base::Micros;
using base::Result;
using base::Status;

constexpr Micros kAnswerMax = base::kSecond;  // a question that was lost is not waited for longer

// Whether the answer shows what others have written. Applications synchronize by such commands, as by a lock.
bool acquires(const cache::Command& command) {
  return std::holds_alternative<cache::Take>(command) || std::holds_alternative<cache::Replace>(command) ||
         std::holds_alternative<cache::CompareAndSet>(command) || std::holds_alternative<cache::CounterAdd>(command);
}

// The caller has seen everything before its lock already. A renewal that waits could lose the lock.
bool of_lock_holder(const cache::Command& command) {
  return std::holds_alternative<cache::Unlock>(command) || std::holds_alternative<cache::RenewLock>(command) ||
         std::holds_alternative<cache::KeepSession>(command);
}

}  // namespace

void Reads::wait(Wait wait) {
  if (reached(wait)) return wait.done(base::ok());
  if (site_.life.end()) return wait.done(*site_.life.end());
  waits_.push_back(std::move(wait));
}

bool Reads::reached(const Wait& wait) const {
  if (wait.until) return wait.until();
  const ApplyQueue& applying = databases_.applying();
  return wait.database.empty() ? applying.applied() >= wait.index : !applying.owes(wait.database, wait.index);
}

void Reads::confirmed_index(Micros deadline, IndexDone done) {
  if (site_.life.end() || site_.life.stopping() || site_.now() >= deadline) return done(hub_.unavailable());
  index([this, deadline, done = std::move(done)](Result<Index> index) mutable {
    if (index) return done(*index);
    if (site_.life.end() || site_.life.stopping()) return done(hub_.unavailable());
    site_.post_after(
        site_.config.heartbeat_ms * base::kMillisecond,
        [this, deadline, done = std::move(done)]() mutable { confirmed_index(deadline, std::move(done)); });
  });
}

void Reads::barrier(Micros deadline, IndexDone done) {
  confirmed_index(deadline, [this, deadline, done = std::move(done)](Result<Index> index) mutable {
    if (!index) return done(index.error());
    const auto answer = [done = std::move(done), at = *index](const Status& status) {
      if (status) {
        done(at);
      } else {
        done(status.error());
      }
    };
    wait({*index, deadline, answer});
  });
}

void Reads::wait_readable(const std::string& database, Index index, Micros deadline, Done done) {
  const auto readable = [this, database, index] {
    return databases_.applying().has_applied(database, index) && databases_.stopped_before(database, index) == nullptr;
  };
  wait({index, deadline, std::move(done), database, readable});
}

void Reads::index(IndexDone done) {
  if (!driver_.has_core() || site_.life.over()) {
    site_.post([done = std::move(done), why = hub_.unavailable()] { done(why); });
    return;
  }
  const std::uint64_t context = ++last_context_;
  asked_[context] = {site_.now(), std::move(done)};
  driver_.core().read_index(context);
  driver_.pump();
}

void Reads::index_for(base::Member asker, IndexDone done) {
  const std::uint64_t context = ++last_context_;
  asked_[context] = {site_.now(), std::move(done)};
  driver_.core().read_index_for(asker, context);
  driver_.pump();
}

void Reads::on_result(const raft::ReadResult& result) {
  const auto it = asked_.find(result.context);
  if (it == asked_.end()) return;
  const IndexDone done = std::move(it->second.done);
  asked_.erase(it);
  if (result.ok) {
    done(result.index);
  } else {
    done(base::make_error(Code::kNoQuorum, "no leader confirmed the read"));
  }
}

void Reads::tick() {
  std::vector<std::uint64_t> late;
  for (const auto& [context, asked] : asked_)
    if (site_.now() - asked.at >= kAnswerMax) late.push_back(context);
  for (const std::uint64_t context : late) on_result({context, false, {}});
}

void Reads::settle() {
  for (auto it = waits_.begin(); it != waits_.end();) {
    if (!reached(*it)) {
      ++it;
      continue;
    }
    site_.post([done = std::move(it->done)] { done(base::ok()); });
    it = waits_.erase(it);
  }
}

void Reads::expire() {
  const Micros now = site_.now();
  for (auto it = waits_.begin(); it != waits_.end();) {
    if (it->deadline > now) {
      ++it;
      continue;
    }
    const Done done = std::move(it->done);
    site_.post([done, why = late(*it)] { done(why); });  // it may begin another wait
    it = waits_.erase(it);
  }
}

Error Reads::late(const Wait& wait) const {
  const ApplyQueue& applying = databases_.applying();
  std::string text = "index " + std::to_string(wait.index.value) + " is not applied here yet (" +
                     std::to_string(applying.applied().value) + " is)";
  if (!wait.until) return base::make_error(Code::kTimeout, text);
  if (const Ledger::Database* const stopped = databases_.stopped_before(wait.database, wait.index))
    return base::make_error(Code::kTimeout, "database " + stopped->name + " has not applied index " +
                                                std::to_string(wait.index.value) +
                                                " on this node; it awaits repair: hql_databases says why");
  for (const auto& [id, database] : databases_.ledger().databases()) {
    if (databases_.out_of_step() || databases_.shows(database.name, wait.index)) continue;
    text = "database " + database.name + " has not applied index " + std::to_string(wait.index.value) + " on this node";
    const SharedImage image = applying.image(id);
    if (image && image->status().state == pages::ImageState::kParked)
      return base::make_error(Code::kTimeout, text + "; an open write transaction blocks it: end that transaction");
    return base::make_error(Code::kTimeout, text + "; hql_databases says why");
  }
  return base::make_error(Code::kTimeout, text + "; this node is catching up: try again later");
}

// --- the shared state and the rows (R19) ---------------------------------------------------------------------------------------

void Reads::catch_up(Micros deadline, Done done) {
  const Index index = databases_.ledger().at().index;
  wait({index, deadline, std::move(done), {}, [this, index] { return databases_.shows({}, index); }});
}

void Reads::wait_unless_stalled(Micros deadline, Done done) {
  const Index index = databases_.ledger().at().index;
  wait({index, deadline, std::move(done), {}, [this, index] { return databases_.applied_or_stalled(index); }});
}

void Reads::follow(const cache::Command& command, Micros deadline, Done done) {
  if (of_lock_holder(command)) return done(base::ok());
  const bool needs_rows = acquires(command) || databases_.shared_for_readers()->withheld().touches(command);
  auto begin = [this, needs_rows, deadline, done = std::move(done)] {
    // The answer of a blind write is true without the rows.
    if (!needs_rows) return wait_unless_stalled(deadline, [done](const Status&) { done(base::ok()); });
    catch_up(deadline, [done](const Status& there) {
      if (there) return done(there);
      done(base::make_error(Code::kCommitted, "the command is applied, so do not repeat it; its result is withheld: " +
                                                  there.error().message));
    });
  };
  if (site_.parts.loop->is_current()) return begin();
  site_.post_and_help(std::move(begin));
}

void Reads::when_in_step(Micros deadline, Done done) {
  site_.post_and_help([this, deadline, done = std::move(done)] {
    if (!databases_.out_of_step()) return done(base::ok());
    // Another database may be installed before the answer runs. So look again.
    const auto again = [this, deadline, done](const Status& status) {
      if (!status) return done(status);
      when_in_step(deadline, done);
    };
    const Index index = std::max(databases_.in_step_at(), databases_.known_at_start());
    wait({index, deadline, again, {}, [this] { return !databases_.out_of_step(); }});
  });
}

void Reads::wait_for_rows(const std::optional<cache::Withheld::Mark>& mark, Micros deadline, Done done) {
  if (!mark) return done(base::ok());
  const auto shown = [this, index = mark->last, name = mark->one_database ? mark->first.database : ""] {
    return databases_.shows(name, index);
  };
  wait({mark->last, deadline, std::move(done), {}, shown});
}

// The entry is read first and answered later. So a key that changes all the time does not starve its reader.
void Reads::read_entry(const std::string& cache, const std::string& key, Micros deadline, EntryDone done) {
  if (const auto state = databases_.shared_for_readers(); !state->withheld().hides({cache, key})) {
    cache::SharedEntry entry = state->table().find({cache, key});
    if (!state->withheld().hides({cache, key})) return done(std::move(entry));
  }
  when_in_step(deadline, [this, cache, key, deadline, done = std::move(done)](const Status& in_step) {
    if (!in_step) return done(in_step.error());
    cache::State& state = *databases_.shared();
    const auto mark = state.withheld().of_key({cache, key});
    // A parked database may wait for the reader itself. Its rows are still the old ones, so the old entry is right.
    if (mark && mark->before && mark->one_database && databases_.parked_before(mark->first)) {
      const cache::SharedEntry& old = *mark->before;
      const bool expired = old != nullptr && old->expires != 0 && old->expires <= state.replicated_time();
      return done(expired ? nullptr : old);
    }
    wait_for_rows(mark, deadline, [done, entry = state.table().find({cache, key})](const Status& there) {
      if (!there) return done(there.error());
      done(entry);
    });
  });
}

void Reads::read_many(std::optional<std::string> cache, Micros deadline, Look look, Done done) {
  const auto state = databases_.shared_for_readers();
  cache::Withheld& withheld = state->withheld();
  const std::uint64_t version = withheld.version();
  if (!withheld.hides_any()) {
    look(*state);
    if (withheld.version() == version) return done(base::ok());
  }
  // On the loop lane no transaction is half applied.
  auto on_loop = [this, cache = std::move(cache), deadline, look = std::move(look),
                  done = std::move(done)](const Status& in_step) {
    if (!in_step) return done(in_step);
    look(*databases_.shared());
    if (cache) return wait_for_rows(databases_.shared()->withheld().of_cache(*cache), deadline, done);
    wait_unless_stalled(deadline, done);
  };
  when_in_step(deadline, std::move(on_loop));
}

void Reads::abandon_waits(const Error& why) {
  for (const Wait& wait : std::exchange(waits_, {})) wait.done(why);
}

void Reads::abandon_indexes(const Error& why) {
  for (const auto& [context, asked] : std::exchange(asked_, {})) asked.done(why);
}

}  // namespace node
