// Wire formats between nodes (docs/internals/formats.md, "Node frames").
#include "node/cluster/hello.h"

#include <algorithm>

#include "base/error_bytes.h"
#include "base/random.h"
#include "node/id_codec.h"
#include "pages/tx.h"

namespace node {
namespace {

using base::Code;
using base::Reader;
using base::Result;
using base::Writer;

constexpr std::size_t kAddressMax = 255;

base::Error malformed(const char* what) {
  return base::make_error(Code::kProtocol, std::string("malformed ") + what + " frame");
}

}  // namespace

base::Bytes encode(const Hello& hello) {
  Writer out;
  out.u8(base::version_of(hello.format));
  out.u64(hello.incarnation.value);
  out.u64(hello.boot);
  write_ballot(out, hello.cluster);
  write_ballot(out, hello.promise);
  out.u64(hello.term.value);
  write_log_id(out, hello.last);
  out.u64(hello.nodes_hash);
  out.u8(hello.damaged);
  out.u8(hello.unsynced);
  out.u8(hello.joins);
  out.u8(hello.learner_only);
  out.text(hello.raft_addr);
  out.text(hello.api_addr);
  if (hello.kv_weight != raft::kKvWeightUsual) out.u8(hello.kv_weight);
  return out.take();
}

std::string too_old(const std::string& node, base::Format known, base::Format used) {
  return node + " understands formats up to " + std::to_string(known) + ", and the cluster uses format " +
         std::to_string(used) + "; upgrade that node";
}

std::string explain_refusal(std::string text) {
  if (text.find("refused by the peer: the peer speaks node protocol") != std::string::npos)
    return text + "; it is too old for the format that the cluster uses: upgrade that node";
  return text;
}

Result<Hello> decode_hello(base::ByteView bytes) { return decode_hello_up_to(bytes, base::kFormatKnown); }

Result<Hello> decode_hello_up_to(base::ByteView bytes, base::Format known) {
  Reader in(bytes);
  Hello hello;
  hello.format = base::format_of(in.u8());
  if (hello.format == 0) return malformed("hello");
  if (hello.format > known) return base::make_error(Code::kProtocol, too_old("the refusing node", known, hello.format));
  hello.incarnation = base::Incarnation{in.u64()};
  hello.boot = in.u64();
  hello.cluster = read_ballot(in);
  hello.promise = read_ballot(in);
  hello.term = base::Term{in.u64()};
  hello.last = read_log_id(in);
  hello.nodes_hash = in.u64();
  const std::uint8_t damaged = in.u8();
  const std::uint8_t unsynced = in.u8();
  const std::uint8_t joins = in.u8();
  const std::uint8_t learner_only = in.u8();
  hello.raft_addr = in.text();
  hello.api_addr = in.text();
  if (in.ok() && in.remaining() > 0) {
    hello.kv_weight = in.u8();
    if (hello.kv_weight == raft::kKvWeightUsual) in.fail();
  }
  if (!in.at_end() || std::max({damaged, unsynced, joins, learner_only}) > 1) return malformed("hello");
  if (std::max(hello.raft_addr.size(), hello.api_addr.size()) > kAddressMax) return malformed("hello");
  hello.damaged = damaged == 1;
  hello.unsynced = unsynced == 1;
  hello.joins = joins == 1;
  hello.learner_only = learner_only == 1;
  return hello;
}

std::uint64_t nodes_hash(const Config& config) {
  std::vector<std::uint64_t> ids;
  for (const NodeAddress& node : config.nodes) ids.push_back(node.id.value);
  std::sort(ids.begin(), ids.end());
  std::uint64_t hash = ids.size();
  for (const std::uint64_t id : ids) hash = base::mix64(hash ^ id);
  return hash;
}

bool lists_only_itself(base::NodeId id, const Hello& hello) { return hello.nodes_hash == base::mix64(1 ^ id.value); }

base::SharedBytes make_frame(FrameKind kind, std::uint64_t cluster, base::ByteView body) {
  Writer out;
  out.buffer().reserve(10 + body.size());
  out.u8(kWireVersion);
  out.u8(static_cast<std::uint8_t>(kind));
  out.u64(cluster);
  out.raw(body);
  return base::share(out.take());
}

Result<Frame> parse_frame(base::ByteView bytes) {
  Reader in(bytes);
  const std::uint8_t version = in.u8();
  const std::uint8_t kind = in.u8();
  Frame frame;
  frame.cluster = in.u64();
  if (!in.ok()) return malformed("node");
  if (version != kWireVersion || kind < 1 || kind > static_cast<std::uint8_t>(FrameKind::kRenewal))
    return base::make_error(
        Code::kProtocol, "unknown frame of version " + std::to_string(version) + " and kind " + std::to_string(kind));
  frame.kind = static_cast<FrameKind>(kind);
  frame.body = in.raw(in.remaining());
  return frame;
}

base::SharedBytes make_vitals(std::string_view word) {
  Writer out;
  out.u8(kWireVersion);
  out.u8(static_cast<std::uint8_t>(FrameKind::kAnnouncement));
  out.raw(base::view_of(word));
  return base::share(out.take());
}

std::optional<std::string_view> decode_vitals(base::ByteView bytes) {
  Reader in(bytes);
  if (in.u8() != kWireVersion || in.u8() != static_cast<std::uint8_t>(FrameKind::kAnnouncement) || in.u8() == 0)
    return std::nullopt;
  return base::text_of(bytes.subspan(2));
}

base::SharedBytes make_announcement(base::Format known, Level level, base::NodeId source) {
  Writer body;
  body.u8(known);
  if (level != Level::kBase || source) body.u8(static_cast<std::uint8_t>(level));
  if (source) body.u64(source.value);
  return make_frame(FrameKind::kAnnouncement, 0, body.view());
}

base::SharedBytes make_announcement(base::Format known, Level level, base::NodeId source, LeaseTimes times,
                                    const std::optional<Standing>& standing) {
  Writer body;
  body.u8(known);
  body.u8(static_cast<std::uint8_t>(level));
  body.u64(source.value);
  body.u16(times.configured_ms);
  body.u16(times.recorded_ms);
  if (standing) {
    for (const bool flag : {standing->by_token, standing->on_trial, standing->mirrored}) body.u8(flag ? 1 : 0);
    body.u16(static_cast<std::uint16_t>(standing->connected.size()));
    for (const base::NodeId id : standing->connected) body.u64(id.value);
  }
  return make_frame(FrameKind::kAnnouncement, 0, body.view());
}

// Later releases may say more after the first byte: they send this frame before they know who reads it.
Result<base::Format> decode_announcement(const Frame& frame) {
  Reader in(frame.body);
  const base::Format known = in.u8();
  if (!in.ok() || frame.cluster != 0 || known < base::kFormatBase) return malformed("announcement");
  return known;
}

Level announced_level(const Frame& frame) {
  return frame.body.size() > 1 ? std::min(static_cast<Level>(frame.body[1]), Level::kNewest) : Level::kBase;
}

base::NodeId announced_source(const Frame& frame) {
  constexpr std::size_t kAt = 2;
  return base::NodeId(frame.body.size() >= kAt + sizeof(std::uint64_t) ? base::load_u64(&frame.body[kAt]) : 0);
}

std::optional<LeaseTimes> announced_lease_times(const Frame& frame) {
  constexpr std::size_t kAt = 10;
  Reader in(frame.body.subspan(std::min(kAt, frame.body.size())));
  const LeaseTimes times{in.u16(), in.u16()};
  return in.ok() ? std::optional(times) : std::nullopt;
}

std::optional<Standing> announced_standing(const Frame& frame) {
  constexpr std::size_t kAt = 14;
  Reader in(frame.body.subspan(std::min(kAt, frame.body.size())));
  Standing standing{in.u8() != 0, in.u8() != 0, in.u8() != 0, {}};
  for (std::uint16_t left = in.u16(); left > 0 && in.ok(); --left) standing.connected.emplace(in.u64());
  return in.ok() ? std::optional(standing) : std::nullopt;
}

base::Bytes encode(const Forward& forward) {
  Writer out;
  out.buffer().reserve(64 + forward.body.size());
  out.u64(forward.term.value);
  write_origin(out, forward.origin);
  out.u64(forward.lowest_pending);
  out.u32(forward.timeout_ms);
  out.text(forward.database);
  out.blob(forward.body);
  out.u8(forward.deaths);
  if (forward.client.pid != 0) {
    out.u32(forward.client.pid);
    out.text(forward.client.program);
    out.text(forward.client.user);
  }
  return out.take();
}

Result<Forward> decode_forward(base::ByteView body) {
  Reader in(body);
  Forward forward;
  forward.term = base::Term{in.u64()};
  forward.origin = read_origin(in);
  forward.lowest_pending = in.u64();
  forward.timeout_ms = in.u32();
  forward.database = in.text();
  forward.body = base::copy_of(in.blob());
  forward.deaths = in.u8();
  if (in.ok() && !in.at_end()) {
    forward.client = {.pid = in.u32(), .program = in.text(), .user = in.text()};
    if (forward.client.pid == 0) return malformed("forward");
  }
  if (!in.at_end()) return malformed("forward");
  if (!forward.database.empty()) HQL_TRY(pages::valid_database_name(forward.database));
  return forward;
}

base::Bytes encode(const ForwardReply& reply) {
  Writer out;
  write_origin(out, reply.origin);
  out.u64(reply.term.value);
  out.u8(static_cast<std::uint8_t>(reply.verdict));
  write_log_id(out, reply.committed);
  out.u64(reply.apply_through.value);
  base::write_error(out, reply.error);
  out.blob(reply.body);
  return out.take();
}

Result<ForwardReply> decode_forward_reply(base::ByteView body) {
  Reader in(body);
  ForwardReply reply;
  reply.origin = read_origin(in);
  reply.term = base::Term{in.u64()};
  const std::uint8_t verdict = in.u8();
  reply.committed = read_log_id(in);
  reply.apply_through = base::Index{in.u64()};
  reply.error = base::read_error(in);
  reply.body = base::copy_of(in.blob());
  if (!in.at_end() || verdict < 1 || verdict > 4) return malformed("forward reply");
  reply.verdict = static_cast<ForwardVerdict>(verdict);
  return reply;
}

base::Bytes encode(const Control& control) {
  Writer out;
  out.u8(static_cast<std::uint8_t>(control.kind));
  out.u64(control.token);
  out.blob(control.body);
  return out.take();
}

Result<Control> decode_control(base::ByteView body) {
  Reader in(body);
  Control control;
  const std::uint8_t kind = in.u8();
  control.token = in.u64();
  control.body = base::copy_of(in.blob());
  if (!in.at_end() || kind < 1 || kind > static_cast<std::uint8_t>(ControlKind::kMember)) return malformed("control");
  control.kind = static_cast<ControlKind>(kind);
  return control;
}

base::Bytes encode(const ControlReply& reply) {
  Writer out;
  out.u64(reply.token);
  base::write_error(out, reply.error);
  return out.take();
}

Result<ControlReply> decode_control_reply(base::ByteView body) {
  Reader in(body);
  ControlReply reply;
  reply.token = in.u64();
  reply.error = base::read_error(in);
  if (!in.at_end()) return malformed("control reply");
  return reply;
}

}  // namespace node
