// See tickets.h.
#include "ext/functions/tickets.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/os/posix_env.h"
#include "vfs/process/fork.h"
#include "vfs/shim.h"
#include "vfs/shim/interrupt.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::now;
using base::Result;
using State = client::Exchange::State;

}  // namespace

Tickets::Tickets(sqlite3* db) : db_(db), forks_(vfs::fork_count()) {}

// A forked child must not wait for threads that it does not have.
Tickets::~Tickets() {
  try {
    if (forks_ != vfs::fork_count()) return;
    for (auto& [number, ticket] : open_)
      while (ticket.write.state() != State::kDone && !ticket.write.has_failed_over()) ticket.write.step(INT64_MAX);
  } catch (const std::exception&) {  // no memory: nobody waits for the outcome
  }
}

// The process was forked: the writes that are on their way stay with the parent.
void Tickets::leave_to_parent() {
  open_.clear();
  route_ = nullptr;
  forks_ = vfs::fork_count();
}

Result<std::int64_t> Tickets::submit(const Target& target, rpc::Call write) {
  if (forks_ != vfs::fork_count()) leave_to_parent();
  if (open_.size() >= kMax)
    return base::make_error(Code::kMisuse, "this connection has " + std::to_string(kMax) +
                                               " tickets that were not collected, which is the limit; nothing was "
                                               "written, call hql_collect() for one of them first");
  HQL_ASSIGN(node, target.client);
  // hql_remote() may be called again. Writes stay in order only on one connection.
  if (route_ == nullptr || route_->client != node) {
    const bool same = route_ != nullptr && route_->client->traits() == node->traits();
    route_ = std::make_shared<Route>(Route{node, same ? route_->session : client::Session()});
  }
  const std::uint32_t timeout_ms = write.timeout_ms;
  Open ticket{route_, {*node, route_->session, std::move(write), timeout_ms}};
  HQL_TRY(ticket.write.submit());
  open_.emplace(++last_, std::move(ticket));
  return last_;
}

// The others may have had the same answer. Together they share a commit again.
void Tickets::resend_others() {
  for (auto& [number, other] : open_) {
    if (other.write.state() == State::kSent && !other.write.has_failed_over()) other.write.step(now());
    if (other.write.state() == State::kUnsent) other.write.step(now());
  }
}

Result<std::optional<Bytes>> Tickets::collect(std::int64_t number, std::optional<std::uint32_t> patience_ms) {
  if (forks_ != vfs::fork_count()) leave_to_parent();
  const auto found = open_.find(number);
  if (found == open_.end())
    return base::make_error(Code::kArgument, "hql_collect(): this connection has no ticket " + std::to_string(number) +
                                                 "; a ticket is collected once, by the connection that has submitted");
  client::Exchange& write = found->second.write;
  const bool waits_for_itself = !patience_ms && vfs::writes_to(db_, write.call().text);
  const Micros until = patience_ms ? now() + Micros{*patience_ms} * base::kMillisecond : INT64_MAX;
  while (true) {
    const State before = write.state();
    if (before != State::kDone) write.step(waits_for_itself ? now() : std::min(until, now() + client::kInterruptPoll));
    if (before == State::kUnsent && write.state() == State::kSent) resend_others();
    if (write.state() == State::kDone) {
      Result<Bytes> outcome = write.wait();
      open_.erase(found);
      HQL_ASSIGN(answer, std::move(outcome));
      return std::optional(std::move(answer));
    }
    if (waits_for_itself)
      return base::make_error(Code::kMisuse, "this connection has an open write transaction on \"" + write.call().text +
                                                 "\", for which the submitted write waits; COMMIT first");
    if (now() >= until) return std::optional<Bytes>();
    if (vfs::was_interrupted(db_))
      return base::make_error(Code::kInterrupted, "interrupted; the write goes on, and its ticket can be collected");
  }
}

}  // namespace ext
