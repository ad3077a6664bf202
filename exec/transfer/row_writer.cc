// See row_writer.h.
#include "exec/transfer/row_writer.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text/blob_literal.h"
#include "base/text/json_writer.h"
#include "base/text/utf8.h"
#include "exec/transfer/csv/csv_text.h"
#include "exec/transfer/file_format.h"
#include "exec/transfer/report.h"

namespace exec::transfer {
namespace {

// It has a separator of some dialect, or ends with a space.
bool always_needs_quotes(std::string_view text) {
  const auto is_special = [](unsigned char letter) {
    return letter < ' ' || letter == ',' || letter == ';' || letter == '|' || letter == '"';
  };
  return std::any_of(text.begin(), text.end(), is_special) || text.ends_with(' ') || text.ends_with("\xc2\xa0");
}

// Without quotes or an apostrophe it would be read as something else: NULL, a number, a blob, SQL or JSON.
bool is_ambiguous(std::string_view text) {
  constexpr std::size_t kDecodedMax = std::size_t{1} << 20;  // decoding makes a copy
  std::string bytes;
  return text.empty() || trimmed(text).size() != text.size() || text == kCsvNull || text.starts_with(kByteOrderMark) ||
         text.starts_with('[') || text.starts_with('{') || text.starts_with("sep=") || number_in(text, '.') ||
         (text.size() > kDecodedMax ? text[1] == '\'' : base::decode_blob_literal(text, bytes));
}

// An import looks for SQL at the beginning of a file.
bool may_be_sql(const std::string& first_name) {
  return first_name.starts_with("/*") || first_name.starts_with("--") || format_of_text(first_name);
}

class JsonInto final : public base::JsonWriter {
 public:
  explicit JsonInto(Output& out) : out_(out) {}
  [[nodiscard]] bool wanted() const override { return out_.status().has_value(); }

 private:
  void add(std::string_view part) override { out_.append(part); }
  Output& out_;
};

}  // namespace

base::Status RowWriter::begin(std::vector<Column> columns) {
  columns_ = std::move(columns);
  const bool is_csv = options_.format == Format::kCsv;
  if (options_.bom) out_.append(kByteOrderMark);
  std::set<std::string_view> names;
  for (const Column& column : columns_) {
    if (!base::is_utf8(column.name))
      return base::make_error(base::Code::kArgument, "the name of the column " + cited(column.name) +
                                                         " is not UTF-8; rename it with AS, or export sql");
    if (!names.insert(column.name).second && !is_csv)
      return base::make_error(base::Code::kArgument, "two columns are named " + cited(column.name) +
                                                         ", and JSON would keep one; rename with AS");
    if (is_csv && !kinds_.empty()) out_.append({&options_.separator, 1});
    if (is_csv) add_csv_text(column.name, Kind::kText, kinds_.empty() && may_be_sql(column.name));
    kinds_.push_back(kind_of(column.type));
  }
  out_.append(is_csv ? "\r\n" : options_.format == Format::kJson ? "[" : "");
  return {};
}

base::Status RowWriter::add(const std::vector<Cell>& cells) {
  for (std::size_t i = 0; i < cells.size() && options_.format == Format::kCsv; ++i) {
    const std::string_view text = cells[i].type == SQLITE_TEXT ? cells[i].text : "";
    const bool has_zero = text.find('\0') != std::string_view::npos;
    if (has_zero || !base::is_utf8(text))
      return base::make_error(base::Code::kArgument, "column " + cited(columns_[i].name) + ": the text " +
                                                         (has_zero ? "has a zero byte" : "is not UTF-8") +
                                                         ", which CSV cannot hold; export json, sql or sqlite");
  }
  options_.format == Format::kCsv ? add_csv(cells) : add_json(cells);
  has_rows_ = true;
  return {};
}

void RowWriter::end() {
  if (options_.format == Format::kJson) out_.append("]\n");
}

void RowWriter::add_csv(const std::vector<Cell>& cells) {
  if (std::all_of(cells.begin(), cells.end(), [](const Cell& cell) { return cell.type == SQLITE_NULL; }))
    out_.append(kCsvNull);
  for (std::size_t i = 0; i < cells.size(); ++i) {
    const Cell& cell = cells[i];
    if (i > 0) out_.append({&options_.separator, 1});
    if (cell.type == SQLITE_INTEGER) out_.append(std::to_string(cell.integer));
    if (cell.type == SQLITE_FLOAT) add_csv_real(cell.real);
    if (cell.type == SQLITE_BLOB) out_.append("x'").append_hex(cell.text).append("'");
    if (cell.type == SQLITE_TEXT) add_csv_text(cell.text, kinds_[i], i == 0 && cell.text == columns_[0].name);
  }
  out_.append("\r\n");
}

void RowWriter::add_csv_real(double real) {
  base::RealDigits digits{};
  const std::string_view text = base::json_real(real, digits);
  const std::size_t point = options_.decimal == '.' ? std::string_view::npos : text.find('.');
  out_.append(text.substr(0, point));
  if (point != std::string_view::npos) out_.append({&options_.decimal, 1}).append(text.substr(point + 1));
}

void RowWriter::add_csv_text(std::string_view text, Kind kind, bool in_quotes) {
  const bool is_marked = !options_.raw && (kind == Kind::kNumber || needs_apostrophe(text) ||
                                           (kind == Kind::kEnum && text.starts_with('\'')));
  in_quotes = in_quotes || always_needs_quotes(text) || text.find(options_.separator) != std::string_view::npos ||
              (!is_marked && is_ambiguous(text)) || (kind == Kind::kBoolean && boolean_in(text));
  if (in_quotes) out_.append("\"");
  if (is_marked) out_.append("'");
  in_quotes ? out_.append_escaped(text, '"').append("\"") : out_.append(text);
}

void RowWriter::add_json(const std::vector<Cell>& cells) {
  if (has_rows_ && options_.format == Format::kJson) out_.append(",\n");
  JsonInto json(out_);
  json.begin_object();
  for (std::size_t i = 0; i < cells.size(); ++i) {
    const Cell& cell = cells[i];
    json.key(columns_[i].name);
    if (cell.type == SQLITE_INTEGER) json.number(cell.integer);
    if (cell.type == SQLITE_FLOAT) json.value(cell.real);
    if (cell.type == SQLITE_BLOB) json.blob(cell.text);
    if (cell.type == SQLITE_TEXT) json.exact_text(cell.text);
    if (cell.type == SQLITE_NULL) json.null();
  }
  json.end_object();
  if (options_.format == Format::kJsonLines) out_.append("\n");
}

}  // namespace exec::transfer
