// The JSON reader: its limits, at the edge and beyond, and the tree that it builds.
#include "base/text/json.h"

#include <gtest/gtest.h>

#include <limits>
#include <nlohmann/json.hpp>
#include <string>

namespace base {
namespace {

std::string nested(std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); }

std::string read_and_dump(const std::string& text) {
  const auto json = read_json(text, "input");
  if (!json) return json.error().message;
  return json->is_discarded() ? "not JSON" : dump_json(*json);
}

TEST(Json, Depth_BeyondTheLimit_IsRefused) {
  EXPECT_EQ(read_and_dump(nested(64)), nested(64));
  EXPECT_EQ(read_and_dump(nested(65)), "input: the JSON is nested deeper than the limit of 64 levels");
  EXPECT_TRUE(read_json_or_discard(nested(65)).is_discarded());
}

TEST(Json, Depth_OfSiblingsAndInStrings_DoesNotCount) {
  const std::string text = "[" + nested(63) + ",{\"a\":" + nested(62) + "},\"" + nested(100) + "\"]";
  EXPECT_EQ(read_and_dump(text), text);
}

TEST(Json, Size_BeyondTheLimit_IsRefused) {
  EXPECT_EQ(read_and_dump(std::string(kJsonSizeMax + 1, ' ')),
            "input: the JSON has 268435457 bytes; the limit is 268435456");
}

TEST(Json, Syntax_Wrong_GivesNoValue) {
  for (const char* const text : {"", "[", "[1,]", "{\"a\"}", "1 2", "\"\xff\"", "1e999"})
    EXPECT_EQ(read_and_dump(text), "not JSON") << text;
}

TEST(Json, Members_KeepTheirOrder_AndTheLastOfOneNameCounts) {
  EXPECT_EQ(read_and_dump(R"({"b":1,"a":{"z":[],"y":{}},"b":[-2,2.5,null]})"),
            R"({"b":[-2,2.5,null],"a":{"z":[],"y":{}}})");
}

TEST(Json, Output_OfWhatJsonCannotHold_IsReplaced) {
  EXPECT_EQ(json_string("a\"\n\xff"), "\"a\\\"\\n\xEF\xBF\xBD\"");
  EXPECT_EQ(json_number(0.1), "0.1");
  EXPECT_EQ(json_number(std::numeric_limits<double>::infinity()), "null");
}

}  // namespace
}  // namespace base
