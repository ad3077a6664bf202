// See old_owner.h.
#include "ext/old_owner.h"

#include <algorithm>

#include "ext/owner_line.h"

namespace ext {

using base::Code;
using vfs::OutcomeKind;

base::Result<rpc::Turn> lock_at_old_owner(const AskOnLine& ask, const std::string& database, base::DatabaseId db,
                                          const vfs::LockRequest& request, base::Micros time) {
  rpc::Call call{.op = rpc::Op::kBeginWrite, .text = database, .number = db.value, .wait_ms = ms_of(time)};
  auto reply = request.reserves ? base::make_error(Code::kBusy, "") : ask(call, call.wait_ms);
  if (!reply && reply.error().code == Code::kBusy) {
    const rpc::Call expect{
        .op = rpc::Op::kExpectWrite, .text = database, .number = db.value, .wait_ms = ms_of(request.patience)};
    HQL_ASSIGN(answer, ask(expect, expect.wait_ms));
    HQL_ASSIGN(reserved, rpc::decode_number(answer));
    if (reserved == 0) return base::make_error(Code::kBusy, "another transaction writes to " + database);
    if (request.reserves) return rpc::Turn{};
    reply = ask(call, call.wait_ms);
  }
  HQL_ASSIGN(begun, reply ? rpc::decode_write_begun(*reply) : reply.error());
  return rpc::Turn{
      {}, {begun.grant, vfs::PipelineMode::kOff, begun.state.last, {}, {}, begun.state.digest, begun.state.page_count}};
}

vfs::Commit commit_at_old_owner(const AskOnLine& ask, const server::NodePlace& place, const vfs::Change& change,
                                const base::Task& unlock, const base::Error& unanswered) {
  constexpr std::uint32_t kPublishMs = 5000;
  const std::uint32_t timeout = ms_until(change.deadline);
  const auto reply =
      ask({.op = rpc::Op::kCommit, .timeout_ms = timeout, .request = rpc::encode_commit(change.tx, change.changed)},
          timeout);
  unlock();
  if (!reply && reply.error().code != Code::kUnknownOutcome) return {{OutcomeKind::kNotApplied, {}, reply.error()}};
  const auto outcome = reply ? rpc::decode_outcome(*reply) : unanswered;
  if (!outcome) return {{OutcomeKind::kUnknown, {}, outcome.error()}};
  vfs::Commit commit{*outcome};
  if (outcome->kind != OutcomeKind::kCommitted) return commit;
  const std::uint32_t wait = std::max(ms_until(change.published_by()), kPublishMs);
  const auto published = server::ask_owner(
      place, {.op = rpc::Op::kWaitIndex, .number = outcome->id.index.value, .timeout_ms = wait}, wait);
  if (!published) commit.outcome.error = published.error();
  commit.published = published.has_value();
  return commit;
}

}  // namespace ext
