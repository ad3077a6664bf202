// Parses JSON without building a tree: the parser calls a handler for each part. For HTTP bodies and result rows, which can be large.
// Any thread. Nothing recurses. base/text/json.cc implements it, with the same parser as base/text/json.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace base {

// docs/reference/sql.md, "JSON limits". A handler limits what it keeps.
inline constexpr std::size_t kJsonScanDepthMax = 256;  // 64 nested libSQL conditions take two levels each
inline constexpr std::size_t kJsonScanSizeMax = std::size_t{1} << 30;  // the largest http_body_max

// Each function returns false to stop the parser. A handler may move from the strings.
class JsonHandler {
 public:
  virtual ~JsonHandler() = default;
  virtual bool null() { return begin_value(); }
  virtual bool boolean(bool) { return begin_value(); }
  virtual bool number_integer(std::int64_t) { return begin_value(); }  // only numbers with a minus sign
  virtual bool number_unsigned(std::uint64_t) { return begin_value(); }
  virtual bool number_float(double) { return begin_value(); }  // infinity for a number beyond the range, such as 1e999
  virtual bool string(std::string&) { return begin_value(); }
  virtual bool start_object() { return begin_value(); }
  virtual bool key(std::string& name) = 0;
  virtual bool end_object() { return true; }
  virtual bool start_array() { return begin_value(); }
  virtual bool end_array() { return true; }
  // For each value whose own function is not overridden.
  virtual bool begin_value() { return true; }

  std::string_view written;  // set by scan_json(): the token of the present call, as a view of the text
};

// kArgument: the text is not JSON ("invalid JSON <what>, at byte 7"), it is over a limit, or the handler has stopped the parser.
// Only the first has ErrorFacts::byte.
Status scan_json(std::string_view text, std::string_view what, JsonHandler& handler);

}  // namespace base
