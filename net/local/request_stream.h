// RequestStream: the bytes of one client, cut into requests, and the frames of its replies (formats.md, "Wire", "Local socket"). Callers:
// net/local/local_server.cc and server/service/remote_service.cc. Hostile input (R18) ends in kWrong, never in more memory than the largest request.
// One thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/result.h"
#include "net/local/local_wire.h"

namespace net {

class RequestStream {
 public:
  void add(base::ByteView bytes) { input_.insert(input_.end(), bytes.begin(), bytes.end()); }

  struct Next {
    enum class Kind : std::uint8_t {
      kMore,      // it has not arrived yet
      kRequest,   // `bytes` is valid until add() or tidy()
      kTooLarge,  // answer with too_large(), then end the connection
      kWrong,     // end the connection
    };
    Kind kind = Kind::kMore;
    std::uint64_t id = 0;
    base::ByteView bytes = {};
    std::size_t size = 0;  // kTooLarge: as announced
  };
  Next next();
  // Forgets the requests that were taken. Call it after the last next().
  void tidy();
  [[nodiscard]] std::size_t size() const { return input_.size() - taken_; }
  [[nodiscard]] std::size_t capacity() const { return input_.capacity(); }

 private:
  base::Bytes input_;
  std::size_t taken_ = 0;
};

base::Error too_large(std::size_t request_size);

struct ReplyFrame {
  std::array<std::byte, kLocalHeaderSize> header{};
  base::Bytes payload;
};
// A reply over its limit becomes kTooLarge.
ReplyFrame frame_of(std::uint64_t id, base::Result<base::Bytes> result);

}  // namespace net
