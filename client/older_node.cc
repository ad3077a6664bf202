// See older_node.h.
#include "client/older_node.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "cache/answers.h"
#include "node/node.h"

namespace client {
namespace {

using base::Code;
using rpc::Op;
using vfs::OutcomeKind;

Reply wait_readable(Connection& node, rpc::Call call) {
  call.op = base::Index(call.number) == rpc::kAcknowledged ? Op::kBarrier : Op::kWaitIndex;
  HQL_ASSIGN(reply, node.ask(call));
  return call.op == Op::kBarrier ? std::move(reply) : rpc::encode_number(call.number);
}

Reply find_database(Connection& node, const rpc::Call& call) {
  HQL_TRY(node.ask({.op = Op::kWaitIndex, .number = 0, .timeout_ms = call.timeout_ms}));
  HQL_ASSIGN(status, rpc::brief_status(adapting(node)));
  if (status["backup"].is_object() && status["backup"]["restoring"] == true)
    return base::make_error(Code::kBusy, "the databases are being restored from a backup; try again in a while");
  HQL_ASSIGN(listed, listed_id(node, call.text));
  if (!listed) HQL_TRY(rpc::wait_readable(adapting(node), {call.text}, rpc::kAcknowledged, call.timeout_ms));
  HQL_ASSIGN(id, listed ? listed : listed_id(node, call.text));
  return rpc::reply_of(id ? vfs::Presence(vfs::Present{id}) : vfs::Absent{});
}

// Every level but `local` runs as `linearizable`.
Reply freshen(Connection& node, const rpc::Call& call) {
  if (call.key == vfs::to_string(vfs::ReadLevel())) {
    HQL_ASSIGN(id, listed_id(node, call.text));
    if (id) HQL_TRY(node.ask({.op = Op::kExpectWrite, .number = id.value}));
    return rpc::encode(rpc::Fresh());
  }
  const Op wait = call.text == rpc::kNoDatabase ? Op::kBarrier : Op::kWaitReadable;
  HQL_ASSIGN(reply, adapting(node)({wait, call.text, rpc::kAcknowledged.value, call.timeout_ms}));
  HQL_ASSIGN(index, rpc::decode_number(reply));
  if (call.request.empty()) return rpc::encode(rpc::Fresh{base::Index(index)});
  HQL_ASSIGN(read, rpc::decode_call(call.request));
  return adapting(node)(read);
}

}  // namespace

rpc::AskNode adapting(Connection& node) {
  return [&node](const rpc::Call& call) { return adapt_reply(node, call, node.ask(call)); };
}

Reply adapt_reply(Connection& node, const rpc::Call& call, Reply reply) {
  // It has taken the pattern for a part of the cache's name, and found no rows. The callers apply the pattern too.
  if (call.op == Op::kEntries && reply && call.text.find('\0') != std::string::npos &&
      base::text_of(*reply).rfind("\"glob\"") == std::string_view::npos)
    return node.ask({Op::kEntries, call.text.substr(0, call.text.find('\0')), call.number});
  if (call.op == Op::kQuery && failed_with(reply, Code::kArgument) && call.key == vfs::to_string(vfs::kCurrent))
    return node.ask(
        {Op::kQuery, call.text, call.number, call.timeout_ms, call.request, vfs::to_string(vfs::kLinearizable)});
  if (reply || !is_older_node(reply.error())) return reply;
  if (call.op == Op::kWaitReadable) return wait_readable(node, call);
  if (call.op == Op::kFindDatabase) return find_database(node, call);
  if (call.op == Op::kFreshen) return freshen(node, call);
  if (call.op == Op::kTruncateWal) return node.ask({Op::kCheckpoint, call.text, 0, call.timeout_ms});
  return reply;
}

// Every release answers a look-up with its applied index. One in this cache never waits.
std::optional<base::Index> index_of_older_node(Connection& node) {
  const Reply reply = node.ask({.op = Op::kCacheGet, .text = cache::kAnswers});
  const auto found = reply ? rpc::decode_found(*reply) : reply.error();
  return found && found->seen != node::kAgeUnknown ? std::optional(found->seen) : std::nullopt;
}

base::Result<base::DatabaseId> listed_id(Connection& node, const std::string& database) {
  const Reply reply = node.ask({.op = Op::kDatabase, .text = database});
  if (failed_with(reply, Code::kNotFound)) return base::DatabaseId();
  HQL_ASSIGN(info, reply ? rpc::decode_database_info(*reply) : reply.error());
  return info.id;
}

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

vfs::Commit commit_at_old_owner(const AskOnLine& ask, Client& owner, const vfs::Change& change,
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
  const auto published =
      owner.ask({.op = rpc::Op::kWaitIndex, .number = outcome->id.index.value, .timeout_ms = wait}, wait);
  if (!published) commit.outcome.error = published.error();
  commit.published = published.has_value();
  return commit;
}

}  // namespace client
