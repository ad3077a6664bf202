// See owner_writes.h.
#include "ext/owner_writes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "cache/answers.h"
#include "client/rpc/attached_call.h"
#include "ext/owner_line.h"
#include "server/idle_lines.h"
#include "server/service/ask.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;
using server::NodePlace;

template <class T>
bool failed_with(const Result<T>& result, Code code) {
  return !result && result.error().code == code;
}

// With the time that is left.
Result<Bytes> ask_until(const NodePlace& place, rpc::Call call, Micros deadline) {
  call.timeout_ms = std::max<std::uint32_t>(1, ms_until(deadline));
  return server::ask_owner(place, call, call.timeout_ms);
}

base::Error absent() {
  return base::make_error(
      Code::kTimeout, "the owner of the node ended during the call, and no time was left to repeat it; not applied");
}

// Nothing: the command is absent. An owner that stops, or ends too, cannot tell. So this asks until the deadline.
std::optional<Result<Bytes>> find_command(const NodePlace& place, rpc::Call call, base::Error lost, Micros deadline) {
  call.op = rpc::Op::kFindCommand;
  while (base::now() < deadline) {
    // It waits for an owner that serves.
    if (const auto serves = ask_until(place, {.op = rpc::Op::kBarrier}, deadline); !serves) {
      if (!failed_with(serves, Code::kStopped)) break;
      server::wait_for_next_owner();
      continue;
    }
    const auto line = server::line_to(place.data_dir, ms_until(deadline));
    if (!line) continue;
    call.timeout_ms = ms_until(deadline);
    auto reply = server::ask(**line, call, call.timeout_ms);
    if (!(*line)->connected()) continue;
    if (failed_with(reply, Code::kProtocol)) break;  // an older owner
    return failed_with(reply, Code::kNotFound) ? std::nullopt : std::optional(std::move(reply));
  }
  return Result<Bytes>(std::move(lost));
}

Result<Bytes> apply(const NodePlace& place, const rpc::Call& request, Micros deadline) {
  rpc::Call call = request;
  call.op = rpc::Op::kApplyReserved;
  do {
    auto line = server::take_idle_line(place.data_dir);
    const bool was_idle = line != nullptr;
    if (!was_idle) {
      HQL_ASSIGN(made, server::line_to_owner(place, std::max<std::uint32_t>(1, ms_until(deadline))));
      line = std::move(made);
    }
    call.timeout_ms = ms_until(deadline);
    const auto ticket =
        server::ask(*line, {.op = rpc::Op::kReserveCommand, .timeout_ms = call.timeout_ms}, call.timeout_ms);
    if (!line->connected() || (was_idle && failed_with(ticket, Code::kStopped))) {
      server::close_idle_lines(place.data_dir);
      server::wait_for_next_owner();
      continue;
    }
    if (failed_with(ticket, Code::kProtocol)) return ask_until(place, request, deadline);  // an older owner
    if (!ticket) return ticket.error();
    call.key = base::text_of(*ticket);
    auto reply = server::ask(*line, call, call.timeout_ms);
    if (failed_with(reply, Code::kNotStarted) && !line->connected()) continue;
    if (reply) server::keep_idle_line(place.data_dir, std::move(line));
    if (!failed_with(reply, Code::kUnknownOutcome)) return reply;
    if (auto found = find_command(place, call, reply.error(), deadline)) return std::move(*found);
  } while (base::now() < deadline);
  return absent();
}

// {}: the owner has no such database.
Result<base::DatabaseId> id_of(const NodePlace& place, const std::string& database, Micros deadline) {
  const auto reply = ask_until(place, {.op = rpc::Op::kDatabase, .text = database}, deadline);
  if (failed_with(reply, Code::kNotFound)) return base::DatabaseId();
  HQL_ASSIGN(info, reply ? rpc::decode_database_info(*reply) : reply.error());
  return info.id;
}

// A drop names the id of its database. So a first attempt that comes late finds it gone, and does no harm.
Result<Bytes> drop(const NodePlace& place, const rpc::Call& request, Micros deadline) {
  HQL_ASSIGN(id, id_of(place, request.text, deadline));
  auto first = ask_until(place, request, deadline);
  if (!id || !failed_with(first, Code::kUnknownOutcome) || base::now() >= deadline) return first;
  const bool current = ask_until(place, {.op = rpc::Op::kBarrier}, deadline).has_value();
  const auto present = current ? id_of(place, request.text, deadline) : first.error();
  if (!present) return first;
  if (*present && *present != id) return Bytes();  // the name has been used again
  const auto again = ask_until(place, request, deadline);
  return again || failed_with(again, Code::kNotFound) ? Bytes() : std::move(first);
}

// Nothing: no answer is kept under the key of the request.
Result<std::optional<Bytes>> kept_answer(const NodePlace& place, const std::string& database,
                                         const exec::Request& request, Micros deadline) {
  HQL_TRY(ask_until(place, {.op = rpc::Op::kBarrier}, deadline));
  HQL_ASSIGN(id, id_of(place, database, deadline));
  if (!id) return base::make_error(Code::kNotFound, "no database \"" + database + "\"");
  const std::string key = exec::answer_key(id, request);
  HQL_ASSIGN(reply, ask_until(place, {.op = rpc::Op::kCacheGet, .text = cache::kAnswers, .key = key}, deadline));
  HQL_ASSIGN(found, rpc::decode_found(reply));
  const auto* const blob = std::get_if<base::Blob>(&found.value);
  const auto answer = blob != nullptr ? exec::answer_kept_in(blob->bytes, request) : std::nullopt;
  return answer ? std::optional(base::copy_of(*answer)) : std::nullopt;
}

Result<Bytes> execute(const NodePlace& place, const rpc::Call& call, std::uint32_t timeout_ms, Micros deadline) {
  auto first = server::ask_owner(place, call, timeout_ms);
  if (!failed_with(first, Code::kUnknownOutcome) || call.once) return first;
  const auto request = exec::decode_request(call.request);
  if (!request || request->fences.empty() || request->once.empty() || base::now() >= deadline) return first;
  auto again = ask_until(place, call, deadline);
  // An owner that ends may still accept a connection.
  while ((failed_with(again, Code::kUnknownOutcome) || failed_with(again, Code::kStopped)) && base::now() < deadline) {
    server::wait_for_next_owner();
    again = ask_until(place, call, deadline);
  }
  if (again) return again;
  if (!failed_with(again, Code::kFenced)) return rpc::final_error(call, first.error(), again.error());
  // The lock is lost for ever, so the first attempt cannot commit any more.
  const auto kept = kept_answer(place, call.text, *request, deadline);
  if (!kept) return first;
  return *kept ? rpc::encode(rpc::Executed{{}, false, **kept}) : std::move(again);
}

}  // namespace

Result<Bytes> call_owner(const NodePlace& place, const rpc::Call& request, std::uint32_t timeout_ms) {
  const Micros deadline = base::now() + Micros{timeout_ms} * base::kMillisecond;
  switch (request.op) {
    case rpc::Op::kApply:
      return apply(place, request, deadline);
    case rpc::Op::kDrop:
      return drop(place, request, deadline);
    case rpc::Op::kExecute:
      return execute(place, request, timeout_ms, deadline);
    default:
      return server::ask_owner(place, request, timeout_ms);
  }
}

}  // namespace ext
