// What an import has understood and done, and the errors and warnings about a line of its file. Value types, any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "exec/results.h"
#include "exec/transfer/conversions.h"
#include "exec/transfer/options.h"

namespace exec::transfer {

// A value of a preview.
struct Shown {
  const char* type = "default";  // or as typeof() has it
  std::string text;              // its beginning; of a blob, in hexadecimal
};
Shown shown(const Cell& cell);

class Warnings {
 public:
  // The same text again only counts. `line` 0: it concerns the file.
  void add(std::string_view text, std::uint64_t line = 0);
  [[nodiscard]] std::vector<std::string> texts() const;

 private:
  struct Warning {
    std::string text;
    std::uint64_t first_line = 0;
    std::uint64_t more = 0;
  };
  std::vector<Warning> all_;
};

struct Report {
  Format format = Format::kSql;
  std::string encoding;
  char separator = 0;
  char decimal = 0;
  bool quoting = true;
  std::uint64_t header_line = 0;
  std::string table;
  bool created = false;               // the table
  std::vector<Column> columns;        // that the file has
  std::optional<std::uint64_t> rows;  // for SQL: that its statements have changed
  std::optional<std::uint64_t> statements;
  std::int64_t last_rowid = 0;
  std::optional<std::vector<std::vector<Shown>>> sample;  // a value for each of `columns`
  Conversions conversions;
  Warnings warnings;
  std::string repeated;  // not empty: the idempotency key was known, and this is the JSON of the first time
};
std::string json_of(const Report& report);

// For a file of one line.
inline constexpr char kLineEndsAdvice[] = "; if curl -d has removed its line ends, use --data-binary";
// kArgument: "line 7: ...".
base::Error wrong_line(std::uint64_t line, const std::string& what);
// The error with "line 7: " before its message.
base::Error at_line(std::uint64_t line, base::Error error);
// "line 7, and 2 more: text". Line 0: only the text.
std::string with_lines(const std::string& text, std::uint64_t first_line, std::uint64_t more);
// For a message: its beginning, in quotes, on one line.
std::string cited(std::string_view text);

}  // namespace exec::transfer
