// Blocking system calls with a deadline on <data_dir>/sock; see net/local/local_client.h. The caller's thread.
#include "net/local/local_client.h"

#include <algorithm>
#include <array>

#include "base/error_facts.h"
#include "base/os/posix_env.h"
#include "net/local/local_wire.h"
#include "net/local/request_stream.h"

namespace net {
namespace {

constexpr base::Micros kGiveUpEvery = 50 * base::kMillisecond;

using base::now;

// A reply that has begun to arrive comes whole, unless the machine stands still.
constexpr base::Micros kWholeReply = 10 * base::kSecond;

constexpr std::size_t kRefusalMax = 4096;  // bytes; the text of too_large()

base::Error timed_out() {
  return with_facts(base::make_error(base::Code::kTimeout, "the node did not answer in time"), {.unanswered = true});
}

base::Error closed_by_node(const std::string& name) {
  return base::make_error(base::Code::kNotStarted, name + ": the node closed the connection");
}

base::Result<base::Bytes> result_of(const LocalHeader& header, base::Bytes payload) {
  if (header.kind == LocalKind::kError) return decode_error(payload);
  return payload;
}

base::Bytes request_frame(std::uint64_t id, base::ByteView request) {
  base::Writer out;
  out.raw(encode_header(LocalHeader{static_cast<std::uint32_t>(request.size()), LocalKind::kRequest, id}));
  out.raw(request);
  return out.take();
}

}  // namespace

LocalClient::LocalClient(std::string name, std::unique_ptr<ClientSocket> socket)
    : name_(std::move(name)), reopens_(socket == nullptr), socket_(std::move(socket)) {}

base::Result<std::unique_ptr<LocalClient>> LocalClient::connect(const std::string& path, std::int64_t timeout_ms) {
  auto client = std::make_unique<LocalClient>(path, nullptr);
  HQL_TRY(client->open_socket(now() + timeout_ms * base::kMillisecond));
  return client;
}

base::Status LocalClient::open_socket(base::Micros deadline) {
  if (!reopens_) return closed_by_node(name_);
  HQL_ASSIGN(socket, ClientSocket::open_local(name_, deadline));
  socket_ = std::move(socket);
  return {};
}

bool LocalClient::alive() {
  if (socket_ != nullptr && socket_->wait(0) == ClientSocket::Io::kClosed) close_socket();
  return connected();
}

base::Status LocalClient::write_all(base::ByteView bytes, base::Micros deadline) {
  const auto state = socket_->write_all(bytes, deadline);
  if (state == ClientSocket::Io::kLate) return timed_out();
  if (state == ClientSocket::Io::kClosed) return closed_by_node(name_);
  return {};
}

base::Status LocalClient::read_all(base::MutableByteView out, base::Micros deadline) {
  const auto state = socket_->read_all(out, deadline);
  if (state == ClientSocket::Io::kLate)
    return base::make_error(base::Code::kUnknownOutcome, "the node has the request, but did not answer in time");
  if (state == ClientSocket::Io::kClosed)
    return base::make_error(base::Code::kUnknownOutcome,
                            name_ + ": the node has the request, but closed the connection");
  return {};
}

base::Status LocalClient::send_request(std::uint64_t id, base::ByteView request, base::Micros deadline) {
  const base::Status sent = write_all(request_frame(id, request), deadline);
  return sent ? sent : refusal_or(id, sent.error());
}

// A server may refuse a request unread, and close the connection, so that the write fails. It lacks descriptors, or has the lower size limit
// of an earlier release.
base::Error LocalClient::refusal_or(std::uint64_t id, base::Error error) {
  if (error.code != base::Code::kNotStarted || !reopens_) return error;
  std::array<std::byte, kLocalHeaderSize> bytes{};
  if (!read_all(bytes, now())) return error;
  const auto header = decode_local_header(bytes);
  if (!header || header->id != id || header->kind != LocalKind::kError || header->size > kRefusalMax) return error;
  base::Bytes payload(header->size);
  return read_all(payload, now()) ? decode_error(payload) : std::move(error);
}

// Returns when a reply has begun to arrive, or at the deadline.
base::Status LocalClient::await_reply(base::Micros deadline, const std::function<bool()>& give_up) {
  while (socket_->wait(std::min(deadline, now() + kGiveUpEvery)) == ClientSocket::Io::kLate && now() < deadline)
    if (give_up()) return base::make_error(base::Code::kInterrupted, "the request was given up");
  return base::ok();
}

base::Result<base::Bytes> LocalClient::call(base::ByteView request, std::int64_t timeout_ms,
                                            const std::function<bool()>& give_up) {
  if (request.size() > kLocalRequestMax) return too_large(request.size());
  const base::Micros deadline = now() + timeout_ms * base::kMillisecond;
  if (!connected()) HQL_TRY(open_socket(deadline));
  const std::uint64_t id = next_id_++;
  auto sent = send_request(id, request, deadline);
  if (sent && give_up) sent = await_reply(deadline, give_up);
  if (!sent) {
    close_socket();
    return sent.error();
  }
  return read_reply(id, deadline);
}

base::Status LocalClient::tell(base::ByteView request, std::int64_t timeout_ms) {
  const base::Micros deadline = now() + timeout_ms * base::kMillisecond;
  if (!connected()) HQL_TRY(open_socket(deadline));
  base::Status sent = send_request(next_id_++, request, deadline);
  if (!sent) close_socket();
  return sent;
}

base::Status LocalClient::tell_with(int fd, base::ByteView request, std::int64_t timeout_ms) {
  const base::Micros deadline = now() + timeout_ms * base::kMillisecond;
  HQL_TRY(open_socket(deadline));
  if (socket_->write_with(fd, request_frame(next_id_++, request), deadline) == ClientSocket::Io::kDone) return {};
  close_socket();
  return closed_by_node(name_);
}

void LocalClient::discard_replies() {
  for (base::Bytes payload; connected() && socket_->wait(0) != ClientSocket::Io::kLate;)
    static_cast<void>(read_any(payload, now()));  // an error closes the connection
}

base::Result<std::uint64_t> LocalClient::send(base::ByteView request, std::int64_t timeout_ms) {
  if (request.size() > kLocalRequestMax) return too_large(request.size());
  if (!connected()) return closed_by_node(name_);
  const std::uint64_t id = next_id_++;
  if (auto sent = send_request(id, request, now() + timeout_ms * base::kMillisecond); !sent) {
    close_socket();
    return sent.error();
  }
  return id;
}

std::optional<base::Result<base::Bytes>> LocalClient::take(std::uint64_t id, std::int64_t timeout_ms) {
  // At least a moment, so that a reply that is there is found.
  const base::Micros deadline = now() + std::max<std::int64_t>(timeout_ms, 1) * base::kMillisecond;
  while (true) {
    if (auto found = arrived_.extract(id); !found.empty()) return std::move(found.mapped());
    if (!connected())
      return base::make_error(base::Code::kUnknownOutcome,
                              name_ + ": the node has the request, but closed the connection");
    if (socket_->wait(deadline) == ClientSocket::Io::kLate) return std::nullopt;
    base::Bytes payload;
    const auto header = read_any(payload, std::max(deadline, now() + kWholeReply));
    if (!header) continue;  // the connection is closed
    arrived_.emplace(header->id, result_of(*header, std::move(payload)));
  }
}

std::optional<base::Result<base::Bytes>> LocalClient::take_only(std::uint64_t id, base::Micros deadline) {
  if (!connected()) return closed_by_node(name_);
  while (socket_->wait(deadline) != ClientSocket::Io::kLate) {
    base::Bytes payload;
    const auto header = read_any(payload, now() + kWholeReply);
    if (!header) return header.error();
    if (header->id == id) return result_of(*header, std::move(payload));
  }
  return std::nullopt;
}

base::Result<LocalHeader> LocalClient::read_any(base::Bytes& payload, base::Micros deadline) {
  const auto fail = [this](base::Error error) {
    close_socket();
    return error;
  };
  std::array<std::byte, kLocalHeaderSize> bytes{};
  if (auto read = read_all(bytes, deadline); !read) return fail(read.error());
  auto header = decode_local_header(bytes);
  if (!header) return fail(header.error());
  const bool asked = header->id > 0 && header->id < next_id_;  // by this call, or an earlier one
  if (!asked || header->kind == LocalKind::kRequest || header->size > kLocalReplyMax)
    return fail(base::make_error(base::Code::kProtocol, "malformed reply on the local socket"));
  payload.resize(header->size);
  if (auto read = read_all(payload, deadline); !read) return fail(read.error());
  return header;
}

base::Result<base::Bytes> LocalClient::read_reply(std::uint64_t id, base::Micros deadline) {
  while (true) {
    base::Bytes payload;
    HQL_ASSIGN(header, read_any(payload, deadline));
    if (header.id == id) return result_of(header, std::move(payload));
  }
}

}  // namespace net
