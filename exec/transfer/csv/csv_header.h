// Finds the header in the first lines of a CSV file, for one separator. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "exec/transfer/csv/csv_file.h"
#include "exec/transfer/options.h"
#include "exec/transfer/report.h"
#include "exec/transfer/table.h"

namespace exec::transfer {

inline constexpr char kNoHeaderAdvice[] = "; for a file without a header, set the option `columns`";

// A record that is not empty.
struct CsvLine {
  std::vector<std::string> fields;
  std::vector<bool> quoted;
  std::size_t filled = 0;
  std::uint64_t number = 0;
  bool follows_empty = false;
};

struct CsvHead {
  CsvDialect dialect;
  std::vector<CsvLine> lines;
  base::Status status;     // why there are no more lines
  std::size_t header = 0;  // index in `lines`
  std::size_t score = 0;   // 0: nothing speaks for this separator
};

// The first lines, without `header` and `score`.
CsvHead read_head(const CsvFile& file, const CsvDialect& dialect);
// Sets `header` and `score`. For a table that exists, the score is odd if the table has all names of the header.
void find_header(CsvHead& head, const Table& table, const ImportOptions& options);
// Whether this one of `lines` has only names, and the lines below it show that: by their values, or by their spacing.
bool is_evident_header(const CsvHead& head, std::size_t index);
// Warns of each title, and of a header that may be data. kArgument: a line above the header is no title, or the header
// is a row. `head` must have a line.
base::Status check_header(const CsvHead& head, const Table& table, const ImportOptions& options, Warnings& warnings);
// The name in a field of the header.
std::string_view name_in(std::string_view field, const ImportOptions& options);

}  // namespace exec::transfer
