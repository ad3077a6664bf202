// See net/local/request_stream.h.
#include "net/local/request_stream.h"

#include <string>
#include <utility>

#include "base/release.h"

namespace net {
namespace {

constexpr std::size_t kKeptMax = std::size_t{64} << 10;  // an idle client holds no more

}  // namespace

RequestStream::Next RequestStream::next() {
  const base::ByteView rest = base::ByteView(input_).subspan(taken_);
  if (rest.size() < kLocalHeaderSize) return {};
  const auto header = decode_local_header(rest);
  if (!header || header->kind != LocalKind::kRequest) return {.kind = Next::Kind::kWrong};
  if (header->size > kLocalRequestMax) return {Next::Kind::kTooLarge, header->id, {}, header->size};
  if (rest.size() < kLocalHeaderSize + header->size) {
    if (taken_ == 0) input_.reserve(kLocalHeaderSize + header->size);
    return {};
  }
  taken_ += kLocalHeaderSize + header->size;
  return {Next::Kind::kRequest, header->id, rest.subspan(kLocalHeaderSize, header->size), header->size};
}

void RequestStream::tidy() {
  input_.erase(input_.begin(), input_.begin() + static_cast<std::ptrdiff_t>(std::exchange(taken_, 0)));
  if (input_.empty() && input_.capacity() > kKeptMax) base::release(input_);
}

base::Error too_large(std::size_t request_size) {
  return base::make_error(base::Code::kTooLarge, "a request of " + std::to_string(request_size) +
                                                     " bytes to the node, limit " + std::to_string(kLocalRequestMax));
}

ReplyFrame frame_of(std::uint64_t id, base::Result<base::Bytes> result) {
  if (result && result->size() > kLocalReplyMax)
    result = base::make_error(base::Code::kTooLarge, "a reply of " + std::to_string(result->size()) + " bytes, limit " +
                                                         std::to_string(kLocalReplyMax));
  ReplyFrame frame;
  frame.payload = result ? std::move(*result) : encode_error(result.error());
  frame.header = encode_header(LocalHeader{static_cast<std::uint32_t>(frame.payload.size()),
                                           result ? LocalKind::kReply : LocalKind::kError, id});
  return frame;
}

}  // namespace net
