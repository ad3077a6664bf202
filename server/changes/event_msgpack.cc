// See event_msgpack.h.
#include "server/changes/event_msgpack.h"

#include <cstdint>
#include <string>

#include "base/check.h"
#include "base/text/base64.h"
#include "base/text/json_scan.h"

namespace changes {
namespace {

class ItemConverter final : public base::JsonHandler {
 public:
  ItemConverter(base::MsgpackWriter& out, int value_depth) : out_(out), value_depth_(value_depth) {}

  bool null() override { return go_on(out_.null()); }
  bool boolean(bool value) override { return go_on(out_.boolean(value)); }
  bool number_integer(std::int64_t value) override { return go_on(out_.number(value)); }
  bool number_unsigned(std::uint64_t value) override { return go_on(out_.number(value)); }
  bool number_float(double value) override { return go_on(out_.real(value)); }
  bool string(std::string& value) override {
    if (depth_ <= value_depth_) return go_on(out_.text(value));
    base::Bytes bytes;
    if (!base::decode_base64(value, bytes)) return false;
    return go_on(is_blob_ ? out_.blob(base::text_of(bytes)) : out_.text(base::text_of(bytes)));
  }
  bool key(std::string& name) override {
    is_blob_ = name == "$blob";
    return depth_ > value_depth_ || go_on(out_.key(name));
  }
  bool start_object() override { return ++depth_ > value_depth_ || go_on(out_.begin_object()); }
  bool end_object() override { return depth_-- > value_depth_ || go_on(out_.end_object()); }
  bool start_array() override { return go_on(out_.begin_array()); }
  bool end_array() override { return go_on(out_.end_array()); }

 private:
  static bool go_on(const base::TreeWriter&) { return true; }

  base::MsgpackWriter& out_;
  const int value_depth_;
  int depth_ = 0;
  bool is_blob_ = false;  // the last key says so
};

}  // namespace

void write_as_msgpack(base::MsgpackWriter& out, std::string_view json, int value_depth) {
  ItemConverter converter(out, value_depth);
  const base::Status converted = base::scan_json(json, "item", converter);
  CHECK(converted.has_value());  // event.cc has written it
}

}  // namespace changes
