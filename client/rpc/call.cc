// The bytes of client/rpc/call.h.
#include "client/rpc/call.h"

#include <algorithm>
#include <iterator>

namespace rpc {
namespace {

base::Error malformed(const std::string& what) {
  return base::make_error(base::Code::kProtocol,
                          "malformed " + what + ": use the program and the library of one version");
}

}  // namespace

Call freshen_call(const std::string& database, const vfs::ReadLevel& level, std::uint32_t timeout_ms) {
  return {.op = Op::kFreshen, .text = database, .timeout_ms = timeout_ms, .key = vfs::to_string(level)};
}

bool changes(const Call& call) {
  const Effect effect = operation(call.op).effect;
  return (effect == Effect::kWrites || effect == Effect::kActs) && call.once != Once::kOnlyReads;
}

base::Error final_error(const Call& call, const std::optional<base::Error>& lost, const base::Error& last) {
  const bool reads = !changes(call);
  if (reads && last.code == base::Code::kUnknownOutcome) return {base::Code::kTimeout, last.message, 0, last.facts};
  // The executor looks for the first attempt's answer before it runs a statement.
  const bool decided = last.code == base::Code::kSql || last.code == base::Code::kCommitted;
  if (!lost || reads || decided || last.code == base::Code::kUnknownOutcome) return last;
  return base::make_error(base::Code::kUnknownOutcome,
                          lost->message + "; whether it was applied is not known: asking again ended with HQL_" +
                              std::string(base::code_info(last.code).name));
}

base::Bytes encode(const Call& call) {
  const unsigned has = operation(call.op).arguments;
  base::Writer out;
  out.u8(static_cast<std::uint8_t>(call.op));
  if ((has & kText) != 0) out.text(call.text);
  if ((has & kNumber) != 0) out.u64(call.number);
  if ((has & kTimeout) != 0) out.u32(call.timeout_ms);
  if ((has & kRequest) != 0) out.blob(call.request);
  if ((has & kKey) != 0) out.text(call.key);
  if ((has & kWait) != 0) out.u32(call.wait_ms);
  return out.take();
}

base::Result<Call> decode_call(base::ByteView bytes) {
  base::Reader in(bytes);
  const std::uint8_t op = in.u8();
  const auto refused = [op] { return malformed("request (operation " + std::to_string(op) + ")"); };
  if (op < 1 || op > std::size(kOperations)) return refused();
  Call call;
  call.op = static_cast<Op>(op);
  const unsigned has = operation(call.op).arguments;
  if ((has & kText) != 0) call.text = in.text();
  if ((has & kNumber) != 0) call.number = in.u64();
  if ((has & kTimeout) != 0) call.timeout_ms = in.u32();
  if ((has & kRequest) != 0) call.request = base::copy_of(in.blob());
  if ((has & kKey) != 0) call.key = in.text();
  if ((has & kWait) != 0) call.wait_ms = in.u32();
  if (!in.at_end()) return refused();
  return call;
}

base::Bytes encode(const Executed& executed) {
  base::Writer out;
  out.u64(executed.committed.value);
  out.u8(executed.rows_lost ? 1 : 0);
  out.blob(executed.answer);
  return out.take();
}

base::Result<Executed> decode_executed(base::ByteView bytes) {
  base::Reader in(bytes);
  Executed executed;
  executed.committed = base::Index{in.u64()};
  const std::uint8_t rows_lost = in.u8();
  executed.rows_lost = rows_lost == 1;
  executed.answer = base::copy_of(in.blob());
  if (!in.at_end() || rows_lost > 1) return malformed("reply");
  return executed;
}

base::Result<exec::Answer> answer_in(base::ByteView reply, const exec::Request& request) {
  HQL_ASSIGN(executed, decode_executed(reply));
  HQL_ASSIGN(answer, exec::decode_answer(executed.answer));
  if (exec::returns_rows(request) && answer.json.empty())
    return exec::without_results(request.kind, answer, exec::why_lost(executed.rows_lost));
  return std::move(answer);
}

base::Bytes encode_number(std::uint64_t number) {
  base::Writer out;
  out.u64(number);
  return out.take();
}

base::Result<std::uint64_t> decode_number(base::ByteView bytes) {
  base::Reader in(bytes);
  const std::uint64_t number = in.u64();
  if (!in.at_end()) return malformed("reply");
  return number;
}

base::Bytes encode_value(const base::Value& value) {
  base::Writer out;
  base::put_value(out, value);
  return out.take();
}

base::Result<base::Value> decode_value(base::ByteView bytes) {
  base::Reader in(bytes);
  base::Value value = base::get_value(in);
  if (!in.at_end()) return malformed("reply");
  return value;
}

base::Bytes encode(const Found& found) {
  base::Writer out;
  out.u64(found.seen.value);
  base::put_value(out, found.value);
  return out.take();
}

base::Result<Found> decode_found(base::ByteView bytes) {
  base::Reader in(bytes);
  Found found;
  found.seen = base::Index{in.u64()};
  found.value = base::get_value(in);
  if (!in.at_end()) return malformed("reply");
  return found;
}

base::Bytes encode(const Fresh& fresh) {
  base::Writer out;
  out.u64(fresh.decided.value);
  out.u32(static_cast<std::uint32_t>(std::clamp<base::Micros>(fresh.left, 0, UINT32_MAX)));
  return out.take();
}

base::Result<Fresh> decode_fresh(base::ByteView bytes) {
  base::Reader in(bytes);
  const Fresh fresh{base::Index{in.u64()}, in.u32()};
  if (!in.at_end()) return malformed("reply");
  return fresh;
}

}  // namespace rpc
