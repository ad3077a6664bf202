// Percent-encoding (RFC 3986, section 2.1), for URLs and for SQLite's file URIs. Any thread.
#pragma once

#include <string>
#include <string_view>

namespace base {

// Encodes all but letters, digits, "-._~" and the characters in `kept`. The digits are capital, as S3's signatures need them.
std::string encode_percent(std::string_view text, std::string_view kept = "");
// "%41+b" -> "A b" (a plus is a space only in a query). False: a percent sign without two hexadecimal digits.
bool decode_percent(std::string_view text, bool plus_is_space, std::string& out);

}  // namespace base
