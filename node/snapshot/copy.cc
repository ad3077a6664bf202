// The bytes of node/snapshot/copy.h.
#include "node/snapshot/copy.h"

#include "base/error_bytes.h"
#include "base/text/c_locale.h"
#include "node/id_codec.h"

namespace node {
namespace {

using base::Reader;
using base::Writer;

base::Error malformed() { return base::make_error(base::Code::kProtocol, "malformed frame of a snapshot transfer"); }

}  // namespace

base::Bytes encode(const CopyRequest& request) {
  Writer out;
  out.u8(static_cast<std::uint8_t>(request.kind));
  out.u64(request.copy);
  out.u64(request.number);
  out.u8(request.fixed ? 1 : 0);
  out.u64(request.db.value);
  out.u64(request.first);
  out.u32(static_cast<std::uint32_t>(request.pages.size()));
  for (const pages::PageNo page : request.pages) out.u32(page);
  return out.take();
}

base::Result<CopyRequest> decode_copy_request(base::ByteView body) {
  Reader in(body);
  CopyRequest request;
  const std::uint8_t kind = in.u8();
  request.copy = in.u64();
  request.number = in.u64();
  const std::uint8_t fixed = in.u8();
  request.db = base::DatabaseId{in.u64()};
  request.first = in.u64();
  const std::uint32_t count = in.u32();
  if (count * sizeof(pages::PageNo) != in.remaining()) return malformed();
  for (std::uint32_t i = 0; i < count; ++i) request.pages.push_back(in.u32());
  if (!in.at_end() || kind < 1 || kind > 5 || fixed > 1) return malformed();
  request.kind = static_cast<CopyRequest::Kind>(kind);
  request.fixed = fixed == 1;
  return request;
}

CopyRequest report_of(const CopyStatus& progress) {
  CopyRequest report;
  report.kind = CopyRequest::Kind::kHashes;
  report.pages = {static_cast<std::uint32_t>(progress.round), progress.databases_done, progress.databases_installed,
                  progress.databases_total};
  for (const std::uint64_t bytes : {progress.bytes_done, progress.bytes_total})
    for (const int shift : {0, 32}) report.pages.push_back(static_cast<std::uint32_t>(bytes >> shift));
  return report;
}

CopyStatus reported_in(const CopyRequest& report) {
  CopyStatus progress;
  const std::vector<std::uint32_t>& words = report.pages;
  if (words.size() < 8) return progress;
  progress.round = static_cast<int>(words[0]);
  progress.databases_done = words[1];
  progress.databases_installed = words[2];
  progress.databases_total = words[3];
  progress.bytes_done = words[4] | std::uint64_t{words[5]} << 32;
  progress.bytes_total = words[6] | std::uint64_t{words[7]} << 32;
  return progress;
}

std::string progress_text(const CopyStatus& progress) {
  const auto in_mib = [](std::uint64_t bytes) { return base::fixed_text(static_cast<double>(bytes) / (1 << 20), 1); };
  std::string text = std::to_string(progress.databases_done) + " of " + std::to_string(progress.databases_total) +
                     " databases, " + in_mib(progress.bytes_done) + " of " + in_mib(progress.bytes_total) + " MiB";
  if (progress.databases_installed > 0)
    return text + "; " + std::to_string(progress.databases_installed) + " installed";
  if (progress.round > 1) text += "; round " + std::to_string(progress.round) + " fetches only what has changed";
  return text;
}

base::Bytes encode(const CopyReply& reply) {
  Writer out;
  out.u64(reply.copy);
  out.u64(reply.number);
  out.u8(reply.body ? 1 : 0);
  if (reply.body) {
    out.raw(*reply.body);
  } else {
    base::write_error(out, reply.body.error());
  }
  return out.take();
}

base::Result<CopyReply> decode_copy_reply(base::ByteView body) {
  Reader in(body);
  CopyReply reply;
  reply.copy = in.u64();
  reply.number = in.u64();
  const std::uint8_t ok = in.u8();
  if (!in.ok() || ok > 1) return malformed();
  if (ok == 1) {
    reply.body = base::copy_of(in.raw(in.remaining()));
    return reply;
  }
  reply.body = base::read_error(in);
  if (!in.at_end()) return malformed();
  return reply;
}

base::Bytes encode(const CopyPlan& plan) {
  Writer out;
  write_catalogue(out, plan.catalogue);
  write_floor(out, plan.floor);
  return out.take();
}

base::Result<CopyPlan> decode_copy_plan(base::ByteView bytes) {
  Reader in(bytes);
  CopyPlan plan;
  HQL_ASSIGN(catalogue, read_catalogue(in));
  HQL_ASSIGN(floor, read_floor(in));
  plan.catalogue = std::move(catalogue);
  plan.floor = std::move(floor);
  if (!in.at_end() || plan.floor.at != plan.catalogue.at || !plan.floor.configuration) return malformed();
  return plan;
}

base::Bytes encode(const CopyHashes& hashes) {
  Writer out;
  out.buffer().reserve(64 + hashes.hashes.size() * 8);
  write_log_id(out, hashes.at);
  out.u64(hashes.digest);
  out.u32(hashes.size);
  for (const std::uint64_t hash : hashes.hashes) out.u64(hash);
  return out.take();
}

base::Result<CopyHashes> decode_copy_hashes(base::ByteView bytes) {
  Reader in(bytes);
  CopyHashes hashes;
  hashes.at = read_log_id(in);
  hashes.digest = in.u64();
  hashes.size = in.u32();
  while (in.ok() && in.remaining() > 0) hashes.hashes.push_back(in.u64());
  if (!in.at_end() || hashes.hashes.size() > kCopyHashesMax) return malformed();
  return hashes;
}

}  // namespace node
