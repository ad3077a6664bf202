// TreeWriter: writes objects, arrays and values while they come, in JSON (base/text/json_writer.h) or MessagePack
// (base/text/msgpack_writer.h). So one piece of code gives a response the same shape in both formats.
// The caller keeps the brackets in order. One thread at a time.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/value.h"

namespace base {

class TreeWriter {
 public:
  virtual ~TreeWriter() = default;

  virtual TreeWriter& begin_object() = 0;
  virtual TreeWriter& end_object() = 0;
  virtual TreeWriter& begin_array() = 0;
  virtual TreeWriter& end_array() = 0;
  virtual TreeWriter& key(std::string_view name) = 0;

  virtual TreeWriter& null() = 0;
  virtual TreeWriter& boolean(bool value) = 0;
  virtual TreeWriter& integer(std::int64_t value) = 0;
  virtual TreeWriter& real(double value) = 0;
  virtual TreeWriter& text(std::string_view text) = 0;
  virtual TreeWriter& blob(std::string_view bytes) = 0;
  // An SQL value, in a form that shows its storage class.
  virtual TreeWriter& value(const Value& value) = 0;
  // A value that is in the format of this writer already.
  virtual TreeWriter& raw(std::string_view encoded) = 0;
  // For counts, sizes and indexes, which are below 2^63.
  template <std::integral Number>
  TreeWriter& number(Number value) {
    return integer(static_cast<std::int64_t>(value));
  }

  // Grows whenever the format cannot hold a text or a key, and so changes it. Whoever writes users' data must report that.
  [[nodiscard]] std::size_t changed_count() const { return changed_count_; }

 protected:
  void count_changed() { ++changed_count_; }

 private:
  std::size_t changed_count_ = 0;
};

}  // namespace base
