// What the statements of one request did, in order: numbers, rows with their columns, or an error. The executor writes them into the answer of
// a request of kind kEach or kAll (docs/internals/formats.md, "Results"); the HTTP API makes JSON of them. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite.h"

namespace exec {

struct Column {
  std::string name;
  std::string type;  // as declared; "" for an expression
};

// One value of a row. `text` points into the statement or the answer: valid until the next row.
struct Cell {
  int type = SQLITE_NULL;      // SQLITE_INTEGER, SQLITE_FLOAT, SQLITE_TEXT, SQLITE_BLOB or SQLITE_NULL
  std::int64_t integer = 0;    // SQLITE_INTEGER
  double real = 0;             // SQLITE_FLOAT
  std::string_view text = {};  // SQLITE_TEXT, SQLITE_BLOB
};

struct Done {
  std::int64_t rows_changed = 0;
  std::int64_t last_rowid = 0;
  base::Micros time = 0;  // that the statement took
};

// Is told what each statement does. After columns() come its rows. done() or failed() ends every statement, also after rows.
// This class itself ignores all.
class ResultSink {
 public:
  virtual ~ResultSink() = default;
  virtual void columns(const std::vector<Column>& /*columns*/) {}
  // False: no more are wanted, end the statement.
  virtual bool row(const std::vector<Cell>& /*cells*/) { return true; }
  virtual void done(const Done& /*done*/) {}
  virtual void failed(const std::string& /*message*/) {}
};

// Makes the bytes. A statement that fails after rows has none in them.
class ResultWriter final : public ResultSink {
 public:
  // row() returns false when the results are longer than `size_max` bytes.
  explicit ResultWriter(std::size_t size_max) : size_max_(size_max) {}
  void columns(const std::vector<Column>& columns) override;
  bool row(const std::vector<Cell>& cells) override;
  void done(const Done& done) override;
  void failed(const std::string& message) override;
  [[nodiscard]] std::size_t size() const { return out_.view().size(); }
  [[nodiscard]] std::string take() const { return std::string(base::text_of(out_.view())); }

 private:
  const std::size_t size_max_;
  base::Writer out_;
  std::size_t begin_ = 0;  // of the current statement
};

// Tells `sink` what the bytes say. kCorrupt, perhaps after some statements (hostile input, R18).
base::Status read_results(std::string_view bytes, ResultSink& sink);

}  // namespace exec
