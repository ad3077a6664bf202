// JSON as a tree, and JSON text for output. This file and base/text/json_scan.h are the only ways to parse JSON (tests/tidy.py).
// Any thread. Parsing does not recurse. Copying and writing a tree do, so kJsonDepthMax also bounds their use of the host's stack.
// A file that looks into a tree includes <nlohmann/json.hpp> itself. A file that only writes a few values does not need it.
#pragma once

#include <cstddef>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "base/result.h"

namespace base {

// The one tree type. Members keep their order. Finding a member takes linear time.
using Json = nlohmann::ordered_json;

// docs/reference/sql.md, "JSON limits".
inline constexpr std::size_t kJsonDepthMax = 64;                     // arrays and objects inside each other
inline constexpr std::size_t kJsonSizeMax = std::size_t{256} << 20;  // the largest request, with room for escapes
inline constexpr std::size_t kJsonValueCountMax = 10'000'000;        // bounds the memory of the tree

// Parses `text`. If an object has a name twice, the last value counts. A number beyond the range of a double, such as 1e999, is infinity.
// Text that is not JSON gives a discarded value, which has no type: the caller's check of the shape reports it, and says what it expects.
// kArgument: the text is over a limit. The message starts with `what`, such as "hql_txn(): argument 1", and does not quote the text.
Result<Json> read_json(std::string_view text, std::string_view what);
// For callers that have nobody to report to. Text over a limit gives a discarded value too.
Json read_json_or_discard(std::string_view text);

// In all output, bytes that are not UTF-8 become U+FFFD, and infinity is 1e999.
std::string dump_json(const Json& json);
std::string dump_json_indented(const Json& json, int spaces);
// `text` in quotes, with escapes.
std::string json_string(std::string_view text);

}  // namespace base
