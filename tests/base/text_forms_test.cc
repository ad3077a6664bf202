// Base64 and percent-encoding.
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "base/text/base64.h"
#include "base/text/percent.h"

namespace base {
namespace {

TEST(Base64, VectorsOfRfc4648_BothWays) {
  for (const auto& [plain, encoded] : {std::pair("", ""), std::pair("f", "Zg=="), std::pair("fo", "Zm8="),
                                       std::pair("foo", "Zm9v"), std::pair("foobar", "Zm9vYmFy")}) {
    EXPECT_EQ(base64(view_of(plain)), encoded);
    Bytes bytes;
    ASSERT_TRUE(decode_base64(encoded, bytes));
    EXPECT_EQ(text_of(bytes), plain);
  }
}

TEST(Base64, WrongText_Refused) {
  Bytes bytes;
  for (const char* const text : {"Zg", "Zg=", "Z===", "====", "Zg=v", "Zg==Zg==", "    Zm9v", "Zm9v\n\n\n\n",
                                 "Zm9v----", "Zm 9", "Zm9\n", "Zm9\xff", "Zm-_"})
    EXPECT_FALSE(decode_base64(text, bytes)) << text;
  EXPECT_TRUE(decode_base64("Zh==", bytes)) << "spare bits need not be zero";
}

TEST(Percent, EveryByte_ComesBack) {
  std::string all;
  for (int byte = 0; byte < 256; ++byte) all += static_cast<char>(byte);
  std::string back;
  ASSERT_TRUE(decode_percent(encode_percent(all), true, back));
  EXPECT_EQ(back, all);
  EXPECT_EQ(encode_percent("/a b?#%", "/"), "/a%20b%3F%23%25");
  for (const char* const text : {"%", "%4", "%4g", "%-1", "%+1"})
    EXPECT_FALSE(decode_percent(text, false, back)) << text;
}

}  // namespace
}  // namespace base
