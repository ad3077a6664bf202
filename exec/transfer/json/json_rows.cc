// The rows of a JSON file; see row_readers.h.
#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "base/error_facts.h"
#include "base/text/base64.h"
#include "base/text/blob_literal.h"
#include "base/text/json_scan.h"
#include "exec/transfer/csv/csv_text.h"
#include "exec/transfer/ignored_columns.h"
#include "exec/transfer/json/json_key.h"
#include "exec/transfer/json/json_objects.h"
#include "exec/transfer/row_readers.h"

namespace exec::transfer {
namespace {

// Checks a list or an object in a row, which is stored as it was written. It finds {"$blob":"base64"} and {"$text":"base64"},
// and {"$hex":"00ff"} of earlier exports.
class Nested final : public base::JsonHandler {
 public:
  std::string first_key;
  std::string first_text;
  std::size_t parts = 0;

  bool begin_value() override { return count(); }
  bool string(std::string& text) override {
    if (parts == 2) first_text = std::move(text);
    is_text_ = parts == 2;
    return count();
  }
  bool key(std::string& name) override {
    if (parts == 1) first_key = std::move(name);
    return count();
  }
  [[nodiscard]] bool is_only(const char* name) const { return parts == 3 && is_text_ && first_key == name; }

 private:
  bool count() {
    ++parts;
    return true;
  }
  bool is_text_ = false;
};

// The parser counts bytes of a text that has lost its white space. So the error shows the place instead.
base::Status scan(std::string_view text, base::JsonHandler& handler) {
  constexpr std::size_t kBefore = 30;
  base::Status parsed = base::scan_json(text, "in the object that begins here", handler);
  const std::size_t place = parsed ? 0 : std::min(base::facts_of(parsed.error()).byte, text.size());
  if (place == 0) return parsed;
  const std::string near = cited(text.substr(place - std::min(place, kBefore)));
  return base::make_error(base::Code::kArgument, "invalid JSON in the object that begins here, near " + near);
}

class JsonRow final : public base::JsonHandler {
 public:
  explicit JsonRow(const RowSource& source) : source_(source), ignored_(source.options) {}

  // Valid until the next one.
  base::Result<const Row*> read(const JsonObject& object) {
    object_ = &object;
    nested_ = 0;
    ++number_;
    row_.columns.clear();
    row_.cells.clear();
    texts_.clear();
    row_.line = object.line;
    const base::Status parsed = scan(object.text, *this);
    HQL_TRY(status_);
    if (!parsed) return parsed.error();
    return &row_;
  }

  // After the last object. A file without objects names no columns, so it shows no misspelling.
  void end() const {
    const bool is_partial = source_.options.preview == Preview::kPartial;
    if (number_ > 0)
      ignored_.warn_of_missing(is_partial ? "the beginning of the file" : "the file", source_.report.warnings);
  }

  bool null() override { return add({}); }
  bool boolean(bool value) override {
    const Cell cell{SQLITE_INTEGER, value ? 1 : 0};
    note(Conversion::kBoolean, value ? "true" : "false", cell);
    return add(cell);
  }
  bool number_integer(std::int64_t value) override { return add_number({SQLITE_INTEGER, value}); }
  bool number_unsigned(std::uint64_t value) override {
    return value <= INT64_MAX ? number_integer(static_cast<std::int64_t>(value))
                              : number_float(static_cast<double>(value));
  }
  bool number_float(double value) override { return add_number({SQLITE_FLOAT, 0, value}); }
  bool string(std::string& value) override {
    if (kind() == Kind::kNumber && !plain_number_in(value)) warn("a numeric column got text");
    return add(SQLITE_TEXT, std::move(value));
  }
  bool key(std::string& name) override {
    status_ = begin_member(name);
    return status_.has_value();
  }
  bool start_array() override {
    status_ = add_nested(object_->nested.at(nested_++));
    return status_.has_value();
  }

 private:
  // A TEXT column gets a number as it was written.
  bool add_number(const Cell& cell) {
    if (kind() == Kind::kText) return add({.type = SQLITE_TEXT, .text = written});
    if (cell.type == SQLITE_FLOAT && written.find_first_of(".eE") == std::string_view::npos && written != "-0")
      warn("an integer beyond 64 bits became a REAL, and lost digits");
    else if (cell.type == SQLITE_FLOAT && (has_too_many_digits(written) || is_out_of_range(written, cell.real)))
      note(Conversion::kRounded, written, cell);
    return add(cell);
  }

  base::Status begin_member(const std::string& name) {
    ignores_ = is_ignored(source_.options, name);
    if (ignores_) {
      ignored_.mark_found(name);
      return {};
    }
    const std::size_t place = row_.columns.size();
    if (place >= last_names_.size() || last_names_[place].first != name) {
      const auto column = source_.table.column_named(name);
      if (!column)
        return base::make_error(
            base::Code::kArgument,
            column.error().message + kIgnoreAdvice +
                (number_ == 1 && !object_->nested.empty() ? ", and `key` takes the rows below a key" : ""));
      last_names_.resize(std::max(last_names_.size(), place + 1));
      last_names_[place] = {name, *column};
    }
    const std::size_t column = last_names_[place].second;
    if (column >= last_rows_.size()) last_rows_.resize(column + 1);
    const std::uint64_t last = std::exchange(last_rows_[column], number_);
    if (last == number_)
      return base::make_error(base::Code::kArgument, "the object names the column " + cited(name) + " twice");
    if (last == 0) source_.report.columns.push_back({source_.table.columns()[column].name});
    row_.columns.push_back(column);
    return {};
  }

  base::Status add_nested(const std::string& text) {
    Nested nested;
    HQL_TRY(scan(text, nested));
    if (!nested.is_only("$blob") && !nested.is_only("$text") && !nested.is_only("$hex")) {
      if (!ignores_ && text.starts_with("[{") && source_.table.is_new() && number_ == 1)
        warn("a list of objects is stored as one JSON text; if these are the rows, set the option `key` to " +
             cited(path_of_member()));
      if (text.starts_with(R"({"0":)") && number_ == 1)
        warn("this looks like columns from pandas, and is stored as one row; write orient=\"records\"");
      note(Conversion::kNested, text, {});
      add({.type = SQLITE_TEXT, .text = text});
      return {};
    }
    std::string bytes;
    base::Bytes decoded;
    if (nested.first_key == "$hex" ? !base::decode_blob_literal(nested.first_text.insert(0, "x'").append("'"), bytes)
                                   : !base::decode_base64(nested.first_text, decoded))
      return base::make_error(base::Code::kArgument, cited(text) + " is no blob: expected {\"$blob\":\"<base64>\"}");
    std::string().swap(nested.first_text);  // piece_size_max() leaves no room for a fourth copy
    add(nested.first_key == "$text" ? SQLITE_TEXT : SQLITE_BLOB, std::move(bytes.append(base::text_of(decoded))));
    return {};
  }

  [[nodiscard]] Kind kind() const { return ignores_ ? Kind::kAny : source_.table.columns()[row_.columns.back()].kind; }
  [[nodiscard]] std::string path_of_member() const {
    const std::string& key = source_.options.key;
    return key + (key.empty() ? "" : ".") + last_names_[row_.columns.size() - 1].first;
  }
  void note(Conversion conversion, std::string_view text, const Cell& cell) const {
    if (!ignores_)
      source_.report.conversions.add(conversion, {source_.table, row_.columns.back(), row_.line}, text, cell);
  }
  void warn(std::string_view text) const {
    if (!ignores_) source_.report.warnings.add(text, row_.line);
  }
  bool add(const Cell& cell) {
    if (!ignores_) row_.cells.push_back(cell);
    return true;
  }
  bool add(int type, std::string text) { return add({.type = type, .text = texts_.emplace_back(std::move(text))}); }

  const RowSource& source_;
  IgnoredColumns ignored_;
  const JsonObject* object_ = nullptr;
  std::size_t nested_ = 0;    // of its members so far
  std::uint64_t number_ = 0;  // of the row
  Row row_;
  std::deque<std::string> texts_;                                // of its cells; they stay in their place
  std::vector<std::pair<std::string, std::size_t>> last_names_;  // most objects have the members of the one before
  std::vector<std::uint64_t> last_rows_;                         // by column: the last row that has named it
  bool ignores_ = false;                                         // the member at hand
  base::Status status_;
};

base::Status read_objects(const RowSource& source, const TakeRow& take) {
  source.text.rewind();
  JsonRow row(source);
  JsonObjects objects([&](const JsonObject& object) -> base::Status {
    const auto made = row.read(object);
    return made ? take(**made) : at_line(object.line, made.error());
  });
  JsonKey key(source.options.key);
  const bool has_key = !source.options.key.empty();
  for (std::string part;; part.clear()) {
    HQL_ASSIGN(more, source.text.read(part));
    if (!more) break;
    if (has_key) {
      HQL_ASSIGN(below, key.add(part));
      part = std::move(below);
    }
    HQL_TRY(objects.add(part));
    if (source.supervisor.hold) HQL_TRY(source.supervisor.hold(objects.size()));
  }
  row.end();
  if (source.options.preview == Preview::kPartial) return {};
  HQL_TRY(objects.end());
  return has_key ? key.end() : base::ok();
}

// The values of a column of a new table.
struct JsonColumn {
  std::array<bool, SQLITE_NULL + 1> has{};  // by type
  bool has_long_integer = false;

  // Mixed values keep their own types.
  [[nodiscard]] const char* type() const {
    const bool has_number = has[SQLITE_INTEGER] || has[SQLITE_FLOAT];
    if (has[SQLITE_TEXT]) return has_number || has[SQLITE_BLOB] ? "" : "TEXT";
    if (has[SQLITE_BLOB]) return has_number ? "" : "BLOB";
    if (has[SQLITE_FLOAT]) return has_long_integer ? "" : "REAL";
    return has_number ? "INTEGER" : "";
  }
};

base::Status find_columns(const RowSource& source) {
  Report unused;
  std::vector<JsonColumn> columns;
  HQL_TRY(read_objects({source.text, source.options, source.supervisor, source.table, unused}, [&](const Row& row) {
    columns.resize(source.table.columns().size());
    for (std::size_t i = 0; i < row.cells.size(); ++i) {
      JsonColumn& column = columns[row.columns[i]];
      column.has.at(static_cast<std::size_t>(row.cells[i].type)) = true;
      column.has_long_integer = column.has_long_integer || !fits_real(row.cells[i].integer);
    }
    return base::ok();
  }));
  if (columns.empty())
    return base::make_error(base::Code::kArgument, "the file names no column, so no table can be created");
  for (std::size_t i = 0; i < columns.size(); ++i) source.table.set_type(i, columns[i].type());
  return {};
}

}  // namespace

base::Result<ReadRows> examine_json(const RowSource& source) {
  if (source.table.is_new()) HQL_TRY(find_columns(source));
  HQL_TRY(source.table.choose_types(source.options.types));
  return ReadRows([source](const TakeRow& take) { return read_objects(source, take); });
}

}  // namespace exec::transfer
