// Exchange: one call, from its first attempt to its outcome. It alone decides how long to wait, what is sent again, and when an
// outcome is unknown. Thread of the caller.
//
//   unsent --connect, catch up, send--> sent --reply, or silence--> done
//    |  ^                                |                           ^
//    |  +---- the node has gone, and did nothing or may do it again  |
//    +------- the deadline, or an error that would last -------------+
#pragma once

#include "client/client.h"

namespace client {

// The longest wait of a caller that can be interrupted.
inline constexpr base::Micros kInterruptPoll = 50 * base::kMillisecond;

class Exchange {
 public:
  enum class State : std::uint8_t { kUnsent, kSent, kDone };

  // `client` and `session` must outlive it. No attempt begins after `timeout_ms`; a reply may take the client's grace longer.
  Exchange(Client& client, Session& session, rpc::Call call, std::uint32_t timeout_ms);

  // Returns the outcome, once. When `stop` says so, the node ends the wait of a lock or a poll, and nothing is sent again.
  // Errors: those of the operation; kNotStarted, kStopped: no node took it; without an answer kUnknownOutcome for a call that
  // changes something, else kTimeout.
  Reply wait(const std::function<bool()>& stop = {});
  // Returns when the call is under way, beside others of its session. After an error nothing was done.
  base::Status submit();
  // One transition, if that comes by `until`. Only to connect and to catch up may take longer.
  void step(base::Micros until);

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] const rpc::Call& call() const { return call_; }
  // Whether a node has gone since the call was submitted.
  [[nodiscard]] bool has_failed_over() const { return failovers_ > 0; }

 private:
  void send(base::Micros until);
  void take_over(Session::LatePoll poll);
  void receive(base::Micros until);
  void not_sent(base::Error error);
  void failed(const base::Error& error);
  void fail_over(const base::Error& error);
  void send_again(const base::Error& otherwise, base::Micros pause);
  void give_up(const base::Error& error) { finish(rpc::final_error(call_, lost_, error)); }
  void finish(Reply outcome);
  void leave_node();
  [[nodiscard]] bool may_repeat() const;

  // lost_writes.cc. Either may end the attempt.
  base::Status prepare_recovery(base::Micros deadline);
  void recover(const base::Error& error);

  Client& client_;
  Session& session_;
  rpc::Call call_;
  const base::Micros began_ = base::now();
  base::Micros deadline_;
  base::Micros silent_at_;
  base::Micros empty_at_ = INT64_MAX;       // a poll without a reply returns no message then
  std::optional<Session::LatePoll> taken_;  // it waits for the reply to that poll
  State state_ = State::kUnsent;
  bool is_submitted_ = false;
  SharedConnection connection_;  // of the present attempt
  std::uint64_t id_ = 0;         // on that connection
  int failovers_ = 0;
  base::Micros retry_at_ = 0;
  std::optional<base::Error> last_;  // why the last attempt failed
  std::optional<base::Error> lost_;  // the same for an attempt that may have been applied
  base::DatabaseId dropped_;         // of kDrop
  std::optional<Reply> outcome_;
};

}  // namespace client
