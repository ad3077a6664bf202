// See attached_call.h.
#include "client/rpc/attached_call.h"

#include "base/error_bytes.h"
#include "node/id_codec.h"
#include "pages/body.h"

namespace rpc {
namespace {

using base::Reader;
using base::Result;
using base::Writer;

constexpr std::size_t kChangedPageSize = 20;

base::Error malformed() { return base::make_error(base::Code::kProtocol, "malformed bytes about a write transaction"); }

}  // namespace

base::Bytes encode(const WriteBegun& begun) {
  Writer out;
  out.u64(begun.grant.term.value);
  out.u64(begun.grant.lease.value);
  node::write_log_id(out, begun.grant.apply_through);
  node::write_log_id(out, begun.state.last);
  out.u64(begun.state.digest);
  out.u32(begun.state.page_count);
  return out.take();
}

Result<WriteBegun> decode_write_begun(base::ByteView bytes) {
  Reader in(bytes);
  WriteBegun begun;
  begun.grant.term = base::Term{in.u64()};
  begun.grant.lease = base::LeaseId{in.u64()};
  begun.grant.apply_through = node::read_log_id(in);
  begun.state.last = node::read_log_id(in);
  begun.state.digest = in.u64();
  begun.state.page_count = in.u32();
  if (!in.at_end()) return malformed();
  return begun;
}

base::Bytes encode_changed(std::span<const vfs::ChangedPage> changed) {
  Writer out;
  out.u32(static_cast<std::uint32_t>(changed.size()));
  for (const vfs::ChangedPage& page : changed) {
    out.u32(page.page);
    out.u64(page.before);
    out.u64(page.after);
  }
  return out.take();
}

Result<std::vector<vfs::ChangedPage>> read_changed(Reader& in) {
  const std::size_t count = in.u32();
  if (!in.ok() || count > in.remaining() / kChangedPageSize) return malformed();
  std::vector<vfs::ChangedPage> changed(count);
  for (vfs::ChangedPage& page : changed) page = {in.u32(), in.u64(), in.u64()};
  return changed;
}

base::Bytes encode_commit(const pages::Tx& tx, const std::vector<vfs::ChangedPage>& changed) {
  Writer out;
  out.buffer() = encode_changed(changed);
  // Not compressed: the next writer waits meanwhile, and the owner compresses the whole group.
  base::Bytes body = pages::encode_body(tx.requests, tx.patches);
  out.raw(pages::encode_with_body(tx, {.compressed = false, .plain_size = body.size(), .bytes = std::move(body)}));
  return out.take();
}

Result<AttachedCommit> decode_attached_commit(base::ByteView bytes) {
  Reader in(bytes);
  HQL_ASSIGN(changed, read_changed(in));
  HQL_ASSIGN(tx, pages::decode_tx(in.raw(in.remaining())));
  AttachedCommit commit;
  commit.changed = std::move(changed);
  commit.tx = std::move(tx);
  return commit;
}

base::Bytes encode(const vfs::Outcome& outcome) {
  Writer out;
  out.u8(static_cast<std::uint8_t>(outcome.kind));
  node::write_log_id(out, outcome.id);
  base::write_error(out, outcome.error);
  return out.take();
}

Result<vfs::Outcome> decode_outcome(base::ByteView bytes) {
  Reader in(bytes);
  vfs::Outcome outcome;
  const std::uint8_t kind = in.u8();
  outcome.id = node::read_log_id(in);
  outcome.error = base::read_error(in);
  if (!in.at_end() || kind > static_cast<std::uint8_t>(vfs::OutcomeKind::kUnknown)) return malformed();
  outcome.kind = static_cast<vfs::OutcomeKind>(kind);
  return outcome;
}

base::Bytes encode(const base::Origin& origin) {
  Writer out;
  node::write_origin(out, origin);
  return out.take();
}

Result<base::Origin> decode_origin(base::ByteView bytes) {
  Reader in(bytes);
  const base::Origin origin = node::read_origin(in);
  if (!in.at_end()) return malformed();
  return origin;
}

base::Bytes encode(const vfs::AttachedDatabaseInfo& info) {
  Writer out;
  out.u64(info.id.value);
  out.u32(info.page_size);
  return out.take();
}

Result<vfs::AttachedDatabaseInfo> decode_database_info(base::ByteView bytes) {
  Reader in(bytes);
  vfs::AttachedDatabaseInfo info;
  info.id = base::DatabaseId{in.u64()};
  info.page_size = in.u32();
  if (!in.at_end()) return malformed();
  return info;
}

}  // namespace rpc
