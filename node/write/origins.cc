// Outcomes of this node's own transactions (R7).
#include "node/write/origins.h"

#include <utility>
#include <vector>

#include "base/planted_bug.h"

namespace node {

using base::Code;
using vfs::Outcome;
using vfs::OutcomeKind;

void Origins::proposed(Key key, base::Term term, base::DatabaseId db, base::Micros deadline, Done done) {
  waiting_[key] = {term, db, deadline, std::move(done)};
  by_database_.insert(db);
  deadlines_.insert({deadline, key});
}

void Origins::finish(Iterator it, Outcome outcome) {
  Done done = std::move(it->second.done);
  by_database_.erase(by_database_.find(it->second.db));
  deadlines_.erase({it->second.deadline, it->first});
  waiting_.erase(it);
  done(std::move(outcome));
}

void Origins::reached_term(base::Term term) {
  std::vector<Key> absent;
  for (const auto& [key, waiting] : waiting_)
    if (waiting.term < term) absent.push_back(key);
  for (const Key& key : absent) {
    const auto it = waiting_.find(key);
    if (it == waiting_.end()) continue;
    finish(it, {OutcomeKind::kAbsent,
                {},
                base::make_error(Code::kLeaseLost,
                                 "the leader changed before the transaction was replicated; it was not applied")});
  }
}

void Origins::decided(const Decision& decision) {
  if (!decision.decides_transaction && !decision.part) return;
  if (decision.origin.incarnation != incarnation_ || decision.origin.boot != boot_) return;
  const auto it = waiting_.find({decision.origin.sequence, decision.part.value_or(kWhole)});
  if (it == waiting_.end()) return;
  if (decision.effect != Effect::kVoid) {
    Outcome outcome{OutcomeKind::kCommitted, decision.id, {}};
    if (decision.failed.count > 0) outcome.error = base::make_error(Code::kCommitted, describe_failed(decision));
    finish(it, std::move(outcome));
  } else if (decision.refusal) {
    finish(it, {OutcomeKind::kNotApplied, {}, *decision.refusal});
  } else {
    finish(it, {OutcomeKind::kNotApplied,
                {},
                base::make_error(Code::kLeaseLost, "another transaction came first (" + decision.reason +
                                                       "); it was not applied, run the transaction again")});
  }
}

void Origins::refused(Key key, Outcome outcome) {
  if (const auto it = waiting_.find(key); it != waiting_.end()) finish(it, std::move(outcome));
}

void Origins::give_up(Iterator it, Code of_part, const std::string& why) {
  if (it->first.part != kWhole)
    return finish(it, {OutcomeKind::kNotApplied, {}, base::make_error(of_part, why + "; it was not applied")});
  if (PLANTED_BUG("late_is_absent")) return finish(it, {OutcomeKind::kAbsent, {}, base::make_error(of_part, why)});
  const std::string unknown = why + "; whether the transaction was applied is not known";
  finish(it, {OutcomeKind::kUnknown, {}, base::make_error(Code::kUnknownOutcome, unknown)});
}

void Origins::expire(base::Micros now) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now)
    give_up(waiting_.find(deadlines_.begin()->second), Code::kNoQuorum, "no quorum confirmed the transaction in time");
}

void Origins::refuse_parts(const base::Error& why) {
  std::vector<Key> parts;
  for (const auto& [key, waiting] : waiting_)
    if (key.part != kWhole) parts.push_back(key);
  for (const Key& key : parts)
    if (const auto it = waiting_.find(key); it != waiting_.end()) finish(it, {OutcomeKind::kNotApplied, {}, why});
}

void Origins::abandon(const base::Error& why) {
  while (!waiting_.empty()) give_up(waiting_.begin(), why.code, why.message);
}

}  // namespace node
