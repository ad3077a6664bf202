// See msgpack_writer.h.
#include "base/text/msgpack_writer.h"

#include <msgpack.h>

#include <utility>

#include "base/check.h"

namespace base {
namespace {

// Appends to a string. The functions of msgpack/pack.h are inline, so std::bad_alloc passes through no C code.
class Packer {
 public:
  explicit Packer(std::string& out) { msgpack_packer_init(&packer_, &out, append); }
  msgpack_packer* get() { return &packer_; }

 private:
  static int append(void* out, const char* bytes, std::size_t size) {
    static_cast<std::string*>(out)->append(bytes, size);
    return 0;
  }

  msgpack_packer packer_{};
};

}  // namespace

TreeWriter& MsgpackWriter::counted() {
  if (!open_.empty()) ++open_.back().count;
  return *this;
}

// Reserves one byte, the header of up to 15 elements. A longer header moves the elements once.
TreeWriter& MsgpackWriter::begin_array() {
  open_.push_back({.offset = bytes_.size()});
  bytes_ += '\0';
  return *this;
}

TreeWriter& MsgpackWriter::close(const std::string& header) {
  bytes_.replace(open_.back().offset, 1, header);
  open_.pop_back();
  return counted();
}

TreeWriter& MsgpackWriter::end_array() {
  CHECK(!open_.empty());
  std::string header;
  msgpack_pack_array(Packer(header).get(), open_.back().count);
  return close(header);
}

TreeWriter& MsgpackWriter::end_object() {
  CHECK(!open_.empty());
  CHECK(open_.back().count % 2 == 0);
  std::string header;
  msgpack_pack_map(Packer(header).get(), open_.back().count / 2);
  return close(header);
}

TreeWriter& MsgpackWriter::null() {
  msgpack_pack_nil(Packer(bytes_).get());
  return counted();
}

TreeWriter& MsgpackWriter::boolean(bool value) {
  value ? msgpack_pack_true(Packer(bytes_).get()) : msgpack_pack_false(Packer(bytes_).get());
  return counted();
}

TreeWriter& MsgpackWriter::integer(std::int64_t value) {
  msgpack_pack_int64(Packer(bytes_).get(), value);
  return counted();
}

TreeWriter& MsgpackWriter::real(double value) {
  msgpack_pack_double(Packer(bytes_).get(), value);
  return counted();
}

TreeWriter& MsgpackWriter::text(std::string_view text) {
  msgpack_pack_str(Packer(bytes_).get(), text.size());
  return raw(text);
}

TreeWriter& MsgpackWriter::blob(std::string_view bytes) {
  msgpack_pack_bin(Packer(bytes_).get(), bytes.size());
  return raw(bytes);
}

TreeWriter& MsgpackWriter::value(const Value& value) {
  if (const auto* whole = std::get_if<std::int64_t>(&value)) return integer(*whole);
  if (const auto* floating = std::get_if<double>(&value)) return real(*floating);
  if (const auto* string = std::get_if<std::string>(&value)) return text(*string);
  if (const auto* bytes = std::get_if<Blob>(&value)) return blob(text_of(bytes->bytes));
  return null();
}

TreeWriter& MsgpackWriter::raw(std::string_view encoded) {
  bytes_ += encoded;
  return counted();
}

std::string MsgpackWriter::take() {
  CHECK(open_.empty());
  return std::move(bytes_);
}

}  // namespace base
