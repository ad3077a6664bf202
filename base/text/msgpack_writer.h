// MsgpackWriter: writes MessagePack (msgpack.org) into a string, by libmsgpack. Values stay exact:
// INTEGER is int, REAL is float 64, TEXT is str with the same bytes, BLOB is bin. One thread at a time.
// An array or a map begins with its length, so its bytes are not final before it ends.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/text/tree_writer.h"

namespace base {

class MsgpackWriter final : public TreeWriter {
 public:
  TreeWriter& begin_object() override { return begin_array(); }
  TreeWriter& end_object() override;
  TreeWriter& begin_array() override;
  TreeWriter& end_array() override;
  TreeWriter& key(std::string_view name) override { return text(name); }

  TreeWriter& null() override;
  TreeWriter& boolean(bool value) override;
  TreeWriter& integer(std::int64_t value) override;
  TreeWriter& real(double value) override;
  TreeWriter& text(std::string_view text) override;
  TreeWriter& blob(std::string_view bytes) override;
  TreeWriter& value(const Value& value) override;
  TreeWriter& raw(std::string_view encoded) override;

  [[nodiscard]] std::size_t size() const { return bytes_.size(); }
  // All arrays and objects must have ended.
  std::string take();

 private:
  // An array or a map whose end has not come yet.
  struct Open {
    std::size_t offset = 0;  // of its header
    std::size_t count = 0;   // of its elements; keys count too
  };

  TreeWriter& counted();
  TreeWriter& close(const std::string& header);

  std::string bytes_;
  std::vector<Open> open_;
};

}  // namespace base
