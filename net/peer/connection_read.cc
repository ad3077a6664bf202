// What a connection to another node reads: it cuts the bytes into frames within their limits, and checks them (net/peer/connection.h).
#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "base/release.h"
#include "net/peer/connection.h"

namespace net {
namespace {

using base::now;

// A peer that sends pings and reads nothing gets no more answers when this much is queued.
constexpr std::size_t kPongQueueMax = std::size_t{64} << 10;
constexpr std::size_t kKeptBodyMax = std::size_t{1} << 20;  // a larger buffer is freed after its frame
constexpr base::Micros kMeasureEvery = base::kSecond;
constexpr std::size_t kLingerBytesMax = std::size_t{1} << 20;

}  // namespace

void Connection::restart_reading() {
  if (state_ == State::kClosed || state_ == State::kLingering || holding_) return;
  read_budget_ = kReadBudget;
  stream_.read(true);
}

void Connection::on_end(int status) {
  if (state_ == State::kLingering) return close();
  const std::string why = status == UV_EOF ? "closed by the peer" : uv_strerror(status);
  break_off(ConnectionError{base::make_error(base::Code::kIo, "connection to " + remote_ + ": " + why), std::nullopt,
                            !heard_ && (status == UV_EOF || status == UV_ECONNRESET)});
}

void Connection::on_bytes(base::ByteView bytes) {
  if (state_ == State::kLingering) {
    lingered_ += bytes.size();
    if (lingered_ > kLingerBytesMax) close();
    return;
  }
  last_received_ = now();
  take_bytes(bytes);
  read_budget_ -= static_cast<std::ptrdiff_t>(bytes.size());
  if (read_budget_ <= 0 && stream_.reading() && owner_ != nullptr) {
    stream_.read(false);
    owner_->want_reading(*this);
  }
}

bool Connection::reads_frames() const { return state_ != State::kClosed && state_ != State::kLingering && !holding_; }

// Cuts the bytes into frames. A frame that is complete in `bytes` is used in place, without a copy.
void Connection::consume(base::ByteView bytes) {
  consuming_ = true;
  while (reads_frames()) {
    if (!take_header(bytes)) break;
    const std::size_t tag_size = receive_seal_ ? receive_seal_->tag_size() : 0;
    const std::size_t whole = header_.size + tag_size;
    const std::size_t missing = whole - body_.size();
    const std::size_t part_size = std::min(missing, bytes.size());
    const base::ByteView part = bytes.first(part_size);
    bytes = bytes.subspan(part_size);
    if (receive_seal_) {
      const std::size_t payload_missing = header_.size - std::min<std::size_t>(body_.size(), header_.size);
      receive_seal_->update(part.first(std::min(payload_missing, part_size)));
    }
    if (part_size == whole) {
      end_of_frame(part);
      continue;
    }
    // decode_header() limited the size; the kernel provides the pages only as bytes arrive.
    if (body_.empty()) body_.reserve(whole);
    body_.insert(body_.end(), part.begin(), part.end());
    if (body_.size() < whole) break;
    end_of_frame(body_);
    if (body_.capacity() > kKeptBodyMax) {
      base::release(body_);
    } else {
      body_.clear();
    }
  }
  consuming_ = false;
  if (holding_ && state_ != State::kClosed) {
    held_.insert(held_.end(), bytes.begin(), bytes.end());
    stream_.read(false);
  }
}

// True when the header of the current frame is complete.
bool Connection::take_header(base::ByteView& bytes) {
  if (header_have_ == kFrameHeaderSize) return true;
  const std::size_t part = std::min(kFrameHeaderSize - header_have_, bytes.size());
  std::copy_n(bytes.begin(), part, header_bytes_.begin() + static_cast<std::ptrdiff_t>(header_have_));
  header_have_ += part;
  bytes = bytes.subspan(part);
  if (header_have_ < kFrameHeaderSize) return false;
  auto header = decode_header(header_bytes_, receive_seal_ ? Stage::kSealed : Stage::kBare);
  if (!header) {
    break_off(header.error().code, header.error().message + " from " + remote_);
    return false;
  }
  header_ = *header;
  if (receive_seal_) {
    if (header_.channel != channel()) {
      break_off(base::Code::kProtocol, "malformed bytes: a frame of another channel from " + remote_);
      return false;
    }
    receive_seal_->begin(header_bytes_);
  }
  return true;
}

void Connection::end_of_frame(base::ByteView frame) {
  header_have_ = 0;
  const base::ByteView payload = frame.first(header_.size);
  if (!receive_seal_) return on_bare_frame(payload);
  auto tag = receive_seal_->finish();
  if (!tag) return break_off(tag.error().code, tag.error().message);
  if (!equal_secret(tag->view(), frame.subspan(header_.size))) {
    return break_off(base::Code::kCorrupt, "a frame from " + remote_ + " fails its checksum or MAC");
  }
  on_sealed_frame(payload);
}

void Connection::on_bare_frame(base::ByteView payload) {
  auto failure = handshake_.on_frame(header_, payload);
  if (failure) return break_off(*failure);
  base::Bytes out = handshake_.take_output();
  if (!out.empty()) enqueue_bare(std::move(out));
  if (handshake_.done()) finish_handshake();
}

void Connection::finish_handshake() {
  auto send_seal = handshake_.make_send_seal();
  auto receive_seal = handshake_.make_receive_seal();
  if (!send_seal || !receive_seal) return break_off(base::Code::kInternal, "cannot make the keys of a connection");
  send_seal_ = std::move(*send_seal);
  receive_seal_ = std::move(*receive_seal);
  state_ = State::kHello;
  base::Bytes hello = owner_->hello_for(channel());
  CHECK(hello.size() <= kHelloSizeMax);
  enqueue(FrameKind::kHello, base::share(std::move(hello)));
}

void Connection::on_sealed_frame(base::ByteView payload) {
  const auto out_of_turn = [this] {
    break_off(base::Code::kProtocol, "malformed bytes: a frame out of turn from " + remote_);
  };
  switch (header_.kind) {
    case FrameKind::kHello:
      if (state_ != State::kHello) return out_of_turn();
      peer_hello_ = base::copy_of(payload);
      state_ = State::kAuthenticated;
      return owner_->on_authenticated(*this);
    case FrameKind::kReady:
      // Only the acceptor may send this.
      if (state_ != State::kAuthenticated || ready_ || !handshake_.dials()) return out_of_turn();
      ready_ = true;
      holding_ = true;
      return owner_->on_ready(*this);
    case FrameKind::kApplication:
      if (state_ != State::kOpen) return out_of_turn();
      return owner_->on_application_frame(*this, payload);
    case FrameKind::kPing:
      was_pinged_ = true;
      if (queued_bytes_ < kPongQueueMax) enqueue(FrameKind::kPong, nullptr);
      return;
    case FrameKind::kPong:
      if (pinged_at_ != 0 && pinged_at_ - measured_at_ >= kMeasureEvery) {
        measured_at_ = pinged_at_;
        round_trips_.add(last_received_, last_received_ - pinged_at_);
      }
      pinged_at_ = 0;
      return;
    case FrameKind::kRefuse: {
      auto message = decode_refuse(payload);
      if (!message) return break_off(message.error().code, message.error().message);
      return break_off(
          HandshakeFailure{message->refusal, "refused by the peer: " + message->text, HandshakeFailure::Tell::kNobody});
    }
    case FrameKind::kStart:
    case FrameKind::kChallenge:
    case FrameKind::kProof:
      break;
  }
  out_of_turn();
}

void Connection::accept_session() {
  CHECK(state_ == State::kAuthenticated);
  state_ = State::kOpen;
  enqueue(FrameKind::kReady, nullptr);
}

void Connection::resume() {
  if (state_ != State::kAuthenticated || !ready_) return;
  state_ = State::kOpen;
  holding_ = false;
  if (consuming_) return;  // the loop in consume() continues
  const auto keep = shared_from_this();
  const base::Bytes held = std::exchange(held_, {});
  consume(held);
  restart_reading();
}

}  // namespace net
