// See record.h.
#include "server/changes/record.h"

#include <bit>
#include <string>
#include <utility>

#include "base/text/utf8.h"
#include "server/changes/btree.h"

namespace changes {
namespace {

using base::Bytes;
using base::ByteView;
using base::Code;
using base::Result;
using base::Value;

base::Error bad_record() { return base::make_error(Code::kCorrupt, "a row of the database is no record of SQLite"); }

std::uint64_t size_of_type(std::uint64_t type) {
  constexpr std::uint64_t kSizes[] = {0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0};
  return type < 12 ? kSizes[type] : (type - 12) / 2;
}

std::int64_t read_integer(ByteView bytes) {
  std::uint64_t value = !bytes.empty() && (bytes[0] & std::byte{0x80}) != std::byte{0} ? UINT64_MAX : 0;
  for (const std::byte each : bytes) value = value << 8 | std::to_integer<std::uint64_t>(each);
  return static_cast<std::int64_t>(value);
}

// `big_endian`: the encoding 3 of SQLite. Half a pair becomes U+FFFD.
std::string text_of_utf16(ByteView bytes, bool big_endian) {
  std::string out;
  const auto unit = [&](std::size_t at) -> std::uint32_t {
    return big_endian ? load_be16(&bytes[at]) : base::load_u16(&bytes[at]);
  };
  for (std::size_t at = 0; at + 2 <= bytes.size(); at += 2) {
    std::uint32_t code = unit(at);
    if (code >= 0xD800 && code < 0xE000) {
      const std::uint32_t low = code < 0xDC00 && at + 4 <= bytes.size() ? unit(at + 2) : 0;
      const bool pair = low >= 0xDC00 && low < 0xE000;
      code = pair ? 0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00) : 0xFFFD;
      if (pair) at += 2;
    }
    base::append_utf8(out, code);
  }
  return out;
}

Value value_of(std::uint64_t type, ByteView bytes, std::uint32_t encoding) {
  if (type == 0) return {};
  if (type <= 6) return read_integer(bytes);
  if (type == 7) return std::bit_cast<double>(read_integer(bytes));
  if (type < 12) return static_cast<std::int64_t>(type - 8);
  if (type % 2 == 0) return base::Blob{base::copy_of(bytes)};
  if (encoding == 1) return std::string(base::text_of(bytes));
  return text_of_utf16(bytes, encoding == 3);
}

// Walks over the values of a record.
class Walk {
 public:
  static Result<Walk> begin(ByteView payload) {
    Walk walk;
    walk.types_ = payload;
    const auto header = read_varint(walk.types_);
    const std::size_t taken = payload.size() - walk.types_.size();
    if (!header || *header > payload.size() || *header < taken) return bad_record();
    walk.types_ = walk.types_.first(*header - taken);
    walk.body_ = payload.subspan(*header);
    return walk;
  }
  [[nodiscard]] bool more() const { return !types_.empty(); }
  Result<std::pair<std::uint64_t, ByteView>> next() {
    const auto type = read_varint(types_);
    if (!type || *type == 10 || *type == 11 || size_of_type(*type) > body_.size()) return bad_record();
    const ByteView bytes = body_.first(size_of_type(*type));
    body_ = body_.subspan(bytes.size());
    return std::pair(*type, bytes);
  }

 private:
  ByteView types_;
  ByteView body_;
};

}  // namespace

Result<std::vector<Value>> read_record(ByteView payload, std::uint32_t encoding) {
  std::vector<Value> out;
  HQL_ASSIGN(walk, Walk::begin(payload));
  while (walk.more()) {
    HQL_ASSIGN(each, walk.next());
    out.push_back(value_of(each.first, each.second, encoding));
  }
  return out;
}

Result<Bytes> key_bytes(ByteView payload, std::size_t count) {
  base::Writer out;
  HQL_ASSIGN(walk, Walk::begin(payload));
  for (std::size_t i = 0; i < count && walk.more(); ++i) {
    HQL_ASSIGN(each, walk.next());
    out.varint(each.first);
    out.raw(each.second);
  }
  return out.take();
}

}  // namespace changes
