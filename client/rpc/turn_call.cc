// The bytes of attached_call.h that concern the pipeline.
#include <cstring>

#include "client/rpc/attached_call.h"
#include "node/id_codec.h"
#include "pages/body.h"

namespace rpc {
namespace {

using base::Reader;
using base::Result;
using base::Writer;

constexpr std::uint8_t kModeMax = static_cast<std::uint8_t>(vfs::PipelineMode::kFull);
constexpr std::uint8_t kNoMode = 0xff;
constexpr std::size_t kOriginSize = 24;
constexpr std::size_t kTurnOverhead = 160;  // about what a turn takes besides its patches
constexpr std::size_t kPatchHeadMax = 9;
enum LockFlag : std::uint8_t { kReserves = 1, kMigrates = 2, kFenced = 4 };
enum ChangeFlag : std::uint8_t { kAlone = 1, kOfExecutor = 2, kOthersWait = 4 };
enum CommitFlag : std::uint8_t { kPublished = 1, kHasDigest = 2, kHasHeader = 4 };

base::Error malformed() { return base::make_error(base::Code::kProtocol, "malformed bytes about a turn to write"); }

void write_header(Writer& out, const vfs::WalIndexHeader& header) {
  out.raw({reinterpret_cast<const std::byte*>(&header), sizeof header});
}

vfs::WalIndexHeader read_header(Reader& in) {
  vfs::WalIndexHeader header;
  if (const base::ByteView bytes = in.raw(sizeof header); in.ok()) std::memcpy(&header, bytes.data(), sizeof header);
  return header;
}

Result<std::shared_ptr<const vfs::Layer>> read_layer(Reader& in) {
  auto layer = std::make_shared<vfs::Layer>();
  layer->group = in.u64();
  HQL_ASSIGN(patches, pages::decode_body_patches(in, 0));
  layer->pages.reserve(patches.size());
  const auto all = std::make_shared<const std::vector<pages::Patch>>(std::move(patches));  // shared by the pages
  for (const pages::Patch& patch : *all) layer->pages.push_back({{all, &patch}});
  return std::shared_ptr<const vfs::Layer>(std::move(layer));
}

}  // namespace

base::Bytes encode(const vfs::LockRequest& wish) {
  Writer out;
  out.u8(wish.mode ? static_cast<std::uint8_t>(*wish.mode) : kNoMode);
  out.u8(static_cast<std::uint8_t>((wish.reserves ? kReserves : 0) | (wish.migrates ? kMigrates : 0) |
                                   (wish.fence != 0 ? kFenced : 0)));
  if (wish.fence != 0) out.u64(wish.fence);
  return out.take();
}

Result<vfs::LockRequest> decode_lock_request(base::ByteView bytes) {
  Reader in(bytes);
  const std::uint8_t mode = in.u8();
  const std::uint8_t flags = in.u8();
  vfs::LockRequest wish;
  if ((flags & kFenced) != 0) wish.fence = in.u64();
  if (!in.at_end() || (mode > kModeMax && mode != kNoMode) || flags > (kReserves | kMigrates | kFenced) ||
      ((flags & kFenced) != 0 && wish.fence == 0))
    return malformed();
  if (mode != kNoMode) wish.mode = static_cast<vfs::PipelineMode>(mode);
  wish.reserves = (flags & kReserves) != 0;
  wish.migrates = (flags & kMigrates) != 0;
  return wish;
}

base::Bytes encode(const Turn& turn) {
  const vfs::Tip& tip = turn.tip;
  Writer out;
  std::size_t size = kTurnOverhead;
  for (const auto& layer : tip.layers)
    for (const vfs::Layer::Page& page : layer->pages) size += page.patch->body.size() + kPatchHeadMax;
  out.buffer().reserve(size);
  out.raw(encode(turn.ticket));
  out.u64(tip.grant.term.value);
  out.u64(tip.grant.lease.value);
  out.u8(static_cast<std::uint8_t>(tip.mode));
  node::write_log_id(out, tip.published);
  write_header(out, tip.header.value_or(vfs::WalIndexHeader()));
  out.u64(tip.digest);
  out.u32(tip.page_count);
  for (const auto& layer : tip.layers) {
    out.u64(layer->group);
    out.varint(layer->pages.size());
    pages::PageNo previous = 0;
    for (const vfs::Layer::Page& page : layer->pages) pages::encode_body_patch(out, *page.patch, previous);
  }
  return out.take();
}

Result<Turn> decode_turn(base::ByteView bytes) {
  Reader in(bytes);
  Turn turn;
  HQL_ASSIGN(ticket, decode_origin(in.raw(kOriginSize)));
  turn.ticket = ticket;
  vfs::Tip& tip = turn.tip;
  tip.grant.term = base::Term{in.u64()};
  tip.grant.lease = base::LeaseId{in.u64()};
  const std::uint8_t mode = in.u8();
  tip.published = node::read_log_id(in);
  tip.header = read_header(in);
  tip.digest = in.u64();
  tip.page_count = in.u32();
  if (!in.ok() || mode > kModeMax) return malformed();
  tip.mode = static_cast<vfs::PipelineMode>(mode);
  while (!in.at_end()) {
    auto layer = read_layer(in);
    if (!layer) return malformed();
    tip.layers.push_back(std::move(*layer));
  }
  return turn;
}

base::Bytes encode(const vfs::Change& change) {
  Writer out;
  out.u8((change.alone ? kAlone : 0) | (change.of_executor ? kOfExecutor : 0) | (change.others_wait ? kOthersWait : 0));
  out.raw(encode_commit(change.tx, change.changed));
  return out.take();
}

Result<vfs::Change> decode_change(base::ByteView bytes) {
  Reader in(bytes);
  const std::uint8_t flags = in.u8();
  if (!in.ok() || flags > (kAlone | kOfExecutor | kOthersWait)) return malformed();
  HQL_ASSIGN(commit, decode_attached_commit(in.raw(in.remaining())));
  return vfs::Change{std::move(commit.tx), std::move(commit.changed), (flags & kAlone) != 0, (flags & kOfExecutor) != 0,
                     (flags & kOthersWait) != 0};
}

base::Bytes encode(const vfs::Commit& commit) {
  Writer out;
  out.u8((commit.published ? kPublished : 0) | (commit.digest ? kHasDigest : 0) | (commit.header ? kHasHeader : 0));
  if (commit.digest) out.u64(*commit.digest);
  if (commit.header) write_header(out, *commit.header);
  out.raw(encode(commit.outcome));
  return out.take();
}

Result<vfs::Commit> decode_commit(base::ByteView bytes) {
  Reader in(bytes);
  vfs::Commit commit;
  const std::uint8_t flags = in.u8();
  commit.published = (flags & kPublished) != 0;
  if ((flags & kHasDigest) != 0) commit.digest = in.u64();
  if ((flags & kHasHeader) != 0) commit.header = read_header(in);
  if (!in.ok() || flags > (kPublished | kHasDigest | kHasHeader)) return malformed();
  HQL_ASSIGN(outcome, decode_outcome(in.raw(in.remaining())));
  commit.outcome = std::move(outcome);
  return commit;
}

base::Bytes encode(const LostCommit& lost) {
  Writer out;
  out.u64(lost.db.value);
  node::write_log_id(out, lost.after);
  node::write_log_id(out, lost.through);
  out.raw(encode(lost.ticket));
  return out.take();
}

Result<LostCommit> decode_lost_commit(base::ByteView bytes) {
  Reader in(bytes);
  LostCommit lost;
  lost.db = base::DatabaseId{in.u64()};
  lost.after = node::read_log_id(in);
  lost.through = node::read_log_id(in);
  if (!in.ok()) return malformed();
  HQL_ASSIGN(ticket, decode_origin(in.raw(in.remaining())));
  lost.ticket = ticket;
  return lost;
}

}  // namespace rpc
