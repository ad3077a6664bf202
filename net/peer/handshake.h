// Handshake: the mutual challenge of R18 for one connection, as a state machine without sockets.
// Its input is bare frames; its output is bare frames and, at the end, two keys. Caller:
// net/peer/connection.cc on the loop lane; tests. One thread at a time. Format: docs/internals/formats.md, "Wire".
//
//   dialler                               acceptor
//   kStart: greeting, nonce         -->   checks version, mode, ids, channel, cluster tag
//   checks the same                 <--   kChallenge: greeting, nonce
//   kProof: HMAC(k, "dialler", T)   -->   checks it before it proves anything itself
//   checks it                       <--   kProof: HMAC(k, "acceptor", T)
//
// T is both greetings, byte for byte. They contain the roles, the id, incarnation and boot nonce of both nodes,
// version, mode, channel, session, cluster tag and both nonces. So a proof fails when it is
// - sent back to the node that made it (another role);
// - passed on to a third node (another `to`);
// - moved to another channel;
// - repeated later (another nonce);
// - made after somebody changed version or mode (another version or mode).
//
// Over TLS, T ends with bytes that only the two ends of that TLS connection know (RFC 9266). So a proof also fails when somebody
// sits in the middle with a TLS connection to each side. That is why nodes need no authority for their certificates.
//
// k is made from the secret, which is never sent. Without a secret (loopback only) the same messages use a public
// constant. They then still detect wrong addresses and clusters.
//
// During a rotation a node has several secrets. The dialler then sends a proof for each, and the acceptor answers with the first that it has too.
//
// A *call* (net/peer/call.h) has no node as its dialler. Its `session` is the id of a join token, and its secret that of the token; 0: secret_raft.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/transport.h"
#include "net/crypto.h"
#include "net/peer/wire.h"

namespace net {

// How this node speaks with others.
enum class Encryption : std::uint8_t {
  kPlain,
  kEither,  // TLS, and plain with those that do not speak it
  kTls,
};

// What this node says about itself.
struct Identity {
  base::NodeId id;
  base::Incarnation incarnation;
  std::uint64_t boot_nonce = 0;
  std::uint16_t version = 0;
  std::string secret;  // empty: Mode::kCrc
  Encryption encryption = Encryption::kPlain;
  std::vector<std::string> other_secrets = {};  // accepted beside `secret`
};
inline constexpr std::size_t kSecretsMax = 4;  // of one node, with Identity::secret

// What proves the join token `id` to a node that has `secret_raft`. It does not reveal that secret. Errors: kInternal.
base::Result<std::string> token_secret(std::string_view secret_raft, std::uint64_t id);

enum class Role : std::uint8_t { kDialler, kAcceptor };
// The proof and the keys of either side. `secret` may be empty.
// `greetings`: both, the dialler's first. Errors: kInternal.
base::Result<Digest> make_proof(std::string_view secret, base::ByteView greetings, Role prover);
base::Result<FrameSeal> make_seal(std::string_view secret, base::ByteView greetings, Role sender);

struct HandshakeFailure {
  Refusal refusal = Refusal::kInternal;
  std::string text;
  enum class Tell : std::uint8_t {
    kPeer,
    kNobody
  } tell = Tell::kPeer;  // kNobody: the peer has refused us, or it is no node at all
};

class Handshake {
 public:
  // peer = 0: whoever answers.
  static Handshake dial(const Identity& self, const Digest& cluster_tag, base::NodeId peer, base::Channel channel,
                        std::uint64_t session);
  static Handshake accept(const Identity& self, const Digest& cluster_tag);
  // `secrets`: that of the token `token`; for 0, values of secret_raft.
  static Handshake call(std::uint16_t version, const Digest& cluster_tag, std::uint64_t token,
                        const std::vector<std::string>& secrets);

  // The connection is encrypted: `binding` is that of net/tls/tls_stream.h. Before anything else.
  void bind(const Digest& binding) { binding_ = base::copy_of(binding); }
  // The peer speaks TLS, and this node does not.
  [[nodiscard]] HandshakeFailure refuse_tls() const;
  // Dialler: makes the first frame.
  std::optional<HandshakeFailure> begin();
  // Handles a bare frame of the peer. After a failure nothing else may be called.
  std::optional<HandshakeFailure> on_frame(const FrameHeader& header, base::ByteView payload);
  // The bare frames to send now, in order. Empties the buffer.
  base::Bytes take_output() { return std::move(output_); }

  // True when both proofs were exchanged. All later frames are sealed.
  [[nodiscard]] bool done() const { return state_ == State::kDone; }
  [[nodiscard]] bool dials() const { return role_ == Role::kDialler; }
  // Once, when done(). Over TLS, which has its own check values, a frame gets a CRC32C. Errors: kInternal.
  base::Result<FrameSeal> make_send_seal() const;
  base::Result<FrameSeal> make_receive_seal() const;
  // What the peer says it is. It is proved once done() is true. Before that,
  // the `from` of an acceptor is only a claim; it is 0 until kStart arrived.
  [[nodiscard]] const Greeting& peer() const { return peer_; }
  [[nodiscard]] bool is_call() const { return own_.mode == Mode::kCall; }
  // When done(): that of Identity which both sides have.
  [[nodiscard]] const std::string& secret() const { return secret_; }
  [[nodiscard]] base::Channel channel() const { return own_.channel; }
  [[nodiscard]] std::uint16_t version() const { return self_.version; }
  [[nodiscard]] std::uint64_t session() const { return own_.session; }

 private:
  enum class State : std::uint8_t { kIdle, kAwaitStart, kAwaitChallenge, kAwaitProof, kDone };

  Handshake(const Identity& self, const Digest& cluster_tag, Role role);
  std::optional<HandshakeFailure> on_start(const FrameHeader& header, base::ByteView payload);
  std::optional<HandshakeFailure> on_challenge(base::ByteView payload);
  std::optional<HandshakeFailure> on_proof(base::ByteView payload);
  std::optional<HandshakeFailure> check_greeting(base::ByteView payload);
  [[nodiscard]] Role other() const { return role_ == Role::kDialler ? Role::kAcceptor : Role::kDialler; }
  [[nodiscard]] base::Result<FrameSeal> make_seal_of(Role sender) const;
  std::optional<HandshakeFailure> check_call();
  [[nodiscard]] std::vector<std::string> secrets() const;
  [[nodiscard]] base::Result<Digest> proof_of(const std::string& secret, Role prover) const;
  [[nodiscard]] HandshakeFailure wrong_proof() const;
  std::optional<HandshakeFailure> send_proofs(const std::vector<std::string>& secrets);
  void send(FrameKind kind, base::ByteView payload);

  Identity self_;
  Role role_;
  State state_ = State::kIdle;
  Greeting own_;
  Greeting peer_;
  std::string secret_;
  base::Bytes binding_;     // empty: the connection is not encrypted
  base::Bytes transcript_;  // the dialler's greeting, the acceptor's, the binding
  base::Bytes output_;
};

}  // namespace net
