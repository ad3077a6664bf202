// CsvRecords: text in, records with their line numbers out. libcsv reads the syntax (RFC 4180, with any line ends). One thread.
#pragma once

#include <csv.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/text/line_counter.h"

namespace exec::transfer {

struct CsvField {
  std::string_view text;
  bool is_quoted = false;
};
struct CsvRecord {
  std::vector<CsvField> fields;  // none in an empty line; valid during the call
  std::uint64_t line = 0;        // where it begins
};

// Whether it has no text, and no quotes.
bool is_empty(const CsvField& field);
bool is_empty(const CsvRecord& record);
// Whether its quotes say that a number is text. Excel quotes a comma between tabs too.
bool has_needless_quotes(const CsvField& field, char separator);
// Whether it has at least `count_min` fields, and only empty fields beyond `count_max`.
bool has_width(const CsvRecord& record, std::size_t count_min, std::size_t count_max);
// The number of fields of a header, up to the last that has a name.
std::size_t named_width(const std::vector<std::string>& names);

struct CsvDialect {
  char separator = ',';
  bool trims = false;      // spaces around a field do not belong to it
  std::uint64_t skip = 0;  // lines at the beginning that need not be CSV
  bool quoting = true;     // false: a quote is a character like any other
};

class CsvRecords {
 public:
  using Take = std::function<base::Status(const CsvRecord&)>;
  CsvRecords(const CsvDialect& dialect, Take take);
  ~CsvRecords() { csv_free(&parser_); }
  CsvRecords(const CsvRecords&) = delete;
  CsvRecords& operator=(const CsvRecords&) = delete;

  // The error of `take`; kArgument or kTooLarge with the line. Add nothing after an error.
  base::Status add(std::string_view text);
  base::Status end();
  // Of the record that is not whole yet, in bytes.
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  static void on_field(void* text, std::size_t size, void* self) noexcept;
  static void on_end(int letter, void* self) noexcept;
  base::Status add_field(std::string_view text);
  base::Status end_record();
  void skip_lines(std::string_view& text);
  void parse(std::string_view text, unsigned char options);

  const Take take_;
  const CsvDialect dialect_;
  csv_parser parser_{};
  std::size_t size_ = 0;
  base::Status status_;
  bool has_no_memory_ = false;
  std::uint64_t skip_;
  base::LineCounter lines_;
  bool is_quoted_ = false;  // the field at hand
  bool has_begun_ = false;  // that field, if it is not quoted
  std::string texts_;       // of the fields so far
  std::vector<std::size_t> ends_;
  CsvRecord record_;
};

}  // namespace exec::transfer
