// See tickets.h.
#include "ext/functions/tickets.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/os/posix_env.h"
#include "ext/runtime.h"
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

using base::now;

}  // namespace

Tickets::Tickets(sqlite3* db) : db_(db), forks_(vfs::fork_count()) {}

// A forked child must not wait for threads that it does not have.
Tickets::~Tickets() {
  try {
    if (forks_ != vfs::fork_count()) return;
    for (auto& [number, ticket] : open_) static_cast<void>(ticket.answer->take(ticket.deadline));
  } catch (const std::exception&) {  // no memory: nobody waits for the outcome
  }
}

// The process was forked: the writes that are on their way stay with the parent.
void Tickets::leave_to_parent() {
  open_.clear();
  line_ = nullptr;
  forks_ = vfs::fork_count();
}

Result<std::int64_t> Tickets::submit(const rpc::Call& write) {
  if (forks_ != vfs::fork_count()) leave_to_parent();
  if (open_.size() >= kMax)
    return base::make_error(Code::kMisuse, "this connection has " + std::to_string(kMax) +
                                               " tickets that were not collected, which is the limit; nothing was "
                                               "written, call hql_collect() for one of them first");
  HQL_ASSIGN(answer, send(write));
  open_.emplace(++last_, Open{std::move(answer), now() + server::answer_time(write.timeout_ms), write.text});
  return last_;
}

Result<std::unique_ptr<server::Pending>> Tickets::send(const rpc::Call& write) {
  HQL_ASSIGN(target, target_of(db_));
  if (target.owned != nullptr) return server::ask_later(*target.owned, 0, write);
  if (line_ == nullptr || !line_->alive() || line_data_dir_ != target.attached) {
    HQL_ASSIGN(line, line_to(target, write.timeout_ms));
    line_ = std::move(line);
    line_data_dir_ = target.attached;
  }
  return server::ask_later(line_, write, write.timeout_ms);
}

Result<std::optional<Bytes>> Tickets::collect(std::int64_t number, std::optional<std::uint32_t> patience_ms) {
  if (forks_ != vfs::fork_count()) leave_to_parent();
  const auto found = open_.find(number);
  if (found == open_.end())
    return base::make_error(Code::kArgument, "hql_collect(): this connection has no ticket " + std::to_string(number) +
                                                 "; a ticket is collected once, by the connection that has submitted");
  Open& ticket = found->second;
  const bool waits_for_itself = !patience_ms && vfs::writes_to(db_, ticket.database);
  const Micros until =
      patience_ms ? std::min(ticket.deadline, now() + Micros{*patience_ms} * base::kMillisecond) : ticket.deadline;
  while (true) {
    auto reply = ticket.answer->take(waits_for_itself ? now() : std::min(until, now() + kLookForInterrupt));
    const bool too_late = !reply && now() >= ticket.deadline;
    if (reply || too_late) open_.erase(found);
    if (too_late) return server::no_answer(rpc::Op::kExecute);
    if (reply) {
      HQL_ASSIGN(answer, std::move(*reply));
      return std::optional(std::move(answer));
    }
    if (waits_for_itself)
      return base::make_error(Code::kMisuse, "this connection has an open write transaction on \"" + ticket.database +
                                                 "\", for which the submitted write waits; COMMIT first");
    if (now() >= until) return std::optional<Bytes>();
    if (vfs::was_interrupted(db_))
      return base::make_error(Code::kInterrupted, "interrupted; the write goes on, and its ticket can be collected");
  }
}

}  // namespace ext
