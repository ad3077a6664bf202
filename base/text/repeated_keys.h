// Keys for columns that have the same name, so that a JSON parser loses no value (sql.md, "Repeated column names"). Pure.
//
// Rows travel between nodes with their plain names. The code that hands them to the user numbers them, so the result does not
// depend on the version of the leader.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace base {

// Which columns of a repeated name have that plain name as a key.
enum class PlainKey : std::uint8_t {
  kLast,  // {"a:1":1,"a":2}: of equal keys, the parsers of programming languages keep the last
  kAll,   // {"a":1,"a":2,"a:1":1,"a:2":2}: for text that SQLite may read too, which keeps the first
};

// For each name, what its key has behind it: ":1", ":2", or "". A number is skipped if another column has that name.
// Empty: no name is repeated.
std::vector<std::string> key_suffixes(const std::vector<std::string_view>& names, PlainKey plain);

// `json`: a row, rows, or results with rows, as JsonText writes them. Values keep their bytes. Any other text is safe to pass.
std::string number_repeated_keys(std::string json, PlainKey plain);

}  // namespace base
