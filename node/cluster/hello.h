// Hello: what a node says about itself in the handshake of a connection (R10), and the envelope of every frame after it.
// Loop lane. docs/internals/formats.md, "Node frames", draws the bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"
#include "node/cluster/standing.h"
#include "node/config/config.h"
#include "node/storage/meta.h"
#include "raft/config.h"
#include "vfs/activity/client.h"

namespace node {

inline constexpr std::uint8_t kWireVersion = 1;

struct Hello {
  base::Incarnation incarnation;
  std::uint64_t boot = 0;
  Ballot cluster;  // {} = empty node: it holds no first entry (ARCHITECTURE 6.2)
  Ballot promise;
  base::Term term;  // 0 without `cluster`
  base::LogId last;
  std::uint64_t nodes_hash = 0;
  bool damaged = false;   // R12: `term` and `last` are what damage has left
  bool unsynced = false;  // log_sync = "interval_<ms>": what it acknowledges may not be on its disk yet
  bool joins = false;     // it asks for a place in the cluster itself (config `join`, or a pod)
  bool learner_only = false;
  std::string raft_addr;  // where it can be reached; empty: it does not say
  std::string api_addr;
  std::uint8_t kv_weight = raft::kKvWeightUsual;
  base::Format format = base::kFormatBase;  // that its cluster uses, as far as it knows
};
base::Bytes encode(const Hello& hello);
// kProtocol: malformed, or of a format newer than `known`.
base::Result<Hello> decode_hello_up_to(base::ByteView bytes, base::Format known);
base::Result<Hello> decode_hello(base::ByteView bytes);
// Why a node that understands formats up to `known` cannot take part in a cluster that uses `used`, and the fix.
std::string too_old(const std::string& node, base::Format known, base::Format used);
// Adds the cause and the fix to the text with which an earlier release has refused this node's hello. Other text stays as it is.
std::string explain_refusal(std::string text);
// Ids of the configured nodes, so that two configurations that differ are noticed at the first start.
std::uint64_t nodes_hash(const Config& config);
// Whether the `nodes` of node `id`, which said `hello`, has no other entry.
bool lists_only_itself(base::NodeId id, const Hello& hello);

enum class FrameKind : std::uint8_t {
  kRaft = 1,
  kForward = 2,  // execute on the leader
  kForwardReply = 3,
  kBootstrap = 4,
  kControl = 5,  // create, drop, transfer: asked of the leader
  kControlReply = 6,
  kSuperseded = 7,  // another incarnation has the receiver's place, by a committed configuration
  kLogEnd = 8,      // where the log of the sender ends; from a node without a leader, and the answers
  kCopy = 9,        // node/snapshot/copy.h: databases are copied from the receiver
  kCopyReply = 10,
  kLease = 11,  // node/write/lease_frames.h: who may write, and transactions for the leader's log
  kProposal = 12,
  kProposalRefusal = 13,
  kKeyValues = 14,     // kv/message.h
  kAnnouncement = 15,  // of no cluster; with JSON in place of the cluster id it has vitals
  kReadLease = 16,     // node/read/lease_message.h; from format 3 on
  kActivity = 17,      // server/activity/cluster_activity.h; to a node of Level::kActivity
  kRenewal = 18,       // node/session/renewal_message.h; to a node of Level::kRenewals
};

struct Frame {
  FrameKind kind = FrameKind::kRaft;
  std::uint64_t cluster = 0;
  base::ByteView body;
};
base::SharedBytes make_frame(FrameKind kind, std::uint64_t cluster, base::ByteView body);
// kProtocol; hostile input (R18). The body is a view into `bytes`.
base::Result<Frame> parse_frame(base::ByteView bytes);

// Vitals (node/cluster/peer_vitals.h): u8 version, u8 kAnnouncement, JSON. An announcement has a zero byte where the JSON begins.
base::SharedBytes make_vitals(std::string_view word);
// Nothing: it is another frame.
std::optional<std::string_view> decode_vitals(base::ByteView bytes);

// Which optional messages a node takes. Unlike a format, it holds for one connection, and nothing stored depends on it.
enum class Level : std::uint8_t {
  kBase = 0,
  kOneRoundTrip = 1,  // raft::ConditionalCommit, LeaseWord::Kind::kEarlyGrant
  kClaims = 2,        // LeaseWord::Kind::kClaim and kClaimsSent
  kActivity = 3,      // FrameKind::kActivity, Forward::client
  kRenewals = 4,      // FrameKind::kRenewal
  kStaging = 5,       // LeaseWord::Kind::kStaged
  kHolds = 6,         // no message: it obeys the hold of a migration (node/write/migration_hold.h)
  kSettings =
      7,  // its announcement has a Standing, and it obeys the settings of the cluster (server/cluster/settings.h)
  kNewest = kSettings,
};
// The newest format that the sender understands, and its level. A node that has never heard of announcements ignores this frame.
base::SharedBytes make_announcement(base::Format known, Level level = Level::kBase, base::NodeId source = {});
// kProtocol.
base::Result<base::Format> decode_announcement(const Frame& frame);
// Of a valid announcement. A later release may say a higher one, which includes ours.
Level announced_level(const Frame& frame);
// The node that brings the first data (node/apply/pending_data.h); 0: none.
base::NodeId announced_source(const Frame& frame);

// What a node announces about the length of read leases (node/read/lease_time.h).
struct LeaseTimes {
  std::uint16_t configured_ms = 0;  // its `read_lease_ms`
  std::uint16_t recorded_ms = 0;    // the agreed time that it would know after a restart
  bool operator==(const LeaseTimes&) const = default;
};
base::SharedBytes make_announcement(base::Format known, Level level, base::NodeId source, LeaseTimes times,
                                    const std::optional<Standing>& standing = {});
// Nothing: the sender's release knows only the default time.
std::optional<LeaseTimes> announced_lease_times(const Frame& frame);
// Nothing: the sender's release has none.
std::optional<Standing> announced_standing(const Frame& frame);

// An origin asks the leader to execute; R7. The leader may forget what it took of this origin below `lowest_pending`.
struct Forward {
  base::Term term;  // of the leader it is meant for
  base::Origin origin;
  std::uint64_t lowest_pending = 0;
  std::uint32_t timeout_ms = 0;
  std::string database;  // empty: the body is a command of the shared state (cache/command.h)
  base::Bytes body;
  std::uint8_t deaths = 0;  // leaders that ended without a word while they had it: perhaps of it (ARCHITECTURE 5.4)
  vfs::Client client = {};  // its node is not sent; without a pid nothing is
};
base::Bytes encode(const Forward& forward);
base::Result<Forward> decode_forward(base::ByteView body);

enum class ForwardVerdict : std::uint8_t {
  kDone = 1,     // executed; `committed` is empty when nothing changed
  kFailed = 2,   // the request's own error, after the batch's outcome
  kRefused = 3,  // surely not applied and never will be, by the leader of `term` (R7)
  // Not the leader of `term`, or not any more, or committed and its rows are no longer kept: the log decides. That node is alive.
  kNotYours = 4,
};
struct ForwardReply {
  base::Origin origin;
  base::Term term;
  ForwardVerdict verdict = ForwardVerdict::kDone;
  base::LogId committed;
  base::Index apply_through;  // answer when this much is applied here (read your writes)
  base::Error error;
  base::Bytes body;
};
base::Bytes encode(const ForwardReply& reply);
base::Result<ForwardReply> decode_forward_reply(base::ByteView body);

enum class ControlKind : std::uint8_t { kCreate = 1, kDrop = 2, kTransfer = 3, kMember = 4 };
struct Control {
  ControlKind kind = ControlKind::kCreate;
  std::uint64_t token = 0;  // echoed in the reply; 0: none is wanted
  base::Bytes
      body;  // kCreate: a CreateDatabase entry; kDrop: database id u64; kTransfer: node id u64; kMember: node/cluster/member_order.h
};
base::Bytes encode(const Control& control);
base::Result<Control> decode_control(base::ByteView body);
struct ControlReply {  // only refusals are answered: success is seen in the log
  std::uint64_t token = 0;
  base::Error error;
};
base::Bytes encode(const ControlReply& reply);
base::Result<ControlReply> decode_control_reply(base::ByteView body);

}  // namespace node
