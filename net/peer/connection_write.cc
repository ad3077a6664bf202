// What a connection to another node writes: it queues frames, seals them in slices, and writes several with one call (net/peer/connection.h).
#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "net/peer/connection.h"

namespace net {
namespace {

using base::now;

// How much one turn of the loop seals and writes (ARCHITECTURE 11).
constexpr std::size_t kSliceBytes = std::size_t{64} << 10;
constexpr std::size_t kBuffersMax = 512;  // below IOV_MAX; three per frame
constexpr std::size_t kControlQueueMax = std::size_t{1} << 20;
constexpr std::size_t kDataQueueMax = std::size_t{64} << 20;
constexpr base::Micros kPongWaitMax = 10 * base::kSecond;  // a peer with a full queue sends no pong

std::size_t size_of(const std::vector<base::ByteView>& parts) {
  std::size_t total = 0;
  for (const base::ByteView part : parts) total += part.size();
  return total;
}

}  // namespace

bool Connection::send(base::SharedBytes frame) {
  if (state_ != State::kOpen) return false;
  const std::size_t limit = channel() == base::Channel::kControl ? kControlQueueMax : kDataQueueMax;
  // A single frame may be longer than the limit of the queue. It is accepted when the queue is empty.
  if (!queue_.empty() && queued_bytes_ + frame->size() > limit) return false;
  enqueue(FrameKind::kApplication, std::move(frame));
  return true;
}

void Connection::answer_call(base::Bytes reply) {
  if (state_ == State::kAuthenticated) enqueue(FrameKind::kApplication, base::share(std::move(reply)));
}

// A pong does not say which ping it answers, so only one measurement runs at a time.
void Connection::ping() {
  if (state_ != State::kOpen) return;
  if (channel() == base::Channel::kControl) {
    if (pinged_at_ != 0 && now() - pinged_at_ < kPongWaitMax) return;
    pinged_at_ = now();
  }
  enqueue(FrameKind::kPing, nullptr);
}

void Connection::enqueue(FrameKind kind, base::SharedBytes payload) {
  OutFrame& frame = queue_.emplace_back();
  frame.payload = std::move(payload);
  const std::size_t size = frame.payload ? frame.payload->size() : 0;
  CHECK(size <= payload_size_max(kind, channel()));
  frame.header = encode_header({static_cast<std::uint32_t>(size), kind, channel()});
  frame.header_size = kFrameHeaderSize;
  frame.tag.size = send_seal_->tag_size();
  queued_bytes_ += frame.size();
  wake_writer();
}

void Connection::enqueue_bare(base::Bytes bytes) {
  OutFrame& frame = queue_.emplace_back();
  frame.payload = base::share(std::move(bytes));
  frame.sealed = frame.payload->size();
  frame.progress = OutFrame::Progress::kSealed;
  queued_bytes_ += frame.size();
  wake_writer();
}

void Connection::wake_writer() {
  if (writing_ || flush_wanted_ || !has_output()) return;
  if (owner_ != nullptr) {
    flush_wanted_ = true;
    owner_->want_flush(*this);
  } else {
    flush();
  }
}

// Writes what is queued, up to kSliceBytes, with one system call.
void Connection::flush() {
  flush_wanted_ = false;
  if (writing_ || state_ == State::kConnecting || state_ == State::kClosed) return;
  const auto keep = shared_from_this();
  std::size_t budget = kSliceBytes;
  parts_.clear();
  for (OutFrame& frame : queue_) {
    if (!seal_some(frame, budget))
      return break_off(base::Code::kInternal, "cannot compute the checksum or MAC of a frame");
    add_buffers(frame);
    if (frame.progress != OutFrame::Progress::kSealed || budget == 0 || parts_.size() + 3 > kBuffersMax) break;
  }
  const std::size_t plain = size_of(parts_);
  if (tls_) {
    if (auto done = encrypt(); !done) return break_off(done.error().code, done.error().message);
  }
  if (parts_.empty()) return shut_down();
  const std::size_t total = size_of(parts_);
  buffers_.clear();
  for (const base::ByteView part : parts_) buffers_.push_back(buffer_of(part));
  const int taken = uv_try_write(stream_.raw(), buffers_.data(), static_cast<unsigned>(buffers_.size()));
  if (taken < 0 && taken != UV_EAGAIN) {
    return break_off(base::Code::kIo, "connection to " + remote_ + ": " + uv_strerror(taken));
  }
  std::size_t skip = taken > 0 ? static_cast<std::size_t>(taken) : 0;
  const bool all = skip == total;
  // Half of what is encrypted says nothing about the frames in it.
  const std::size_t counted = all ? plain : tls_ ? 0 : skip;
  written(counted);
  if (all) {
    encrypted_ = {};
    return queue_.empty() ? shut_down() : wake_writer();
  }
  // The kernel's buffer is full. libuv waits until there is room and writes the rest.
  auto first = parts_.begin();
  while (skip >= first->size()) skip -= (first++)->size();
  *first = first->subspan(skip);
  const int rc =
      stream_.write({first, parts_.end()}, nullptr, plain - counted);  // queue_ and encrypted_ keep the bytes
  writing_ = rc == 0;
  if (rc != 0) break_off(base::Code::kIo, "connection to " + remote_ + ": " + uv_strerror(rc));
}

// Computes the check value for at most `budget` further bytes. False: libcrypto failed.
bool Connection::seal_some(OutFrame& frame, std::size_t& budget) {
  using Progress = OutFrame::Progress;
  if (frame.progress == Progress::kSealed) return true;
  if (frame.progress == Progress::kWaiting) {
    send_seal_->begin(frame.header);
    frame.progress = Progress::kBegun;
  }
  const base::ByteView payload = base::view_of(frame.payload);
  const std::size_t part = std::min(budget, payload.size() - frame.sealed);
  send_seal_->update(payload.subspan(frame.sealed, part));
  frame.sealed += part;
  budget -= part;
  if (frame.sealed < payload.size()) return true;
  auto tag = send_seal_->finish();
  if (!tag) return false;
  frame.tag = *tag;
  frame.progress = Progress::kSealed;
  return true;
}

// Adds the parts of a frame that are ready and not yet written.
void Connection::add_buffers(const OutFrame& frame) {
  std::size_t skip = frame.written;
  const auto add = [&](base::ByteView part) {
    const std::size_t skipped = std::min(skip, part.size());
    skip -= skipped;
    if (skipped < part.size()) parts_.push_back(part.subspan(skipped));
  };
  add(base::ByteView(frame.header).first(frame.header_size));
  add(base::view_of(frame.payload).first(frame.sealed));
  if (frame.progress == OutFrame::Progress::kSealed) add(frame.tag.view());
}

// The kernel has taken `count` bytes.
void Connection::written(std::size_t count) {
  while (count > 0) {
    CHECK(!queue_.empty());
    OutFrame& frame = queue_.front();
    const std::size_t part = std::min(count, frame.size() - frame.written);
    frame.written += part;
    count -= part;
    if (frame.written < frame.size()) break;
    queued_bytes_ -= frame.size();
    queue_.pop_front();
  }
  CHECK(count == 0);
}

void Connection::on_written(std::size_t size, int status) {
  writing_ = false;
  if (state_ == State::kClosed) return;
  if (status < 0) {
    if (state_ == State::kLingering) return close();
    return break_off(base::Code::kIo, "connection to " + remote_ + ": " + uv_strerror(status));
  }
  last_drained_ = now();
  written(size);
  encrypted_ = {};
  if (!has_output()) return shut_down();
  wake_writer();
}

}  // namespace net
