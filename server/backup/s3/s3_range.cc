// See s3_range.h.
#include "server/backup/s3/s3_range.h"

#include <algorithm>

#include "base/text/integer.h"

namespace backup {
namespace {

constexpr std::uint64_t kOffsetMax = INT64_MAX;  // servers read the numbers as signed

struct ContentRange {
  std::uint64_t first = 0;
  std::uint64_t end = 0;    // behind the last byte
  std::uint64_t total = 0;  // of the object; `end` when the server does not know it
};

// "bytes 0-9/443" or "bytes 0-9/*".
std::optional<ContentRange> parse_content_range(std::string_view text) {
  constexpr std::string_view kUnit = "bytes ";
  const std::size_t dash = text.find('-');
  const std::size_t slash = text.find('/', dash);
  if (!text.starts_with(kUnit) || slash == std::string_view::npos) return std::nullopt;
  const auto first = base::parse_integer<std::uint64_t>(text.substr(kUnit.size(), dash - kUnit.size()));
  const auto last = base::parse_integer<std::uint64_t>(text.substr(dash + 1, slash - dash - 1));
  if (!first || !last || *last < *first || *last > kOffsetMax) return std::nullopt;
  const auto total =
      text.substr(slash + 1) == "*" ? *last + 1 : base::parse_integer<std::uint64_t>(text.substr(slash + 1));
  if (!total) return std::nullopt;
  return ContentRange{*first, *last + 1, *total};
}

}  // namespace

RangeReceiver::RangeReceiver(std::uint64_t offset, std::size_t length)
    : offset_(std::min(offset, kOffsetMax - 1)), length_(std::min<std::uint64_t>(length, kOffsetMax - offset_)) {
  CHECK(length > 0);
}

std::string RangeReceiver::header() const {
  return "bytes=" + std::to_string(offset_) + "-" + std::to_string(offset_ + length_ - 1);
}

base::Status RangeReceiver::start(const net::HttpAnswer& head) {
  const auto within = [this](std::uint64_t total) {
    return std::min<std::uint64_t>(length_, total - std::min(total, offset_));
  };
  bytes_.clear();
  announced_.reset();
  to_skip_ = offset_;
  const std::string given = head.header("content-range");
  if (head.status == 200 && given.empty()) {
    if (const auto total = base::parse_integer<std::uint64_t>(head.header("content-length")))
      announced_ = within(*total);
  } else {
    const auto range = parse_content_range(given);
    if (!range || range->first > offset_ || range->end < offset_ + within(range->total))
      return base::make_error(base::Code::kIo, "the server answers the request for " + header() + " with status " +
                                                   std::to_string(head.status) + " and Content-Range \"" +
                                                   given.substr(0, 80) + "\"");
    to_skip_ -= range->first;
    announced_ = within(range->total);
  }
  bytes_.reserve(announced_.value_or(0));
  return {};
}

bool RangeReceiver::take(base::ByteView bytes) {
  const std::size_t skipped = std::min<std::uint64_t>(to_skip_, bytes.size());
  to_skip_ -= skipped;
  bytes = bytes.subspan(skipped);
  const base::ByteView wanted = bytes.first(std::min(bytes.size(), announced_.value_or(length_) - bytes_.size()));
  bytes_.insert(bytes_.end(), wanted.begin(), wanted.end());
  return wanted.size() == bytes.size();
}

base::Status RangeReceiver::finish() {
  if (!announced_ || bytes_.size() == *announced_) return {};
  return base::make_error(base::Code::kIo, "the server's answer breaks off after " + std::to_string(bytes_.size()) +
                                               " of " + std::to_string(*announced_) + " bytes");
}

}  // namespace backup
