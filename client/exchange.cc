// See exchange.h.
#include "client/exchange.h"

#include <unistd.h>

#include "base/release.h"
#include "client/older_node.h"

namespace client {
namespace {

using base::Code;
using base::Micros;
using base::now;

constexpr Micros kPause = 20 * base::kMillisecond;  // an owner that ends may still accept a connection
constexpr Micros kPauseBetweenDials = 100 * base::kMillisecond;
constexpr Micros kNotableDelay = 250 * base::kMillisecond;  // until then the node gets the timeout as it was given
constexpr Micros kAttemptMin = 250 * base::kMillisecond;    // with less, a write would end with an unknown outcome
constexpr Micros kPollGrace = base::kSecond;                // then a poll returns, although its node may only be paused

}  // namespace

Exchange::Exchange(Client& client, Session& session, rpc::Call call, std::uint32_t timeout_ms)
    : client_(client),
      session_(session),
      call_(std::move(call)),
      deadline_(began_ + timeout_ms * base::kMillisecond),
      silent_at_(deadline_ + client.traits().grace) {}

Reply Exchange::wait(const std::function<bool()>& stop) {
  while (state_ != State::kDone) {
    const bool was_sent = state_ == State::kSent;
    step(stop ? now() + kInterruptPoll : silent_at_);
    if (state_ == State::kDone || !stop || !stop()) continue;
    deadline_ = 0;
    if (was_sent && state_ == State::kSent) static_cast<void>(connection_->ask({rpc::Op::kStopWaiting}));
  }
  CHECK(outcome_.has_value());
  return *std::exchange(outcome_, std::nullopt);
}

base::Status Exchange::submit() {
  CHECK(state_ == State::kUnsent);
  is_submitted_ = true;
  while (state_ == State::kUnsent) step(silent_at_);
  if (state_ == State::kDone) return wait().error();
  failovers_ = 0;
  deadline_ =
      silent_at_;  // the caller notices a lost answer only when it looks. The key of the write lasts longer still
  return {};
}

void Exchange::step(Micros until) {
  CHECK(state_ != State::kDone);
  CHECK((connection_ != nullptr) == (state_ == State::kSent));
  state_ == State::kUnsent ? send(until) : receive(until);
}

void Exchange::send(Micros until) {
  if (last_) {
    if (const Micros pause = std::min({retry_at_, until, deadline_}) - now(); pause > 0)
      ::usleep(static_cast<useconds_t>(pause));  // tidy: allow(sleep) another process cannot tell this one
    if (now() >= deadline_) return give_up(last_->code == Code::kNotStarted ? client_.no_node(*last_) : *last_);
    if (now() < retry_at_) return;
  }
  auto connected = session_.connect(client_, deadline_);
  if (!connected) return not_sent(connected.error());
  connection_ = std::move(*connected);
  if (call_.op == rpc::Op::kPoll) {
    // Without a wait, the caller asks what the node has now. Only the node can tell.
    empty_at_ = call_.wait_ms > 0 ? deadline_ + kPollGrace : INT64_MAX;
    if (const auto late = std::exchange(session_.late_poll(), std::nullopt)) return take_over(*late);
  }
  const Micros attempt_end = std::max(deadline_, now() + kAttemptMin);
  const rpc::Effect effect = rpc::operation(call_.op).effect;
  const bool reads = effect == rpc::Effect::kReads || effect == rpc::Effect::kReadsCaches;
  if (const auto ready = reads ? connection_->catch_up(call_, attempt_end) : prepare_recovery(attempt_end); !ready)
    return not_sent(ready.error());
  if (state_ == State::kDone) return;
  if (lost_ && now() >= silent_at_) return give_up(*lost_);  // the cluster may soon forget the key
  if (now() - began_ >= kNotableDelay) {
    call_.timeout_ms = std::min(call_.timeout_ms, std::max<std::uint32_t>(1, ms_until(attempt_end)));
    call_.wait_ms = std::min(call_.wait_ms, ms_until(deadline_));
  }
  const auto id = connection_->send(call_, silent_at_);
  if (!id) return not_sent(id.error());
  id_ = *id;
  state_ = State::kSent;
  if (client_.traits().transport == Transport::kInProcess) base::release(call_.request);
}

void Exchange::not_sent(base::Error error) {
  CHECK(state_ == State::kUnsent);
  const bool unanswered = error.code == Code::kUnknownOutcome;  // that was a question before the call
  if (unanswered) error.code = Code::kTimeout;
  unanswered || error.code == Code::kNotStarted || error.code == Code::kStopped ? fail_over(error) : give_up(error);
}

// A node that stays silent fails a poll as late as it fails any other call.
void Exchange::take_over(Session::LatePoll poll) {
  taken_ = poll;
  id_ = poll.id;
  state_ = State::kSent;
  if (call_.wait_ms > 0) empty_at_ = deadline_;
  if (now() < poll.silent_at) return;
  silent_at_ = now() + kPollGrace;
  empty_at_ = INT64_MAX;
}

void Exchange::receive(Micros until) {
  auto received = connection_->receive(id_, call_.op, std::min({until, silent_at_, empty_at_}));
  if (!received && now() >= empty_at_ && connection_->is_open()) {
    session_.late_poll() = taken_.value_or(Session::LatePoll{id_, silent_at_});
    return finish(base::Bytes());
  }
  if (!received && now() < silent_at_) return;
  if (received && std::exchange(taken_, std::nullopt) && connection_->is_open() &&
      (!*received || (*received)->empty())) {
    if (deadline_ == 0) return finish(base::Bytes());  // interrupted
    deadline_ = std::max(deadline_, now());
    silent_at_ = deadline_ + client_.traits().grace;
    connection_ = nullptr;
    state_ = State::kUnsent;
    return;
  }
  Reply reply = received ? std::move(*received) : connection_->time_out(id_, call_.op);
  if (client_.traits().transport != Transport::kInProcess) reply = adapt_reply(*connection_, call_, std::move(reply));
  if (reply) return finish(std::move(reply));
  recover(reply.error());
  if (state_ == State::kSent) failed(reply.error());
}

void Exchange::failed(const base::Error& error) {
  const rpc::Operation& operation = rpc::operation(call_.op);
  if (error.code == Code::kUnknownOutcome && may_repeat()) {
    if (operation.repeat != rpc::Repeat::kReconnected) lost_ = error;
    return fail_over(error);
  }
  // A node that stops has done nothing. But work on backups has hours for its timeout, and nobody may start the next owner.
  const bool would_hang =
      operation.handler == rpc::Handler::kBackups && client_.traits().transport == Transport::kSocket;
  if (connection_->is_open() ? error.code == Code::kStopped && !would_hang : error.code == Code::kNotStarted)
    return fail_over(error);
  if (error.code != Code::kFull || call_.once != rpc::Once::kClientsKey || lost_) return give_up(error);
  // The cluster may have no room for the key, which the user did not ask for.
  auto request = exec::decode_request(call_.request);
  if (!request) return give_up(error);
  request->once.clear();
  call_.request = exec::encode(*request);
  call_.once = rpc::Once::kNotKnown;
  send_again(error, 0);
}

bool Exchange::may_repeat() const {
  const rpc::Repeat repeat = rpc::operation(call_.op).repeat;
  return repeat == rpc::Repeat::kAlways || (repeat == rpc::Repeat::kWithKey && call_.once != rpc::Once::kNotKnown) ||
         (repeat == rpc::Repeat::kReconnected && !connection_->is_open());
}

void Exchange::fail_over(const base::Error& error) {
  if (!client_.traits().fails_over) return give_up(error);
  ++failovers_;
  if (connection_ == nullptr)
    return send_again(error, client_.traits().transport == Transport::kRemote ? kPauseBetweenDials : kPause);
  leave_node();
  if (call_.op == rpc::Op::kPoll) return give_up(error);             // its topics have ended with the connection
  send_again(error, is_submitted_ && failovers_ == 1 ? 0 : kPause);  // the pauses of a thousand writes would add up
}

void Exchange::send_again(const base::Error& otherwise, Micros pause) {
  CHECK(client_.traits().fails_over);
  last_ = otherwise;
  retry_at_ = now() + pause;
  connection_ = nullptr;
  state_ = State::kUnsent;
}

void Exchange::leave_node() {
  if (session_.connection() != connection_) return;  // another call of the session was first
  client_.avoid(*connection_);
  session_.disconnect();
}

void Exchange::finish(Reply outcome) {
  CHECK(state_ != State::kDone);
  if (connection_ != nullptr && !connection_->is_open()) leave_node();
  connection_ = nullptr;
  outcome_ = std::move(outcome);
  state_ = State::kDone;
}

}  // namespace client
