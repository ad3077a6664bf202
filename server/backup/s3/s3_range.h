// Collects one range of an object from the answer to a GET with a Range header (RFC 9110, section 14). Pure; one thread at a time.
// A server may ignore the header and send the whole object. Then only the range is kept, and the transfer ends behind it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "net/http_client.h"

namespace backup {

class RangeReceiver final : public net::HttpReceiver {
 public:
  // `length` is not 0.
  RangeReceiver(std::uint64_t offset, std::size_t length);
  // The value of the Range header.
  [[nodiscard]] std::string header() const;

  // kIo: the Content-Range does not cover what the object has of the range.
  base::Status start(const net::HttpAnswer& head) override;
  bool take(base::ByteView bytes) override;
  // kIo: fewer bytes came than the head announced.
  base::Status finish() override;

  base::Bytes release() { return std::move(bytes_); }

 private:
  const std::uint64_t offset_;
  const std::size_t length_;
  std::uint64_t to_skip_ = 0;
  std::optional<std::size_t> announced_;  // bytes of the range; nothing: the head does not say
  base::Bytes bytes_;
};

}  // namespace backup
