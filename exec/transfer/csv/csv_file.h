// CsvFile: the text of a CSV file, which can be read again in any dialect. One thread.
#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "base/text/text_reader.h"
#include "exec/transfer/csv/csv_records.h"
#include "exec/transfer/options.h"

namespace exec::transfer {

struct CsvFile {
  using Hold = std::function<base::Status(std::size_t bytes)>;  // as Supervisor::hold
  // `text` must outlive the file.
  static base::Result<CsvFile> open(base::TextReader& text, Preview preview, Hold hold);

  // From the beginning. `is_done` may be empty; it is asked for each part behind the head. Errors: those of CsvRecords.
  [[nodiscard]] base::Status read(const CsvDialect& dialect, const CsvRecords::Take& take,
                                  const std::function<bool()>& is_done = {}) const;
  [[nodiscard]] base::Result<bool> contains(char letter) const;

  base::TextReader* text = nullptr;
  Hold hold;
  bool is_partial = false;  // the text may end inside a record
  std::string head;
  bool head_is_whole = false;
};

}  // namespace exec::transfer
