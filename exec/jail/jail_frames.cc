// See jail_frames.h.
#include "exec/jail/jail_frames.h"

#include <utility>

#include "base/error_bytes.h"
#include "node/id_codec.h"

namespace exec {
namespace {

using base::Reader;
using base::Writer;

constexpr std::uint8_t kResult = 5;  // behind the stages
constexpr std::size_t kResultSizeMin = 25;

base::Error malformed() {
  return base::make_error(base::Code::kProtocol, "malformed bytes between a node and its jail");
}

void put_result(Writer& out, const node::BatchResult& result) {
  out.u8(static_cast<std::uint8_t>(result.outcome.kind));
  node::write_log_id(out, result.outcome.id);
  base::write_error(out, result.outcome.error);
  out.u8(result.changed ? 1 : 0);
  node::write_log_id(out, result.snapshot);
  out.u32(static_cast<std::uint32_t>(result.results.size()));
  for (const node::ExecuteResult& each : result.results) {
    node::write_origin(out, each.origin);
    out.u8(each.body ? 1 : 0);
    if (each.body) {
      out.blob(*each.body);
    } else {
      base::write_error(out, each.body.error());
    }
  }
}

std::optional<node::BatchResult> get_result(Reader& in) {
  node::BatchResult result;
  const std::uint8_t kind = in.u8();
  if (kind > static_cast<std::uint8_t>(vfs::OutcomeKind::kUnknown)) return std::nullopt;
  result.outcome.kind = static_cast<vfs::OutcomeKind>(kind);
  result.outcome.id = node::read_log_id(in);
  result.outcome.error = base::read_error(in);
  result.changed = in.u8() != 0;
  result.snapshot = node::read_log_id(in);
  const std::size_t count = in.u32();
  if (count > in.remaining() / kResultSizeMin) return std::nullopt;
  for (std::size_t i = 0; i < count; ++i) {
    node::ExecuteResult each;
    each.origin = node::read_origin(in);
    if (in.u8() != 0) {
      each.body = base::copy_of(in.blob());
    } else {
      each.body = base::read_error(in);
    }
    result.results.push_back(std::move(each));
  }
  return result;
}

}  // namespace

base::Bytes encode(const JailBatch& batch) {
  Writer out;
  out.text(batch.database);
  out.u64(batch.id.value);
  for (const node::ExecuteRequest& request : batch.requests) {
    node::write_origin(out, request.origin);
    out.u64(static_cast<std::uint64_t>(request.deadline));
    out.blob(request.body);
  }
  return out.take();
}

base::Result<JailBatch> decode_jail_batch(base::ByteView bytes) {
  Reader in(bytes);
  JailBatch batch;
  batch.database = in.text();
  batch.id = base::DatabaseId(in.u64());
  while (in.ok() && !in.at_end()) {
    node::ExecuteRequest request;
    request.origin = node::read_origin(in);
    request.deadline = static_cast<base::Micros>(in.u64());
    request.body = base::copy_of(in.blob());
    batch.requests.push_back(std::move(request));
  }
  if (!in.ok()) return malformed();
  return batch;
}

base::Bytes encode(const JailWord& word) {
  Writer out;
  out.u8(word.result ? kResult : static_cast<std::uint8_t>(word.progress.stage));
  if (word.result) {
    put_result(out, *word.result);
  } else {
    out.u32(word.progress.request);
    out.u64(static_cast<std::uint64_t>(word.progress.until));
  }
  return out.take();
}

base::Result<JailWord> decode_jail_word(base::ByteView bytes) {
  Reader in(bytes);
  JailWord word;
  const std::uint8_t kind = in.u8();
  if (kind == kResult) {
    word.result = get_result(in);
    if (!word.result) return malformed();
  } else {
    if (kind < static_cast<std::uint8_t>(Stage::kReady) || kind > static_cast<std::uint8_t>(Stage::kProposes))
      return malformed();
    word.progress = {static_cast<Stage>(kind), in.u32(), static_cast<base::Micros>(in.u64())};
  }
  if (!in.at_end()) return malformed();
  return word;
}

}  // namespace exec
