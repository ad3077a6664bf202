// The JSON reader: its limits, at the edge and beyond, and the tree that it builds.
#include "base/text/json.h"

#include <gtest/gtest.h>

#include <limits>
#include <nlohmann/json.hpp>
#include <string>

#include "base/text/json_writer.h"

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
  for (const char* const text : {"", "[", "[1,]", "{\"a\"}", "1 2", "\"\xff\"", "1e", "[1}", "{\"a\":1,}", "[,]", "]"})
    EXPECT_EQ(read_and_dump(text), "not JSON") << text;
}

TEST(Json, Members_KeepTheirOrder_AndTheLastOfOneNameCounts) {
  EXPECT_EQ(read_and_dump(R"({"b":1,"a":{"z":[],"y":{}},"b":[-2,2.5,null]})"),
            R"({"b":[-2,2.5,null],"a":{"z":[],"y":{}}})");
}

TEST(Json, Output_OfWhatJsonCannotHold_IsReplaced) {
  EXPECT_EQ(json_string("a\"\n\xff"), "\"a\\\"\\n\xEF\xBF\xBD\"");
  EXPECT_EQ(dump_json(std::numeric_limits<double>::quiet_NaN()), "null");
}

TEST(Json, Infinity_IsReadAndWritten) {
  EXPECT_EQ(read_and_dump(R"([1e999,-9e99999,{"a":1.8E308},"1e9999"])"), R"([1e999,-1e999,{"a":1e999},"1e9999"])");
}

TEST(JsonWriter, Reals_AreWrittenAsInATree) {
  const std::string text =
      "[0.0,-0.0,1.0,0.1,100000.0,0.0001,1e-05,1e+15,5e-324,-2.2250738585072014e-308,1.7976931348623157e+308]";
  EXPECT_EQ(read_and_dump(text), text);
  JsonText out;
  out.begin_array();
  for (const Json& each : read_json_or_discard(text)) out.value(each.get<double>());
  out.end_array();
  EXPECT_EQ(out.take(), text);
}

TEST(Json, Indented_WithInfinity_IsAsTheLibraryWritesIt) {
  const Json json = read_json_or_discard(R"({"a":[1,{"b":1e999},[],{}],"c\n":{"d":2.5}})");
  std::string expected = json.dump(4);
  EXPECT_EQ(dump_json_indented(json, 4), expected.replace(expected.find("null"), 4, "1e999"));
}

TEST(JsonWriter, Text_ThatIsNotUtf8_IsCounted) {
  JsonText out;
  out.begin_array().text("caf\xc3\xa9").text("\"\xef\xbf\xbd").real(1).real(-0.0).value(1.0);
  EXPECT_EQ(out.changed_count(), 0U);
  out.text("caf\xe9").end_array();
  EXPECT_EQ(out.changed_count(), 1U);
  EXPECT_EQ(out.take(), "[\"caf\xc3\xa9\",\"\\\"\xef\xbf\xbd\",1,-0.0,1.0,\"caf\xef\xbf\xbd\"]");
}

}  // namespace
}  // namespace base
