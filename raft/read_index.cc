// ReadIndex (thesis 6.4), and the rounds that prove leadership.
//
// A round is a heartbeat with a new number. When a majority has echoed
// the number, the leader was still the leader when the round began.
// Reads that arrive while a round is running share the next
// one. A follower forwards its reads to the leader. If the two are a majority, no round is needed: both were in this term
// after the read had begun, so no later leader had been elected then.
//
// A follower may have acknowledged more than the leader has committed (conditional_commit.cc). So the index covers every
// conditional commit that was sent, and the answer waits until that index is committed here. Loop lane.
#include <algorithm>
#include <iterator>
#include <utility>

#include "raft/state.h"

namespace raft {

namespace {
// How many reads can wait at one node. Further ones are refused, and their callers ask again.
constexpr std::size_t kReadsMax = 65536;
}  // namespace

void Core::State::read_index(std::uint64_t context) {
  if (is_leader()) return add_read(options.self, options.self, context);
  if (!leader || forwarded_reads.size() >= kReadsMax) {
    out.reads.push_back({context, false, {}});
    return;
  }
  forwarded_reads[++forward_context] = {context, now};
  send(leader, ReadRequest{forward_context});
}

void Core::State::add_read(Member asker, Member answer_to, std::uint64_t context) {
  if (led_reads.size() + confirmed_reads.size() >= kReadsMax) return answer_read(answer_to, context, false, {});
  const bool confirmed = is_majority_with(asker) || PLANTED_BUG("shortcut_without_majority");
  if (own_term_committed && ((asker != options.self && confirmed) || PLANTED_BUG("lease_without_quorum"))) {
    confirmed_reads.push_back({answer_to, context, PLANTED_BUG("read_ignores_notice") ? commit : maybe_committed(), 0});
    return answer_reads();
  }
  led_reads.push_back({answer_to, context, {}, 0});
  start_read_round();
}

// Begins a round for the waiting reads, unless a round for reads
// is running or the leader does not know yet what is committed.
void Core::State::start_read_round() {
  if (!own_term_committed || led_reads.empty() || led_reads.front().round != 0) return;
  broadcast_heartbeat();
}

// The round that begins now serves all waiting reads.
void Core::State::begin_round() {
  round_starts.emplace_back(++round, now);
  if (!own_term_committed) return;
  for (auto read = led_reads.rbegin(); read != led_reads.rend() && read->round == 0; ++read) {
    read->round = round;
    read->index = PLANTED_BUG("read_ignores_notice") ? commit : maybe_committed();
  }
}

void Core::State::round_echoed() {
  const std::uint64_t reached = quorum_value([&](Member member) {
    if (member == options.self) return round;
    const Progress* peer = progress_of(member);
    return peer ? peer->round : 0;
  });
  while (!round_starts.empty() && round_starts.front().first <= reached) {
    quorum_tick = round_starts.front().second;
    round_starts.pop_front();
  }
  round_confirmed = reached;
  answer_reads();
}

void Core::State::answer_reads() {
  for (; !confirmed_reads.empty() && confirmed_reads.front().index <= commit; confirmed_reads.pop_front())
    answer_read(confirmed_reads.front().from, confirmed_reads.front().context, true, confirmed_reads.front().index);
  bool answered = false;
  while (!led_reads.empty()) {
    const LedRead read = led_reads.front();
    if (read.round == 0 || read.round > round_confirmed || read.index > commit) break;
    led_reads.pop_front();
    answer_read(read.from, read.context, true, read.index);
    answered = true;
  }
  if (answered) start_read_round();
}

void Core::State::answer_read(Member from, std::uint64_t context, bool ok, Index index) {
  if (from == options.self)
    out.reads.push_back({context, ok, index});
  else
    send(from, ReadReply{context, ok, index});
}

void Core::State::fail_led_reads() {
  for (auto* const reads : {&confirmed_reads, &led_reads})
    for (const LedRead& read : std::exchange(*reads, {})) answer_read(read.from, read.context, false, {});
}

void Core::State::fail_forwarded_reads() {
  for (const auto& [internal, read] : forwarded_reads) out.reads.push_back({read.context, false, {}});
  forwarded_reads.clear();
}

// Forwards a read again after a while, since the request or its answer may be lost.
void Core::State::tick_reads() {
  while (!forwarded_reads.empty()) {
    const auto oldest = forwarded_reads.begin();
    if (now - oldest->second.begun < peer_timeout()) return;
    out.reads.push_back({oldest->second.context, false, {}});
    forwarded_reads.erase(oldest);
  }
}

void Core::State::handle(const Message& message, const ReadRequest& request) {
  if (!is_leader()) return send(message.from, ReadReply{request.context, false, {}});
  add_read(message.from, message.from, request.context);
}

void Core::State::handle(const Message& message, const ReadReply& reply) {
  const auto found = forwarded_reads.find(reply.context);
  if (message.from != leader || found == forwarded_reads.end()) return;
  out.reads.push_back({found->second.context, reply.ok, reply.ok ? reply.index : Index{}});
  forwarded_reads.erase(found);
}

}  // namespace raft
