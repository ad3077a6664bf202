// The handshake of R18 as a state machine without sockets; see net/peer/handshake.h and docs/internals/formats.md, "Wire".
#include "net/peer/handshake.h"

#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/text/hex.h"

namespace net {
namespace {

constexpr std::string_view kPublicSecret = "hiqlite: no secret, loopback only";
constexpr std::string_view kProofInfo = "hiqlite wire 1 proof";

HandshakeFailure fail(Refusal refusal, std::string text) {
  return {refusal, std::move(text), HandshakeFailure::Tell::kPeer};
}
// For bytes that no node would send. There is no answer to them.
HandshakeFailure noise(std::string text) {
  return {Refusal::kMalformed, std::move(text), HandshakeFailure::Tell::kNobody};
}

constexpr char kEncryptAll[] =
    ": set `tls_auto_certificates` (or `tls_raft_cert`) on all nodes, and `tls_raft_optional` until all have it";
// Only the release of format 1 sends a cluster tag that differs from that of its successors.
constexpr char kUpgradeAll[] =
    "; or just one of the two nodes has been upgraded from format 1, and they cannot work together: upgrade all nodes";

base::ByteView secret_bytes(std::string_view secret) { return base::view_of(secret.empty() ? kPublicSecret : secret); }

}  // namespace

base::Result<Digest> make_proof(std::string_view secret, base::ByteView greetings, Role prover) {
  HQL_ASSIGN(key, derive_key(secret_bytes(secret), {}, kProofInfo));
  base::Writer covered;
  covered.u8(prover == Role::kDialler ? 'D' : 'A');
  covered.raw(greetings);
  return hmac_sha256(key, covered.view());
}

base::Result<std::string> token_secret(std::string_view secret_raft, std::uint64_t id) {
  constexpr std::size_t kTokenSecretSize = 16;
  HQL_ASSIGN(key, derive_key(secret_bytes(secret_raft), {}, "hiqlite join token " + std::to_string(id)));
  return base::hex(base::ByteView(key).first(kTokenSecretSize));
}

base::Result<FrameSeal> make_seal(std::string_view secret, base::ByteView greetings, Role sender) {
  if (secret.empty()) return FrameSeal::with_crc();
  HQL_ASSIGN(salt, sha256(greetings));
  HQL_ASSIGN(key, derive_key(secret_bytes(secret), salt,
                             sender == Role::kDialler ? "hiqlite wire 1 dialler to acceptor"
                                                      : "hiqlite wire 1 acceptor to dialler"));
  return FrameSeal::with_key(key);
}

Handshake::Handshake(const Identity& self, const Digest& cluster_tag, Role role) : self_(self), role_(role) {
  own_.version = self.version;
  own_.mode = self.secret.empty() ? Mode::kCrc : Mode::kMac;
  own_.from = self.id;
  own_.incarnation = self.incarnation;
  own_.boot_nonce = self.boot_nonce;
  own_.cluster_tag = cluster_tag;
}

Handshake Handshake::dial(const Identity& self, const Digest& cluster_tag, base::NodeId peer, base::Channel channel,
                          std::uint64_t session) {
  Handshake handshake(self, cluster_tag, Role::kDialler);
  handshake.own_.to = peer;
  handshake.own_.channel = channel;
  handshake.own_.session = session;
  return handshake;
}

Handshake Handshake::accept(const Identity& self, const Digest& cluster_tag) {
  Handshake handshake(self, cluster_tag, Role::kAcceptor);
  handshake.state_ = State::kAwaitStart;
  return handshake;
}

Handshake Handshake::call(std::uint16_t version, const Digest& cluster_tag, std::uint64_t token,
                          const std::vector<std::string>& secrets) {
  CHECK(!secrets.empty());
  const Identity nobody{{}, {}, 0, version, secrets.front(), Encryption::kTls, {secrets.begin() + 1, secrets.end()}};
  // On the data channel a node says nothing about itself.
  Handshake handshake = dial(nobody, cluster_tag, {}, base::Channel::kData, token);
  handshake.own_.mode = Mode::kCall;
  return handshake;
}

std::optional<HandshakeFailure> Handshake::begin() {
  CHECK(role_ == Role::kDialler);
  CHECK(state_ == State::kIdle);
  if (auto filled = fill_random(own_.nonce); !filled) return fail(Refusal::kInternal, filled.error().message);
  transcript_ = encode(own_);
  send(FrameKind::kStart, transcript_);
  state_ = State::kAwaitChallenge;
  return {};
}

void Handshake::send(FrameKind kind, base::ByteView payload) {
  const base::Bytes frame = bare_frame(kind, own_.channel, payload);
  output_.insert(output_.end(), frame.begin(), frame.end());
}

std::optional<HandshakeFailure> Handshake::on_frame(const FrameHeader& header, base::ByteView payload) {
  if (header.kind == FrameKind::kRefuse) {
    auto message = decode_refuse(payload);
    if (!message) return noise(message.error().message);
    std::string text = message->text;
    if (message->refusal == Refusal::kVersion)
      text += " (the peer speaks version " + std::to_string(message->version) + ")";
    if (message->refusal == Refusal::kClusterTag && !text.ends_with(kUpgradeAll)) text += kUpgradeAll;
    return HandshakeFailure{message->refusal, "refused by the peer: " + text, HandshakeFailure::Tell::kNobody};
  }
  switch (state_) {
    case State::kAwaitStart:
      if (header.kind == FrameKind::kStart) return on_start(header, payload);
      return noise("the first frame is not a greeting");
    case State::kAwaitChallenge:
      if (header.kind == FrameKind::kChallenge && header.channel == own_.channel) return on_challenge(payload);
      break;
    case State::kAwaitProof:
      if (header.kind == FrameKind::kProof && header.channel == own_.channel) return on_proof(payload);
      break;
    case State::kIdle:
    case State::kDone:
      break;
  }
  return fail(Refusal::kMalformed, "a frame out of turn in the handshake");
}

// Sets peer_ as soon as the greeting is understood, even if it is then refused, so that the report can name the id.
std::optional<HandshakeFailure> Handshake::check_greeting(base::ByteView payload) {
  const std::uint16_t version = greeting_version(payload);
  if (version == 0) return noise("not a greeting of a node");
  if (version != self_.version) {
    return fail(Refusal::kVersion, "this node speaks wire version " + std::to_string(self_.version) + ", not " +
                                       std::to_string(version) + "; run the same release on all nodes");
  }
  auto greeting = decode_greeting(payload);
  if (!greeting) return noise(greeting.error().message);
  peer_ = *greeting;
  if (role_ == Role::kAcceptor && peer_.mode == Mode::kCall) return check_call();
  if (peer_.mode != own_.mode) {
    return fail(Refusal::kMode, "`secret_raft` is set on only one of the nodes " + std::to_string(self_.id.value) +
                                    " and " + std::to_string(peer_.from.value) + "; set the same on all");
  }
  if (self_.encryption == Encryption::kTls && binding_.empty()) {
    return fail(Refusal::kEncryption, "node " + std::to_string(self_.id.value) + " speaks only TLS, node " +
                                          std::to_string(peer_.from.value) + " does not" + kEncryptAll);
  }
  const bool anybody = role_ == Role::kAcceptor && !peer_.to;
  if (peer_.to != self_.id && !anybody) {
    return fail(Refusal::kWrongNode, "node " + std::to_string(peer_.to.value) +
                                         " was expected at this address, here is node " +
                                         std::to_string(self_.id.value) + "; compare `nodes`");
  }
  if (!equal_secret(peer_.cluster_tag, own_.cluster_tag)) {
    return fail(Refusal::kClusterTag,
                "node " + std::to_string(peer_.from.value) + " belongs to another cluster" + kUpgradeAll);
  }
  return {};
}

// A call can carry secrets, and a node without a secret could not tell who calls.
std::optional<HandshakeFailure> Handshake::check_call() {
  if (self_.secret.empty() || binding_.empty())
    return fail(Refusal::kEncryption, "tokens need `secret_raft` and TLS between the nodes");
  if (peer_.channel != base::Channel::kData) return fail(Refusal::kMalformed, "a call on the control channel");
  own_.mode = Mode::kCall;
  return {};
}

HandshakeFailure Handshake::refuse_tls() const {
  return fail(Refusal::kEncryption,
              "node " + std::to_string(self_.id.value) + " does not speak TLS, the other does" + kEncryptAll);
}

std::optional<HandshakeFailure> Handshake::on_start(const FrameHeader& header, base::ByteView payload) {
  if (auto failure = check_greeting(payload)) return failure;
  if (peer_.channel != header.channel) return fail(Refusal::kMalformed, "a greeting of another channel");
  if (!is_call() && (peer_.from == self_.id || !peer_.from)) {
    return fail(Refusal::kWrongNode,
                "here is node " + std::to_string(self_.id.value) + " too; give each node its own `node_id`");
  }
  own_.to = peer_.from;
  own_.channel = peer_.channel;
  own_.session = peer_.session;
  if (auto filled = fill_random(own_.nonce); !filled) return fail(Refusal::kInternal, filled.error().message);
  transcript_ = base::copy_of(payload);
  const base::Bytes greeting = encode(own_);
  transcript_.insert(transcript_.end(), greeting.begin(), greeting.end());
  transcript_.insert(transcript_.end(), binding_.begin(), binding_.end());
  send(FrameKind::kChallenge, greeting);
  state_ = State::kAwaitProof;
  return {};
}

std::optional<HandshakeFailure> Handshake::on_challenge(base::ByteView payload) {
  if (auto failure = check_greeting(payload)) return failure;
  if (own_.to && peer_.from != own_.to) {
    return fail(Refusal::kWrongNode, "node " + std::to_string(own_.to.value) +
                                         " was expected at this address, here is node " +
                                         std::to_string(peer_.from.value) + "; compare `nodes`");
  }
  if (peer_.channel != own_.channel || peer_.session != own_.session) {
    return fail(Refusal::kMalformed, "the challenge is not for this connection");
  }
  transcript_.insert(transcript_.end(), payload.begin(), payload.end());
  transcript_.insert(transcript_.end(), binding_.begin(), binding_.end());
  if (auto failure = send_proofs(secrets())) return failure;
  state_ = State::kAwaitProof;
  return {};
}

std::vector<std::string> Handshake::secrets() const {
  std::vector<std::string> all = {self_.secret};
  all.insert(all.end(), self_.other_secrets.begin(), self_.other_secrets.end());
  CHECK(all.size() <= kSecretsMax);
  return all;
}

base::Result<Digest> Handshake::proof_of(const std::string& secret, Role prover) const {
  if (role_ == Role::kDialler || !is_call() || own_.session == 0) return make_proof(secret, transcript_, prover);
  HQL_ASSIGN(of_token, token_secret(secret, own_.session));
  return make_proof(of_token, transcript_, prover);
}

HandshakeFailure Handshake::wrong_proof() const {
  if (is_call())
    return fail(Refusal::kSecret, own_.session != 0 ? "the join token is not valid here" : "`secret_raft` is wrong");
  return fail(Refusal::kSecret,
              "`secret_raft` of the nodes " + std::to_string(self_.id.value) + " and " +
                  std::to_string(peer_.from.value) + " is not the same" +
                  (binding_.empty() ? "" : ", or a man in the middle intercepts their connection") +
                  "; a node that has missed a rotation needs the new secret, or an empty data_dir and a token");
}

std::optional<HandshakeFailure> Handshake::on_proof(base::ByteView payload) {
  const std::size_t count = payload.size() / kDigestSize;
  if (payload.size() % kDigestSize != 0 || count > (dials() ? 1 : kSecretsMax)) return wrong_proof();
  for (const std::string& secret : secrets()) {
    const auto expected = proof_of(secret, other());
    if (!expected) return fail(Refusal::kInternal, expected.error().message);
    for (std::size_t at = 0; at < count; ++at) {
      if (!equal_secret(*expected, payload.subspan(at * kDigestSize, kDigestSize))) continue;
      if (role_ == Role::kAcceptor) {
        if (auto failure = send_proofs({secret})) return failure;
      }
      secret_ = secret;
      state_ = State::kDone;
      return {};
    }
  }
  return wrong_proof();
}

std::optional<HandshakeFailure> Handshake::send_proofs(const std::vector<std::string>& secrets) {
  base::Writer proofs;
  for (const std::string& secret : secrets) {
    const auto proof = proof_of(secret, role_);
    if (!proof) return fail(Refusal::kInternal, proof.error().message);
    proofs.raw(*proof);
  }
  send(FrameKind::kProof, proofs.view());
  return {};
}

base::Result<FrameSeal> Handshake::make_seal_of(Role sender) const {
  CHECK(done());
  if (!binding_.empty()) return FrameSeal::with_crc();
  return make_seal(secret_, transcript_, sender);
}

base::Result<FrameSeal> Handshake::make_send_seal() const { return make_seal_of(role_); }
base::Result<FrameSeal> Handshake::make_receive_seal() const { return make_seal_of(other()); }

}  // namespace net
