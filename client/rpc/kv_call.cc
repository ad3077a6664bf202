// See kv_call.h.
#include "client/rpc/kv_call.h"

#include <algorithm>
#include <utility>

#include "kv/siblings.h"

namespace rpc {

base::Error malformed_kv() {
  return base::make_error(base::Code::kProtocol,
                          "malformed request to the key/value store: use the program and the library of one version");
}

bool is_version(const std::string& text) {
  return text.size() == kv::kVersionSize && text.find_first_not_of("0123456789abcdef") == std::string::npos;
}

base::Bytes encode(const KvRequest& request) {
  base::Writer out;
  out.u8(request.options.copies);
  out.u8(request.options.acks);
  out.u8(request.options.reads);
  out.u64(request.options.ttl_ms);
  out.u8(request.value ? 1 : 0);
  if (request.value) base::put_value(out, *request.value);
  out.u8(request.replaces ? 1 : 0);
  if (request.replaces)
    for (const std::string& version : *request.replaces) out.text(version);
  return out.take();
}

base::Result<KvRequest> decode_kv_request(base::ByteView bytes) {
  base::Reader in(bytes);
  KvRequest request;
  kv::Options& options = request.options;
  options.copies = in.u8();
  options.acks = in.u8();
  options.reads = in.u8();
  options.ttl_ms = in.u64();
  const std::uint8_t has_value = in.u8();
  if (has_value == 1) request.value = base::get_value(in);
  const std::uint8_t has_siblings = in.u8();
  if (has_siblings == 1) request.replaces.emplace();
  while (has_siblings == 1 && in.ok() && in.remaining() > 0) {
    request.replaces->push_back(in.text());
    if (!is_version(request.replaces->back()) || request.replaces->size() > kReplacesMax) in.fail();
  }
  const auto [least, most] = std::minmax({options.copies, options.acks, options.reads});
  if (!in.at_end() || std::max(has_value, has_siblings) > 1 || least < 1 || most > kv::kCopiesMax ||
      options.ttl_ms > kv::kTtlMaxMs)
    return malformed_kv();
  return request;
}

base::Bytes encode(const KvRows& rows) {
  base::Writer out;
  out.u8(rows.more ? 1 : 0);
  for (const KvRow& row : rows.rows) {
    out.text(row.key);
    base::put_value(out, row.value);
    out.u8(static_cast<std::uint8_t>(row.copies));
    out.u8(row.expires_in_ms ? 1 : 0);
    if (row.expires_in_ms) out.u64(static_cast<std::uint64_t>(*row.expires_in_ms));
  }
  return out.take();
}

base::Result<KvRows> decode_kv_rows(base::ByteView bytes) {
  base::Reader in(bytes);
  KvRows rows;
  rows.more = in.u8() == 1;
  while (in.ok() && in.remaining() > 0) {
    KvRow& row = rows.rows.emplace_back();
    row.key = in.text();
    row.value = base::get_value(in);
    row.copies = in.u8();
    if (in.u8() == 1) row.expires_in_ms = static_cast<std::int64_t>(in.u64());
  }
  if (!in.ok() || (rows.more && rows.rows.empty())) return malformed_kv();
  return rows;
}

}  // namespace rpc
