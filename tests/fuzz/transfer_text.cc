// Fuzz target: the readers of imported files (exec/transfer, base/text/text_reader.h). Any split of the text gives the same records and objects,
// the header of a CSV file is a line of it, statements end where sqlite3_complete() says, and a number is what strtod() reads.
//
// input: u8 where the text is split | the file
#include <sqlite3.h>

#include <cstdlib>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text/text_reader.h"
#include "base/text/utf8.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/transfer/csv/csv_layout.h"
#include "exec/transfer/csv/csv_records.h"
#include "exec/transfer/csv/csv_text.h"
#include "exec/transfer/csv/csv_values.h"
#include "exec/transfer/json/json_key.h"
#include "exec/transfer/json/json_objects.h"
#include "tests/fuzz/fuzz.h"

#undef sqlite3_complete  // the library's own, not an entry of the table of routines

namespace {

namespace transfer = exec::transfer;

template <class Reader>
void feed(Reader& reader, std::string_view text, std::size_t split, std::string& seen) {
  base::Status status = reader.add(text.substr(0, split));
  if (status) status = reader.add(text.substr(split));
  if (status) status = reader.end();
  if (!status) seen += status.error().message;
}

std::string records_of(std::string_view text, std::size_t split, const transfer::CsvDialect& dialect) {
  std::string seen;
  transfer::CsvRecords records(dialect, [&seen](const transfer::CsvRecord& record) {
    seen += std::to_string(record.line);
    for (const transfer::CsvField& field : record.fields) seen.append(field.is_quoted ? "\2" : "\1").append(field.text);
    FUZZ_CANARY(record.line > 2 && record.fields.size() > 3);
    return base::ok();
  });
  feed(records, text, split, seen);
  return seen;
}

std::string objects_of(std::string_view text, std::size_t split) {
  std::string seen;
  transfer::JsonObjects objects([&seen](const transfer::JsonObject& object) {
    seen.append(std::to_string(object.line)).append(object.text);
    for (const std::string& nested : object.nested) seen += nested;
    return base::ok();
  });
  feed(objects, text, split, seen);
  return seen;
}

std::string text_below_key(std::string_view text, std::size_t split) {
  transfer::JsonKey key("0.a");
  std::string seen;
  for (const std::string_view part : {text.substr(0, split), text.substr(split)}) {
    const auto below = key.add(part);
    if (!below) return below.error().message;
    seen += *below;
  }
  FUZZ_REQUIRE(base::lines_in(seen) == base::lines_in(text));
  return key.end() ? seen : "cut off";
}

// A guessed type takes every value of its column, unless the decimal mark is ambiguous.
void check_types(const transfer::CsvFile& file, const transfer::CsvLayout& layout, transfer::Table& table) {
  const transfer::ImportOptions options;
  transfer::Report report;
  const auto notation = transfer::guess_types(file, layout, table, options, report.warnings);
  if (!notation) return;
  transfer::CsvValues values(table, options, layout, *notation, report);
  const auto read = file.read(layout.dialect, [&](const transfer::CsvRecord& record) -> base::Status {
    if (record.line == layout.header_line || is_empty(record) || layout.repeats_header(record)) return {};
    for (std::size_t i = 0; i < layout.width; ++i)
      if (layout.columns[i]) HQL_TRY(values.value_of(record.fields[i], *layout.columns[i], record.line));
    return {};
  });
  FUZZ_REQUIRE(read || read.error().message.find("decimals or thousands") != std::string::npos);
}

// The rows are read with the dialect that was found, so the first of its records must be the header.
void check_layout(std::string_view text, std::vector<transfer::TableColumn> columns) {
  transfer::Table table("t", std::move(columns), false);
  transfer::Warnings warnings;
  auto reader = base::TextReader::open(base::source_of(text), {.encoding = "utf-8"});
  if (!reader) return;
  const auto file = transfer::CsvFile::open(*reader, transfer::Preview::kNo, {});
  FUZZ_REQUIRE(file.has_value());
  const auto layout = transfer::find_layout(*file, table, {}, warnings);
  if (!layout) return;
  FUZZ_REQUIRE(layout->columns.size() == layout->names.size());
  std::set<std::size_t> used;
  for (const auto column : layout->columns)
    FUZZ_REQUIRE(!column || (*column < table.columns().size() && used.insert(*column).second));
  std::vector<std::string> first;
  transfer::CsvRecords records(layout->dialect, [&first](const transfer::CsvRecord& record) {
    if (first.empty())
      for (const transfer::CsvField& field : record.fields) first.emplace_back(field.text);
    return base::ok();
  });
  std::string error;
  feed(records, file->head, 0, error);
  FUZZ_REQUIRE(first == layout->names || (first.empty() && !error.empty()));
  if (table.is_new()) check_types(*file, *layout, table);
}

void check_number(const std::string& text) {
  static_cast<void>(transfer::number_in(text, ','));
  FUZZ_REQUIRE(transfer::needs_apostrophe(text) == transfer::has_apostrophe("'" + text));
  const auto number = transfer::plain_number_in(text);
  if (!number) return;
  FUZZ_REQUIRE(number->type == SQLITE_INTEGER ? std::to_string(number->integer) == text
                                              : number->real == std::strtod(text.c_str(), nullptr));
}

// sqlite3_complete() knows no byte order mark and no name in quotes for a keyword, and takes EXPLAIN in more places.
void check_statement(const std::string& text) {
  const std::size_t size = exec::statement_size(text);
  const bool is_plain = text.find_first_of("\xef\v") == std::string::npos &&
                        !exec::begins_with(exec::without_blank_beginning(text), {"CREATE"}) &&
                        !exec::begins_with(exec::without_blank_beginning(text), {"EXPLAIN"});
  FUZZ_REQUIRE(size == std::string::npos || (size <= text.size() && text[size - 1] == ';'));
  if (is_plain && size != std::string::npos) FUZZ_REQUIRE(sqlite3_complete(text.substr(0, size).c_str()) != 0);
}

}  // namespace

void fuzz::run(base::ByteView bytes) {
  Input input(bytes);
  const std::uint8_t choice = input.u8();
  const auto script = base::script_of(base::text_of(input.rest()));
  if (!script) return;
  accepted();
  const std::string& text = script->text;
  FUZZ_REQUIRE(base::is_utf8(text) && text.find('\0') == std::string::npos);
  const std::size_t split = choice % (text.size() + 1);
  const transfer::CsvDialect dialect{choice % 2 == 0 ? ',' : ';', choice % 3 == 0, choice % 5 == 0 ? 1U : 0U,
                                     choice % 7 != 0};
  FUZZ_REQUIRE(records_of(text, split, dialect) == records_of(text, 0, dialect));
  FUZZ_REQUIRE(objects_of(text, split) == objects_of(text, 0));
  FUZZ_REQUIRE(text_below_key(text, split) == text_below_key(text, 0));
  static_cast<void>(transfer::import_options({{"types", text}}));
  check_number(text.substr(0, split));
  check_statement(text);
  check_layout(text, {});
  check_layout(text, {{.name = "a"}, {.name = "b"}, {.name = "c"}});
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto seed = [](const char* name, std::string_view text) { return Seed{name, chosen(8, base::view_of(text))}; };
  return {seed("valid-csv", "a,b,c\r\n1,\"x \"\"y\"\"\n\",caf\xe9\r\n,,\n"),
          seed("valid-json", R"([{"a": [1, {"b": "\"]"}], "c": 2},{}])"),
          seed("valid-sql", "SELECT ';' /* ; */; -- x\nSELECT 2"), seed("valid-number", "-12.5e+3"),
          seed("valid-utf16", {"\xff\xfe"
                               "a\0;\0b\0",
                               8})};
}
