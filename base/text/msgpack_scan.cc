// See msgpack_scan.h. libmsgpack reads the scalars. It would allocate 24 bytes for each element that an array announces, before it has
// seen any. So the headers of arrays and maps are read here:
//
//   0x80 + n: map | 0x90 + n: array | 0xdc, u16: array | 0xdd, u32: array | 0xde, u16: map | 0xdf, u32: map      big-endian
#include "base/text/msgpack_scan.h"

#include <msgpack.h>

#include <cmath>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace base {
namespace {

class MsgpackScanner {
 public:
  MsgpackScanner(std::string_view bytes, MsgpackHandler& handler) : bytes_(bytes), handler_(handler) {
    msgpack_unpacked_init(&unpacked_);
  }
  ~MsgpackScanner() { msgpack_unpacked_destroy(&unpacked_); }
  MsgpackScanner(const MsgpackScanner&) = delete;
  MsgpackScanner& operator=(const MsgpackScanner&) = delete;

  bool scan() {
    do {
      if (!element()) return false;
      for (; !open_.empty() && open_.back().left == 0; open_.pop_back())
        if (!(open_.back().is_map ? handler_.end_object() : handler_.end_array())) return false;
    } while (!open_.empty());
    begin_ = offset_;
    return offset_ == bytes_.size() || refuse("more bytes follow the first object; send one array");
  }
  [[nodiscard]] Error error(std::string_view what) const {
    return make_error(Code::kArgument, "invalid MessagePack " + std::string(what) + ", at byte " +
                                           std::to_string(begin_ + 1) + (why_.empty() ? "" : ": " + why_));
  }

 private:
  // An array or a map whose end has not come yet.
  struct Open {
    std::uint64_t left = 0;  // elements; keys count too
    bool is_map = false;
  };
  static constexpr char kTruncated[] = "the data ends too early";
  static constexpr char kKeyIsNoText[] = "the key of a map must be a str";

  bool element() {
    begin_ = offset_;
    if (offset_ == bytes_.size()) return refuse(kTruncated);
    is_key_ = !open_.empty() && open_.back().is_map && open_.back().left % 2 == 0;
    if (!open_.empty()) --open_.back().left;
    const auto tag = static_cast<unsigned char>(bytes_[offset_]);
    const bool has_elements = (tag >= 0x80 && tag <= 0x9f) || (tag >= 0xdc && tag <= 0xdf);
    return has_elements ? container(tag) : scalar();
  }

  bool container(unsigned tag) {
    if (is_key_) return refuse(kKeyIsNoText);
    const std::size_t length_size = tag <= 0x9f ? 0 : tag % 2 == 0 ? 2 : 4;
    if (bytes_.size() - ++offset_ < length_size) return refuse(kTruncated);
    std::uint64_t length = length_size == 0 ? tag & 15U : 0;
    for (std::size_t i = 0; i < length_size; ++i) length = length << 8U | static_cast<unsigned char>(bytes_[offset_++]);
    const bool is_map = tag <= 0x8f || tag >= 0xde;
    open_.push_back({is_map ? 2 * length : length, is_map});
    if (open_.back().left > bytes_.size() - offset_)
      return refuse(std::string(kTruncated).append(" for ").append(std::to_string(length)).append(" elements"));
    if (open_.size() > kJsonScanDepthMax)
      return refuse("nested deeper than the limit of " + std::to_string(kJsonScanDepthMax) + " levels");
    return is_map ? handler_.start_object() : handler_.start_array();
  }

  bool scalar() {
    // Extension types do not get to the library, whose arithmetic on their length can overflow.
    const auto tag = static_cast<unsigned char>(bytes_[offset_]);
    if ((tag >= 0xc7 && tag <= 0xc9) || (tag >= 0xd4 && tag <= 0xd8))
      return refuse("SQLite has no extension types or timestamps; send a number, a str or a bin");
    const msgpack_unpack_return rc = msgpack_unpack_next(&unpacked_, bytes_.data(), bytes_.size(), &offset_);
    if (rc == MSGPACK_UNPACK_CONTINUE) return refuse(kTruncated);
    if (rc == MSGPACK_UNPACK_NOMEM_ERROR) return refuse("the node is out of memory");
    if (rc != MSGPACK_UNPACK_SUCCESS) return refuse("no type begins with this byte");
    return tell(unpacked_.data);
  }

  bool tell(const msgpack_object& object) {
    if (is_key_ && object.type != MSGPACK_OBJECT_STR) return refuse(kKeyIsNoText);
    switch (object.type) {
      case MSGPACK_OBJECT_BOOLEAN:
        return handler_.boolean(object.via.boolean);
      case MSGPACK_OBJECT_POSITIVE_INTEGER:
        if (object.via.u64 <= INT64_MAX) return handler_.number_unsigned(object.via.u64);
        return refuse(std::to_string(object.via.u64) + " does not fit a signed 64-bit integer; send a float or a str");
      case MSGPACK_OBJECT_NEGATIVE_INTEGER:
        return handler_.number_integer(object.via.i64);
      case MSGPACK_OBJECT_FLOAT32:
      case MSGPACK_OBJECT_FLOAT64:
        if (std::isnan(object.via.f64)) return refuse("SQLite cannot store NaN; send nil");
        return handler_.number_float(object.via.f64);
      case MSGPACK_OBJECT_STR: {
        std::string text(last(object.via.str.size));
        return is_key_ ? handler_.key(text) : handler_.string(text);
      }
      case MSGPACK_OBJECT_BIN:
        return handler_.binary(last(object.via.bin.size));
      default:  // element() and scalar() have left only nil
        return handler_.null();
    }
  }

  // The bytes that were read last. The library's own pointer is null for an empty value.
  [[nodiscard]] std::string_view last(std::size_t size) const { return bytes_.substr(offset_ - size, size); }
  bool refuse(std::string why) {
    why_ = std::move(why);
    return false;
  }

  const std::string_view bytes_;
  MsgpackHandler& handler_;
  msgpack_unpacked unpacked_{};
  std::vector<Open> open_;
  std::size_t offset_ = 0;  // of the next byte
  std::size_t begin_ = 0;   // of the current element
  bool is_key_ = false;     // the current element
  std::string why_;
};

}  // namespace

Status scan_msgpack(std::string_view bytes, std::string_view what, MsgpackHandler& handler) {
  MsgpackScanner scanner(bytes, handler);
  if (!scanner.scan()) return scanner.error(what);
  return {};
}

}  // namespace base
