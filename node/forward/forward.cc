// The origin's side of a forwarded request.
#include "node/forward/forward.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted_bug.h"

namespace node {
namespace {

using base::Code;

constexpr base::Micros kRepeatAfter = 2 * base::kSecond;   // an unanswered request is sent again within its term
constexpr base::Micros kRowsWait = 2 * base::kSecond;      // the full answer of a request that the log already shows
constexpr base::Micros kMinimumTime = base::kMillisecond;  // the leader is told in these
constexpr std::uint8_t kVersion = 1;                       // of requests and answers

// Whether the result in an entry is all of the answer (formats.md, "Requests"). A leader leaves out the whole text of an answer
// that is too long, and never a part of it. The answer to the kind "execute" has no text.
bool is_whole(base::ByteView request, base::ByteView result) {
  constexpr std::uint8_t kExecute = 1;
  base::Reader asked(request);
  base::Reader answer(result);
  if (asked.u8() != kVersion || answer.u8() != kVersion) return false;
  answer.u64();  // rows changed
  answer.u64();  // last rowid
  const bool has_text = !answer.blob().empty();
  return answer.at_end() && (has_text || asked.u8() == kExecute);
}

// The mark of an answer (node/forward/executor.h), or any other number. The kinds "execute" and "returning" have a real rowid there.
std::int64_t mark_of(base::ByteView request, base::ByteView result) {
  constexpr std::uint8_t kReturning = 2;
  base::Reader asked(request);
  base::Reader answer(result);
  if (asked.u8() != kVersion || answer.u8() != kVersion || asked.u8() <= kReturning) return 0;
  answer.u64();  // rows changed
  return static_cast<std::int64_t>(answer.u64());
}

}  // namespace

std::set<base::Incarnation> requesters_of(const base::Entry& entry) {
  std::set<base::Incarnation> requesters;
  const base::ByteView payload = base::view_of(entry.payload);
  if (entry.kind != base::EntryKind::kData || payload.empty()) return requesters;
  if (payload.front() == cache::kBatchEntry) {
    if (const auto batch = cache::decode_batch(payload))
      for (const cache::Request& request : *batch) requesters.insert(request.origin.incarnation);
  } else if (const auto type = pages::entry_type(payload); type && *type == pages::EntryType::kTx) {
    if (const auto records = pages::decode_requests(payload))
      for (const pages::RequestRecord& record : *records) requesters.insert(record.origin.incarnation);
  }
  return requesters;
}

void Forwards::begin(std::uint64_t sequence, std::string database, base::Bytes body, base::Micros deadline, Done done,
                     vfs::Client client) {
  Pending pending;
  pending.client = std::move(client);
  pending.database = std::move(database);
  pending.body = std::move(body);
  pending.deadline = deadline;
  pending.done = std::move(done);
  const auto it = pending_.emplace(sequence, std::move(pending)).first;
  try_send(it);
}

void Forwards::finish(Iterator it, base::Result<ExecuteReply> result) {
  Done done = std::move(it->second.done);
  pending_.erase(it);
  done(std::move(result));
}

// Success promises that the next read on this node sees the write. A request that was rolled back promises nothing.
void Forwards::finish_unseen(Iterator it) {
  const base::Index at = it->second.result->committed.index;
  const base::Index needed = std::max(at, it->second.apply_through);
  const std::int64_t mark = mark_of(it->second.body, it->second.result->body);
  if (mark == kRolledBack || hooks_.applied(it->second.database, needed))
    return finish(it, std::move(*it->second.result));
  if (!at)
    return finish(
        it, base::make_error(Code::kTimeout, "the statement changed nothing, but this node has not applied index " +
                                                 std::to_string(needed.value) +
                                                 " yet, which the leader has read; try again later"));
  const std::string index = std::to_string(at.value);
  if (mark == kPartlyRolledBack)
    return finish(it, base::make_error(Code::kUnknownOutcome,
                                       "some statements of the request failed or were rolled back, and the others are "
                                       "committed; this node has not applied them yet: call hql_wait_index(" +
                                           index + "), then read the data"));
  finish(it,
         base::make_error(Code::kCommitted, "the statement is committed at index " + index +
                                                ", but this node has not applied it yet, so reads here do not see it; "
                                                "hql_wait_index(" +
                                                index + ") waits for it. Do not repeat it"));
}

void Forwards::try_send(Iterator it) {
  Pending& pending = it->second;
  if (pending.result || pending.error || pending.logged) return;
  const auto target = hooks_.target();
  if (!target || target->term == pending.declined_in) return;
  // Sent in an earlier term: only the log says whether it is absent (R7).
  if (pending.sent && pending.term != target->term) return;
  const base::Micros left = pending.deadline - hooks_.now();
  if (left < kMinimumTime) return;
  Forward forward;
  forward.term = target->term;
  forward.origin = {incarnation_, boot_, it->first};
  forward.lowest_pending = std::min(pending_.begin()->first, reserved_.empty() ? UINT64_MAX : reserved_.begin()->first);
  forward.timeout_ms = static_cast<std::uint32_t>(std::min<base::Micros>(left / base::kMillisecond, UINT32_MAX));
  forward.database = pending.database;
  forward.body = pending.body;
  forward.deaths = pending.deaths;
  forward.client = pending.client;
  const bool was_sent = pending.sent;
  pending.sent = true;
  pending.given_back = false;
  pending.term = target->term;
  pending.leader = target->leader;
  pending.sent_at = hooks_.now();
  const std::uint64_t sequence = it->first;
  if (!hooks_.send(target->leader, std::move(forward)) && !was_sent) {
    const auto again = pending_.find(sequence);
    if (again != pending_.end()) again->second.sent = false;
  }
}

void Forwards::on_reply(const ForwardReply& reply) {
  if (reply.origin.incarnation != incarnation_ || reply.origin.boot != boot_) return;
  const auto it = pending_.find(reply.origin.sequence);
  if (it == pending_.end() || it->second.result || it->second.error) return;
  Pending& pending = it->second;
  // It was absent when that term ended, and has gone to a later leader since: what that one does is the outcome.
  if (pending.sent && pending.term != reply.term) return;
  switch (reply.verdict) {
    case ForwardVerdict::kDone:
      pending.result = ExecuteReply{reply.body, reply.committed, false, {}};
      pending.apply_through = reply.apply_through;
      settle(it);
      return;
    case ForwardVerdict::kFailed:
      pending.error = reply.error;
      pending.apply_through = reply.apply_through;
      settle(it);
      return;
    case ForwardVerdict::kRefused:
      // Only by whom it was last sent to.
      if (!pending.sent || pending.logged) return;
      // That node's stop is not ours: the next leader does it.
      if (reply.error.code == base::Code::kStopped && hooks_.no_leader().code != base::Code::kStopped)
        declined(pending);
      else
        finish(it, reply.error);
      return;
    case ForwardVerdict::kNotYours:
      pending.given_back = true;
      if (pending.sent && !pending.logged && !reply.error.message.empty()) declined(pending);  // it never began
      return;
  }
}

// Another frame to that leader would make the outcome unknown again.
void Forwards::declined(Pending& pending) {
  pending.sent = false;
  pending.declined_in = pending.term;
}

void Forwards::reached_term(base::Term term) {
  std::vector<std::uint64_t> absent;
  for (auto& [sequence, pending] : pending_) {
    if (!pending.sent || pending.term >= term || pending.logged || pending.result || pending.error) continue;
    pending.sent = false;
    if (!pending.given_back && pending.deaths < UINT8_MAX) ++pending.deaths;
    absent.push_back(sequence);
  }
  for (const std::uint64_t sequence : absent)
    if (const auto it = pending_.find(sequence); it != pending_.end()) try_send(it);
}

// The answer of a command is in the decision itself: it has been applied here, at its place in the log.
void Forwards::commands_decided(const Decision& decision) {
  for (const CommandAnswer& answer : decision.answers) {
    if (answer.origin.incarnation != incarnation_ || answer.origin.boot != boot_) continue;
    const auto it = pending_.find(answer.origin.sequence);
    if (it == pending_.end()) continue;
    if (answer.applied.answer) {
      finish(it, ExecuteReply{{}, decision.id, false, answer.applied});
    } else {
      finish(it, answer.applied.answer.error());
    }
  }
}

void Forwards::decided(const Decision& decision) {
  if (pending_.empty()) return;
  if (decision.effect == Effect::kCommands) return commands_decided(decision);
  if (decision.effect != Effect::kPublish || decision.header.request_count == 0) return;
  const auto records = pages::decode_requests(*decision.payload);
  if (!records) return;
  for (const pages::RequestRecord& record : *records) {
    if (record.origin.incarnation != incarnation_ || record.origin.boot != boot_) continue;
    const auto it = pending_.find(record.origin.sequence);
    if (it == pending_.end() || it->second.logged) continue;
    const bool whole = decision.failed.count == 0 && is_whole(it->second.body, record.result);
    it->second.logged = ExecuteReply{record.result, decision.id, !whole, {}};
    it->second.logged_at = hooks_.now();
    // When its leader is gone, nobody will send the rows.
    const auto target = hooks_.target();
    if (whole || !target || target->term != it->second.term) use_logged(it->second);
    settle(it);
  }
}

void Forwards::use_logged(Pending& pending) {
  if (!pending.logged || pending.result || pending.error) return;
  pending.apply_through = pending.logged->committed.index;
  pending.result = std::move(pending.logged);
}

void Forwards::settle(Iterator it) {
  Pending& pending = it->second;
  if ((!pending.result && !pending.error) || !hooks_.applied(pending.database, pending.apply_through)) return;
  if (pending.error) {
    finish(it, *pending.error);
  } else {
    finish(it, std::move(*pending.result));
  }
}

void Forwards::applied_changed() {
  for (auto it = pending_.begin(); it != pending_.end();) settle(it++);
}

void Forwards::leader_changed() {
  std::vector<std::uint64_t> sequences;
  const auto target = hooks_.target();
  for (auto& [sequence, pending] : pending_) {
    if (pending.logged && (!target || target->term != pending.term)) use_logged(pending);
    sequences.push_back(sequence);
  }
  for (const std::uint64_t sequence : sequences) {
    const auto it = pending_.find(sequence);
    if (it == pending_.end()) continue;
    if (!it->second.sent || PLANTED_BUG("sent_again_in_next_term")) {
      it->second.sent = false;
      try_send(it);
    }
    if (const auto again = pending_.find(sequence); again != pending_.end()) settle(again);
  }
}

void Forwards::peer_connected(base::NodeId peer) {
  std::vector<std::uint64_t> sequences;
  for (const auto& [sequence, pending] : pending_)
    if (!pending.sent || pending.leader == peer) sequences.push_back(sequence);
  for (const std::uint64_t sequence : sequences)
    if (const auto it = pending_.find(sequence); it != pending_.end()) try_send(it);
}

void Forwards::tick() {
  const base::Micros now = hooks_.now();
  std::erase_if(reserved_, [now](const auto& each) { return each.second <= now; });
  std::vector<std::uint64_t> sequences;
  for (const auto& [sequence, pending] : pending_) sequences.push_back(sequence);
  for (const std::uint64_t sequence : sequences) {
    const auto it = pending_.find(sequence);
    if (it == pending_.end()) continue;
    Pending& pending = it->second;
    if (pending.logged && (now - pending.logged_at > kRowsWait || now >= pending.deadline)) use_logged(pending);
    if (now < pending.deadline) {
      if (!pending.sent || now - pending.sent_at > kRepeatAfter) try_send(it);
      if (const auto again = pending_.find(sequence); again != pending_.end()) settle(again);
      continue;
    }
    if (pending.error) {
      finish(it, *pending.error);
    } else if (pending.result) {
      finish_unseen(it);
    } else if (pending.sent) {
      finish(it, base::make_error(
                     Code::kUnknownOutcome,
                     "the deadline passed before the leader answered; whether the statement was applied is not known"));
    } else {
      finish(it, hooks_.no_leader());
    }
  }
}

void Forwards::jumped() {
  std::vector<std::uint64_t> sequences;
  for (const auto& [sequence, pending] : pending_)
    if (pending.sent && !pending.logged && !pending.result && !pending.error) sequences.push_back(sequence);
  for (const std::uint64_t sequence : sequences)
    if (const auto it = pending_.find(sequence); it != pending_.end())
      finish(it,
             base::make_error(
                 Code::kUnknownOutcome,
                 "this node was behind and has installed a snapshot; whether the statement was applied is not known"));
}

void Forwards::abandon(const base::Error& why) {
  while (!pending_.empty()) {
    const auto it = pending_.begin();
    use_logged(it->second);
    if (it->second.result) {
      finish_unseen(it);
    } else if (it->second.sent && !it->second.error) {
      finish(it,
             base::make_error(Code::kUnknownOutcome, why.message + "; whether the statement was applied is not known"));
    } else {
      finish(it, it->second.error ? *it->second.error : why);
    }
  }
}

}  // namespace node
