// See results.h. One result after the other:
//   1 changes | 2 rows: columns, then 1 and the values of a row, ..., then 0 | both: rows changed, last rowid, microseconds
//   3 error: text
#include "exec/results.h"

#include <bit>

#include "exec/rows.h"

namespace exec {
namespace {

constexpr std::uint8_t kChanges = 1;
constexpr std::uint8_t kRows = 2;
constexpr std::uint8_t kError = 3;
constexpr std::uint64_t kColumnsMax = 32'767;  // SQLITE_MAX_COLUMN

// The types of base/value.h, "Value".
constexpr std::uint8_t kNull = 0;
constexpr std::uint8_t kInteger = 1;
constexpr std::uint8_t kReal = 2;
constexpr std::uint8_t kText = 3;
constexpr std::uint8_t kBlob = 4;

void put_cell(base::Writer& out, const Cell& cell) {
  switch (cell.type) {
    case SQLITE_INTEGER:
      out.u8(kInteger);
      return out.u64(static_cast<std::uint64_t>(cell.integer));
    case SQLITE_FLOAT:
      out.u8(kReal);
      return out.u64(std::bit_cast<std::uint64_t>(cell.real));
    case SQLITE_TEXT:
    case SQLITE_BLOB:
      out.u8(cell.type == SQLITE_TEXT ? kText : kBlob);
      return out.text(cell.text);
    default:
      return out.u8(kNull);
  }
}

Cell get_cell(base::Reader& in) {
  switch (in.u8()) {
    case kNull:
      return {};
    case kInteger:
      return {.type = SQLITE_INTEGER, .integer = static_cast<std::int64_t>(in.u64())};
    case kReal:
      return {.type = SQLITE_FLOAT, .real = std::bit_cast<double>(in.u64())};
    case kText:
      return {.type = SQLITE_TEXT, .text = base::text_of(in.blob())};
    case kBlob:
      return {.type = SQLITE_BLOB, .text = base::text_of(in.blob())};
    default:
      in.fail();
      return {};
  }
}

void read_rows(base::Reader& in, ResultSink& sink) {
  const std::uint64_t count = in.varint();
  if (count > kColumnsMax) return in.fail();
  std::vector<Column> columns;
  for (std::uint64_t i = 0; i < count && in.ok(); ++i) {
    Column column;
    column.name = in.text();
    column.type = in.text();
    columns.push_back(std::move(column));
  }
  if (!in.ok()) return;
  sink.columns(columns);
  std::vector<Cell> cells(columns.size());
  bool wanted = true;
  while (in.ok()) {
    const std::uint8_t more = in.u8();
    if (more == 0) return;
    if (more != 1) return in.fail();
    for (Cell& cell : cells) cell = get_cell(in);
    if (in.ok() && wanted) wanted = sink.row(cells);
  }
}

}  // namespace

void ResultWriter::columns(const std::vector<Column>& columns) {
  out_.u8(kRows);
  out_.varint(columns.size());
  for (const Column& column : columns) {
    out_.text(column.name);
    out_.text(column.type);
  }
}

bool ResultWriter::row(const std::vector<Cell>& cells) {
  if (size_of(cells) > size_max_) return false;  // before it is copied
  out_.u8(1);
  for (const Cell& cell : cells) put_cell(out_, cell);
  return out_.size() <= size_max_;
}

void ResultWriter::done(const Done& done) {
  out_.u8(out_.size() == begin_ ? kChanges : 0);
  out_.varint(static_cast<std::uint64_t>(done.rows_changed));
  out_.varint(static_cast<std::uint64_t>(done.last_rowid));
  out_.varint(static_cast<std::uint64_t>(done.time));
  begin_ = out_.size();
}

void ResultWriter::failed(const std::string& message) {
  out_.buffer().resize(begin_);
  out_.u8(kError);
  out_.text(message);
  begin_ = out_.size();
}

base::Status read_results(std::string_view bytes, ResultSink& sink) {
  base::Reader in(base::view_of(bytes));
  while (in.ok() && !in.at_end()) {
    const std::uint8_t kind = in.u8();
    if (kind == kError) {
      const std::string message = in.text();
      if (in.ok()) sink.failed(message);
      continue;
    }
    if (kind == kRows) {
      read_rows(in, sink);
    } else if (kind != kChanges) {
      in.fail();
    }
    Done done;
    done.rows_changed = static_cast<std::int64_t>(in.varint());
    done.last_rowid = static_cast<std::int64_t>(in.varint());
    done.time = static_cast<base::Micros>(in.varint());
    if (in.ok()) sink.done(done);
  }
  if (in.ok()) return {};
  return base::make_error(base::Code::kCorrupt,
                          "the results of a request are malformed; do all nodes run the same version?");
}

}  // namespace exec
