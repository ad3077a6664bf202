// See call.h.
#include "net/peer/call.h"

#include "base/os/posix_env.h"
#include "net/peer/tcp_transport.h"
#include "net/tls/tls_context.h"

namespace net {
namespace {

constexpr base::Micros kCallTimeMax = 10 * base::kSecond;

base::Status call_progress(ClientSocket::Io io) {
  if (io == ClientSocket::Io::kDone) return {};
  if (io == ClientSocket::Io::kLate) return base::make_error(base::Code::kTimeout, "it does not answer in time");
  return base::make_error(base::Code::kIo, "it has closed the connection, as a node of release 0.4 does");
}

// Over TLS a frame has a CRC32C.
base::Result<FrameSeal::Tag> call_tag(base::ByteView header, base::ByteView payload) {
  FrameSeal seal = FrameSeal::with_crc();
  seal.begin(header);
  seal.update(payload);
  return seal.finish();
}

}  // namespace

base::Result<Call> Call::open(const Address& address, std::uint64_t token, const std::vector<std::string>& secrets) {
  const base::Micros deadline = base::now() + kCallTimeMax;
  HQL_ASSIGN(tls, TlsContext::make({}));  // the handshake proves who the node is
  HQL_ASSIGN(socket, ClientSocket::open_tcp(address, tls.get(), deadline));
  HQL_ASSIGN(cluster_tag, sha256({}));
  Call call(std::move(socket), deadline);
  HQL_TRY(call.greet(Handshake::call(kWireVersion, cluster_tag, token, secrets)));
  return call;
}

base::Status Call::greet(Handshake handshake) {
  HQL_ASSIGN(binding, socket_->channel_binding());
  handshake.bind(binding);
  auto failure = handshake.begin();
  while (!failure && !handshake.done()) {
    HQL_TRY(call_progress(socket_->write_all(handshake.take_output(), deadline_)));
    HQL_ASSIGN(frame, read_frame(Stage::kBare));
    failure = handshake.on_frame(frame.header, frame.payload);
  }
  if (failure) return base::make_error(code_of(failure->refusal), failure->text);
  return {};
}

base::Result<Call::Frame> Call::read_frame(Stage stage) {
  std::array<std::byte, kFrameHeaderSize> head{};
  HQL_TRY(call_progress(socket_->read_all(head, deadline_)));
  HQL_ASSIGN(header, decode_header(head, stage));
  if (header.size > kHelloSizeMax) return base::make_error(base::Code::kProtocol, "its answer is too long");
  Frame frame{header, base::Bytes(header.size)};
  HQL_TRY(call_progress(socket_->read_all(frame.payload, deadline_)));
  if (stage == Stage::kBare) return frame;
  std::array<std::byte, FrameSeal::kCrcTagSize> tag{};
  HQL_TRY(call_progress(socket_->read_all(tag, deadline_)));
  HQL_ASSIGN(expected, call_tag(head, frame.payload));
  if (!equal_secret(expected.view(), tag)) return base::make_error(base::Code::kIo, "its answer fails its checksum");
  return frame;
}

base::Result<base::Bytes> Call::ask(base::ByteView request) {
  const auto head =
      encode_header({static_cast<std::uint32_t>(request.size()), FrameKind::kHello, base::Channel::kData});
  HQL_ASSIGN(tag, call_tag(head, request));
  base::Writer out;
  out.raw(head);
  out.raw(request);
  out.raw(tag.view());
  HQL_TRY(call_progress(socket_->write_all(out.view(), deadline_)));
  HQL_TRY(read_frame(Stage::kSealed));  // the node's empty hello
  HQL_ASSIGN(frame, read_frame(Stage::kSealed));
  if (frame.header.kind == FrameKind::kApplication) return std::move(frame.payload);
  HQL_ASSIGN(refusal, decode_refuse(frame.payload));
  return base::make_error(code_of(refusal.refusal), refusal.text);
}

}  // namespace net
