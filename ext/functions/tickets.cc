// See tickets.h.
#include "ext/functions/tickets.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/os/posix_env.h"
#include "base/release.h"
#include "ext/owner_line.h"
#include "ext/runtime.h"
#include "server/new_owner.h"
#include "vfs/process/fork.h"
#include "vfs/shim.h"
#include "vfs/shim/interrupt.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

constexpr Micros kLookForInterrupt = 50 * base::kMillisecond;
constexpr std::uint32_t kFindNodeMs = 1'000;  // for one attempt to send a write again

using base::now;

rpc::Call without_key(rpc::Call write) {
  auto request = exec::decode_request(write.request);
  CHECK(request.has_value());
  request->once.clear();
  write.request = exec::encode(*request);
  write.once = false;
  return write;
}

}  // namespace

Tickets::Tickets(sqlite3* db) : db_(db), forks_(vfs::fork_count()) {}

// A forked child must not wait for threads that it does not have.
Tickets::~Tickets() {
  try {
    if (forks_ != vfs::fork_count()) return;
    for (auto& [number, ticket] : open_)
      while (!ticket.outcome && !ticket.lost && (ticket.answer != nullptr || line_->connected()))
        advance(ticket, ticket.deadline);
  } catch (const std::exception&) {  // no memory: nobody waits for the outcome
  }
}

// The process was forked: the writes that are on their way stay with the parent.
void Tickets::leave_to_parent() {
  open_.clear();
  line_ = nullptr;
  forks_ = vfs::fork_count();
}

Result<std::int64_t> Tickets::submit(rpc::Call write) {
  if (forks_ != vfs::fork_count()) leave_to_parent();
  if (open_.size() >= kMax)
    return base::make_error(Code::kMisuse, "this connection has " + std::to_string(kMax) +
                                               " tickets that were not collected, which is the limit; nothing was "
                                               "written, call hql_collect() for one of them first");
  HQL_ASSIGN(answer, send(write, write.timeout_ms));
  if (!write.once) base::release(write.request);
  const Micros deadline = now() + server::answer_time(write.timeout_ms);
  open_.emplace(++last_, Open{std::move(write), deadline, std::move(answer), {}, {}});
  return last_;
}

Result<std::unique_ptr<server::Pending>> Tickets::send(const rpc::Call& write, std::uint32_t patience_ms) {
  HQL_ASSIGN(target, target_of(db_));
  if (target.owned != nullptr) return server::ask_later(*target.owned, 0, write);
  for (const Micros deadline = now() + Micros{patience_ms} * base::kMillisecond;;) {
    if (line_ == nullptr || !line_->alive() || line_data_dir_ != target.attached) {
      HQL_ASSIGN(line, line_to(target, ms_until(deadline)));
      line_ = std::move(line);
      line_data_dir_ = target.attached;
    }
    auto answer = server::ask_later(line_, write, write.timeout_ms);
    // kNotStarted: the node has ended before it had the whole request.
    if (answer || answer.error().code != Code::kNotStarted || line_->connected() || now() >= deadline) return answer;
  }
}

// The cluster keeps the answer of the first attempt for longer than the ticket's deadline (server::key_of_call()).
void Tickets::send_again(Open& ticket) {
  ticket.write.timeout_ms = std::min(ticket.write.timeout_ms, ms_until(ticket.deadline));
  auto answer = line_->connected() ? server::ask_later(line_, ticket.write, ticket.write.timeout_ms)
                                   : send(ticket.write, kFindNodeMs);
  if (answer) {
    ticket.answer = std::move(*answer);
  } else if (answer.error().code == Code::kNotStarted) {
    server::wait_for_next_owner();
  } else {
    ticket.outcome = rpc::final_error(ticket.write, ticket.lost, answer.error());
  }
}

void Tickets::receive(Open& ticket, Micros until) {
  auto reply = ticket.answer->take(until);
  if (!reply) return;
  ticket.answer = nullptr;
  if (*reply) {
    ticket.outcome = std::move(reply);
    return;
  }
  const Code code = reply->error().code;
  if (ticket.write.once && (code == Code::kUnknownOutcome || (ticket.lost && code == Code::kStopped))) {
    if (ticket.lost) server::wait_for_next_owner();
    if (!ticket.lost) ticket.lost = reply->error();
  } else if (ticket.write.once && code == Code::kFull && !ticket.lost) {
    ticket.write = without_key(std::move(ticket.write));
  } else {
    ticket.outcome = rpc::final_error(ticket.write, ticket.lost, reply->error());
  }
}

void Tickets::advance(Open& ticket, Micros until) {
  if (ticket.answer == nullptr && now() < ticket.deadline) {
    send_again(ticket);
    // The others may have had the same answer. Together they share a commit again.
    for (auto it = open_.begin(); ticket.answer != nullptr && it != open_.end(); ++it) {
      Open& other = it->second;
      if (other.answer != nullptr && other.write.once && !other.lost) receive(other, now());
      if (other.answer == nullptr && !other.outcome && now() < other.deadline) send_again(other);
    }
  }
  if (ticket.answer != nullptr) receive(ticket, until);
  if (ticket.outcome || now() < ticket.deadline) return;
  if (ticket.lost) {
    ticket.outcome = *ticket.lost;
  } else if (ticket.answer != nullptr) {
    ticket.outcome = server::no_answer(rpc::Op::kExecute);
  } else {
    ticket.outcome = base::make_error(Code::kTimeout,
                                      "the cluster had no room for the key of the write, and it was collected too late "
                                      "to be sent without; not applied");
  }
}

Result<std::optional<Bytes>> Tickets::collect(std::int64_t number, std::optional<std::uint32_t> patience_ms) {
  if (forks_ != vfs::fork_count()) leave_to_parent();
  const auto found = open_.find(number);
  if (found == open_.end())
    return base::make_error(Code::kArgument, "hql_collect(): this connection has no ticket " + std::to_string(number) +
                                                 "; a ticket is collected once, by the connection that has submitted");
  Open& ticket = found->second;
  const bool waits_for_itself = !patience_ms && vfs::writes_to(db_, ticket.write.text);
  const Micros until =
      patience_ms ? std::min(ticket.deadline, now() + Micros{*patience_ms} * base::kMillisecond) : ticket.deadline;
  while (true) {
    if (!ticket.outcome) advance(ticket, waits_for_itself ? now() : std::min(until, now() + kLookForInterrupt));
    if (ticket.outcome) {
      Result<Bytes> outcome = std::move(*ticket.outcome);
      open_.erase(found);
      HQL_ASSIGN(answer, std::move(outcome));
      return std::optional(std::move(answer));
    }
    if (waits_for_itself)
      return base::make_error(Code::kMisuse, "this connection has an open write transaction on \"" + ticket.write.text +
                                                 "\", for which the submitted write waits; COMMIT first");
    if (now() >= until) return std::optional<Bytes>();
    if (vfs::was_interrupted(db_))
      return base::make_error(Code::kInterrupted, "interrupted; the write goes on, and its ticket can be collected");
  }
}

}  // namespace ext
