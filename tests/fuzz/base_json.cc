// Fuzz target: the JSON reader (base/text/json.h). Within the limits it accepts what the library's own tree builder accepts,
// and builds the same tree. Beyond the limit of depth it refuses. It also takes 1e999, which the library refuses.
// Also base/text/repeated_keys.h: it takes any text, and keeps every value of a row.
//
// input: levels u8 | text; the text is put inside that many arrays, and read with and without them
#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>

#include "base/error_facts.h"
#include "base/text/json.h"
#include "base/text/json_scan.h"
#include "base/text/json_writer.h"
#include "base/text/repeated_keys.h"
#include "tests/fuzz/fuzz.h"

namespace {

using base::Json;

struct Acceptor final : base::JsonHandler {
  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(std::int64_t) override { return true; }
  bool number_unsigned(std::uint64_t) override { return true; }
  bool number_float(double) override { return true; }
  bool string(std::string&) override { return true; }
  bool start_object() override { return true; }
  bool key(std::string&) override { return true; }
  bool end_object() override { return true; }
  bool start_array() override { return true; }
  bool end_array() override { return true; }
};

// Whether the library refuses the text for a number beyond the range. A syntax error must be at the same byte for both.
bool overflows(const std::string& text) {
  try {
    return Json::parse(text).is_discarded();
  } catch (const Json::out_of_range&) {
    return true;
  } catch (const Json::parse_error& error) {
    Acceptor acceptor;
    const base::Status scanned = base::scan_json(text, "", acceptor);
    FUZZ_REQUIRE(!scanned);
    const std::size_t byte = base::facts_of(scanned.error()).byte;
    FUZZ_REQUIRE(byte == error.byte || (byte == 0 && text.size() > base::kJsonScanDepthMax));
    return false;
  }
}

void check(const std::string& text) {
  std::size_t depth = 0;
  const auto note_depth = [&depth](int around, Json::parse_event_t event, Json&) {
    if (event == Json::parse_event_t::array_start || event == Json::parse_event_t::object_start)
      depth = std::max(depth, static_cast<std::size_t>(around) + 1);
    return true;
  };
  const Json expected = Json::parse(text, note_depth, false);
  const auto read = base::read_json(text, "input");
  if (expected.is_discarded() && overflows(text)) {
    if (read && !read->is_discarded()) FUZZ_REQUIRE(base::read_json_or_discard(base::dump_json(*read)) == *read);
    return;
  }
  FUZZ_REQUIRE(read.has_value() == (depth <= base::kJsonDepthMax));
  if (!read) {
    FUZZ_REQUIRE(read.error().code == base::Code::kArgument);
    return FUZZ_REQUIRE(read.error().message.starts_with("input: the JSON is nested deeper"));
  }
  FUZZ_REQUIRE(read->is_discarded() == expected.is_discarded());
  if (read->is_discarded()) return;
  fuzz::accepted();
  FUZZ_REQUIRE(base::dump_json(*read) == base::dump_json(expected));
  FUZZ_REQUIRE(base::read_json_or_discard(base::dump_json(*read)) == *read);
  FUZZ_CANARY(depth == 7);
}

// Makes a row with a column for each part of `text` between commas.
void check_repeated_keys(const std::string& text, base::PlainKey plain) {
  FUZZ_REQUIRE(base::number_repeated_keys(text, plain).size() >= text.size());
  base::JsonText row;
  row.begin_object();
  std::uint64_t count = 0;
  for (std::size_t begin = 0, end = 0; begin < text.size() && count < 8; begin = end + 1) {
    end = std::min(text.find(',', begin), text.size());
    row.key(text.substr(begin, end - begin)).number(count++);
  }
  row.end_object();
  const Json parsed = Json::parse(base::number_repeated_keys(row.take(), plain), nullptr, false);
  FUZZ_REQUIRE(parsed.is_object());
  for (std::uint64_t i = 0; i < count; ++i)
    FUZZ_REQUIRE(std::find(parsed.begin(), parsed.end(), Json(i)) != parsed.end());
}

}  // namespace

void fuzz::run(base::ByteView input) {
  Input in(input);
  const std::size_t levels = in.u8();
  const std::string text(base::text_of(in.rest()));
  check(text);
  check_repeated_keys(text, levels % 2 == 0 ? base::PlainKey::kLast : base::PlainKey::kAll);
  check(std::string(levels, '[') + text + std::string(levels, ']'));
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto text = [](std::uint8_t levels, std::string_view json) { return chosen(levels, base::view_of(json)); };
  return {{"valid-values", text(0, R"([null, true, -5, 18446744073709551615, 1.5e3, "text \u00e9"])")},
          {"valid-name-twice", text(1, R"({"b": 1, "a": {"c": []}, "b": [2]})")},
          {"valid-deepest", text(63, "{}")},
          {"infinity", text(0, "[1e999, -1e999]")},
          {"too-deep", text(64, "[")}};
}
