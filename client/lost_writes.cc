// The writes that cannot simply be sent again when the owner of the node ends (R16). An attached process asks the next owner what
// became of them:
//
//   a command        takes a ticket first, and asks for the answer to that ticket
//   a drop           looks whether the database is still there
//   a fenced request is sent again; if its lock went with the owner, the answer that the first attempt kept decides
#include "cache/answers.h"
#include "client/exchange.h"
#include "client/older_node.h"

namespace client {
namespace {

using base::Code;
using rpc::Op;

// Nothing: no answer is kept under the key of the request.
base::Result<std::optional<base::Bytes>> kept_answer(Connection& node, const rpc::Call& call) {
  HQL_ASSIGN(request, exec::decode_request(call.request));
  HQL_TRY(node.ask({.op = Op::kBarrier, .timeout_ms = call.timeout_ms}));
  HQL_ASSIGN(id, listed_id(node, call.text));
  if (!id) return base::make_error(Code::kNotFound, "no database \"" + call.text + "\"");
  HQL_ASSIGN(reply, node.ask({.op = Op::kCacheGet, .text = cache::kAnswers, .key = exec::answer_key(id, request)}));
  HQL_ASSIGN(found, rpc::decode_found(reply));
  const auto* const blob = std::get_if<base::Blob>(&found.value);
  const auto answer = blob != nullptr ? exec::answer_kept_in(blob->bytes, request) : std::nullopt;
  return answer ? std::optional(base::copy_of(*answer)) : std::nullopt;
}

}  // namespace

base::Status Exchange::prepare_recovery(base::Micros deadline) {
  if (client_.traits().transport != Transport::kSocket || !client_.traits().fails_over || is_submitted_) return {};
  if (call_.op == Op::kApply || call_.op == Op::kApplyReserved) {
    CHECK(!lost_);
    const Reply ticket = connection_->ask({.op = Op::kReserveCommand, .timeout_ms = ms_until(deadline)});
    if (!ticket && !is_older_node(ticket.error())) return ticket.error();
    call_.op = ticket ? Op::kApplyReserved : Op::kApply;
    if (ticket) call_.key = base::text_of(*ticket);
  }
  // Only an owner that serves, and has the whole log, can tell.
  if (lost_ && (call_.op == Op::kFindCommand || call_.op == Op::kDrop))
    HQL_TRY(connection_->ask({.op = Op::kBarrier, .timeout_ms = ms_until(deadline)}));
  if (call_.op != Op::kDrop) return {};
  // A drop names the id of its database. So a first attempt that comes late finds it gone, and does no harm.
  HQL_ASSIGN(id, listed_id(*connection_, call_.text));
  if (!lost_) dropped_ = id;
  if (id && id != dropped_) finish(base::Bytes());  // the name has been used again
  return {};
}

void Exchange::recover(const base::Error& error) {
  CHECK(state_ == State::kSent);
  if (error.code == Code::kUnknownOutcome && (call_.op == Op::kApplyReserved || dropped_)) {
    lost_ = error;
    if (!dropped_) call_.op = Op::kFindCommand;
    return fail_over(error);
  }
  if (!lost_ || !connection_->is_open()) return;
  if (call_.op == Op::kFindCommand) {
    if (error.code != Code::kNotFound) return finish(is_older_node(error) ? *lost_ : error);  // the command's own error
    lost_.reset();
    call_.op = Op::kApply;
    return send_again(
        base::make_error(Code::kTimeout,
                         "the owner of the node ended during the call, and no time was left to repeat it; not applied"),
        0);
  }
  if (dropped_ && error.code == Code::kNotFound) return finish(base::Bytes());
  if (call_.op != Op::kExecute || error.code != Code::kFenced || !rpc::changes(call_)) return;
  // The lock is lost for ever, so the first attempt cannot commit any more.
  const auto kept = kept_answer(*connection_, call_);
  if (!kept) return fail_over(*lost_);
  finish(*kept ? Reply(rpc::encode(rpc::Executed{{}, false, **kept})) : error);
}

}  // namespace client
