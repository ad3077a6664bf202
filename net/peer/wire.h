// The bytes on a connection between two nodes: frame header, greeting, proof, refusal (docs/internals/formats.md, "Wire"). Pure
// functions and values. Callers: net/peer/handshake.cc, net/peer/connection.cc, tests. Any thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/transport.h"
#include "net/crypto.h"

namespace net {

// 0          4      5         6        8            8+size
// | size u32 | kind | channel | 0 u16  | payload... | tag (none, 4 or 16 bytes) |   little-endian
// The tag covers header and payload. Bare frames have no tag. They
// are the first frames of each side, up to and including its kProof.
inline constexpr std::size_t kFrameHeaderSize = 8;

enum class FrameKind : std::uint8_t {
  kApplication = 1,  // a frame of base::Transport
  kHello = 2,        // the sender's statement about itself; first sealed frame of each direction
  kReady = 3,        // acceptor to dialler: both channels are accepted
  kPing = 4,
  kPong = 5,
  kStart = 16,      // bare; dialler's greeting
  kChallenge = 17,  // bare; acceptor's greeting
  kProof = 18,      // bare
  kRefuse = 19,     // bare or sealed; the last frame
};

inline constexpr std::size_t kHelloSizeMax = std::size_t{64} << 10;
inline constexpr std::size_t kBareFrameMax = 512;  // a peer that has proved nothing may not send more
inline constexpr std::size_t kRefuseTextMax = 200;

struct FrameHeader {
  std::uint32_t size = 0;  // of the payload
  FrameKind kind = FrameKind::kApplication;
  base::Channel channel = base::Channel::kControl;
};
std::array<std::byte, kFrameHeaderSize> encode_header(const FrameHeader& header);
enum class Stage : std::uint8_t { kBare, kSealed };
// Checks the kind, the channel, and the limit of the kind at this stage, before memory is allocated. Errors: kProtocol.
base::Result<FrameHeader> decode_header(base::ByteView bytes, Stage stage);
// The longest payload of a kind on a channel.
std::size_t payload_size_max(FrameKind kind, base::Channel channel);
// Header and payload in one buffer, no tag.
base::Bytes bare_frame(FrameKind kind, base::Channel channel, base::ByteView payload);

enum class Mode : std::uint8_t {
  kCrc = 1,   // no secret: loopback only
  kMac = 2,   // secret: mutual proof, a MAC on every frame
  kCall = 3,  // no node, but one request of a command, over TLS (net/peer/call.h)
};

// The first thing that each side says. The proofs and keys cover both greetings, byte for byte.
//   0 "HQLWIRE\n" | 8 version u16 | 10 mode u8 | 11 channel u8 | 12 zero u32 | 16 from u64 | 24 to u64
//   32 incarnation u64 | 40 boot nonce u64 | 48 session u64 | 56 cluster tag, 32 bytes | 88 nonce, 32 bytes
struct Greeting {
  std::uint16_t version = 0;
  Mode mode = Mode::kCrc;
  base::Channel channel = base::Channel::kControl;
  base::NodeId from;
  base::NodeId to;
  base::Incarnation incarnation;  // of `from`, like the boot nonce
  std::uint64_t boot_nonce = 0;
  std::uint64_t session = 0;  // the dialler's number for this attempt; it rises; the same on both channels
  Digest cluster_tag{};       // SHA-256 of what both must have in common
  Digest nonce{};             // random, new for every connection
};
inline constexpr std::size_t kGreetingSize = 120;
base::Bytes encode(const Greeting& greeting);
// Magic and version will always have the same place, so that a later
// version can be recognised. `version` is set when the magic is right.
// Errors: kProtocol.
base::Result<Greeting> decode_greeting(base::ByteView bytes);
// The version of a greeting, also of one that decode_greeting() does not understand. 0 when it is not a greeting.
std::uint16_t greeting_version(base::ByteView bytes);

enum class Refusal : std::uint8_t {
  kVersion = 1,
  kMode = 2,         // one side has a secret, the other has none
  kClusterTag = 3,   // another cluster
  kSecret = 4,       // the proof is wrong
  kUnknownPeer = 5,  // the id is not one of the peers
  kWrongNode = 6,    // the id that was dialled is not mine
  kIdInUse = 7,      // another live process has this id
  kStale = 8,        // a newer session of the same process exists
  kHandler = 9,      // the node itself refuses
  kMalformed = 10,
  kInternal = 11,
  kEncryption = 12,  // one side speaks TLS, the other does not
};
// 0      1             3
// | code | version u16 | text... |     `version` is the refuser's
struct RefuseMessage {
  Refusal refusal = Refusal::kInternal;
  std::uint16_t version = 0;
  std::string text;
};
base::Bytes encode(const RefuseMessage& message);
// The text is hostile input. It is cut to kRefuseTextMax, and
// everything except printable ASCII becomes '?'. Errors: kProtocol.
base::Result<RefuseMessage> decode_refuse(base::ByteView bytes);
// The error code under which a refusal is reported.
base::Code code_of(Refusal refusal);

}  // namespace net
