// Places in a JSON file that a person wrote, for errors. Each call parses the text again. Any thread. No result quotes the text.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace base {

// For text that is not JSON: "3:27: it is not valid JSON", with the likely cause. The numbers are line and column, from 1.
std::string json_syntax_error(std::string_view text);

// The line in which a value begins, from 1. `path` has names of members, and indexes from "0". 0: there is no such value.
std::size_t json_line_of(std::string_view text, const std::vector<std::string>& path);

}  // namespace base
