// See options.h.
#include "exec/transfer/options.h"

#include <algorithm>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/integer.h"
#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {
namespace {

// The first name of each is its own.
constexpr std::pair<const char*, Format> kFormats[] = {
    {"csv", Format::kCsv},        {"json", Format::kJson},        {"jsonl", Format::kJsonLines},
    {"sql", Format::kSql},        {"sqlite", Format::kSqlite},    {"db", Format::kSqlite},
    {"sqlite3", Format::kSqlite}, {"ndjson", Format::kJsonLines}, {"tsv", Format::kCsv}};

base::Error wrong(const std::string& name, const std::string& value, const char* expected) {
  return base::make_error(base::Code::kArgument,
                          "the option `" + name + "` is \"" + value + "\": expected " + expected);
}

// A type becomes part of CREATE TABLE, so only these are taken. An item ends at the comma after its type, so a name may have commas.
base::Result<std::vector<ChosenType>> types_in(const std::string& value) {
  constexpr const char* kTypes[] = {"TEXT", "INTEGER", "REAL", "NUMERIC", "BLOB", "BOOLEAN", "DATE", "DATETIME"};
  std::vector<ChosenType> types;
  for (std::size_t begin = 0, end = 0; begin < value.size(); begin = end + 1) {
    end = std::min(value.find(',', value.find(':', begin)), value.size());
    const std::string_view item = std::string_view(value).substr(begin, end - begin);
    const std::size_t colon = item.rfind(':');
    const auto* const type = std::find_if(std::begin(kTypes), std::end(kTypes), [&](const char* each) {
      return colon != std::string_view::npos && base::equals_ignoring_case(trimmed(item.substr(colon + 1)), each);
    });
    if (type == std::end(kTypes))
      return wrong("types", value,
                   "COLUMN:TYPE,... with TEXT, INTEGER, REAL, NUMERIC, BLOB, BOOLEAN, DATE or DATETIME");
    types.push_back({std::string(trimmed(item.substr(0, colon))), *type});
  }
  return types;
}

base::Status set(ImportOptions& options, const std::string& name, const std::string& value) {
  if (name == "table") options.table = value;
  if (name == "encoding") options.encoding = value;
  if (name == "key") options.key = value;
  if (name == "null") options.null = value;
  if (name == "columns") options.columns = names_in(value);
  if (name == "ignore") options.ignore = value.empty() ? std::vector<std::string>(1) : names_in(value);
  if (name == "format") {
    HQL_ASSIGN(format, format_named(value));
    options.format = format;
  } else if (name == "quote") {
    if (value != "none" && value != "double" && value != "\"") return wrong(name, value, "double or none");
    options.quoting = value != "none";
  } else if (name == "types") {
    HQL_ASSIGN(types, types_in(value));
    options.types = std::move(types);
  } else if (name == "skip") {
    options.skip = base::parse_integer<std::uint64_t>(value);
    if (!options.skip) return wrong(name, value, "a number of lines");
  }
  return {};
}

}  // namespace

const char* name_of(Format format) {
  return std::find_if(std::begin(kFormats), std::end(kFormats),
                      [format](const auto& each) { return each.second == format; })
      ->first;
}

base::Result<Format> format_named(const std::string& name) {
  for (const auto& [known, format] : kFormats)
    if (base::equals_ignoring_case(name, known)) return format;
  return wrong("format", name, "csv, tsv, json, jsonl, sql or sqlite");
}

std::optional<Format> format_of_path(const std::string& path) {
  const std::size_t dot = path.rfind('.');
  const auto format = format_named(dot == std::string::npos ? "" : path.substr(dot + 1));
  return format ? std::optional(*format) : std::nullopt;
}

bool is_tsv_path(const std::string& path) { return base::lower_case(path).ends_with(".tsv"); }

base::Result<char> separator_of(const Named& named) {
  const bool is_tsv = named.count("format") != 0 && base::equals_ignoring_case(named.at("format"), "tsv");
  if (named.count("separator") == 0) return is_tsv ? '\t' : '\0';
  const std::string& value = named.at("separator");
  if (value == "tab" || value == "\\t" || value == "\t") return '\t';
  if (is_tsv) return wrong("separator", value, "tab, because the format is tsv; the format csv takes others");
  if (value.size() != 1 || value[0] < ' ' || value[0] > '~' || value[0] == '"')
    return wrong("separator", value, "one ASCII character, such as ; or tab");
  return value[0];
}

base::Result<char> decimal_of(const Named& named) {
  if (named.count("decimal") == 0) return '\0';
  const std::string& value = named.at("decimal");
  if (value != "." && value != ",") return wrong("decimal", value, "a point or a comma");
  return value[0];
}

std::string name_of_separator(char separator) { return separator == '\t' ? "tab" : std::string{'"', separator, '"'}; }

bool is_ignored(const ImportOptions& options, std::string_view name) {
  return std::any_of(options.ignore.begin(), options.ignore.end(),
                     [name](const std::string& each) { return base::equals_ignoring_case(each, name); });
}

base::Result<bool> flag_of(const Named& named, const std::string& name, bool absent) {
  const auto found = named.find(name);
  if (found == named.end()) return absent;
  const std::string& value = found->second;
  if (value.empty() || value == "1" || value == "true") return true;
  if (value == "0" || value == "false") return false;
  return wrong(name, value, "true or false");
}

std::vector<std::string> names_in(const std::string& text) {
  std::vector<std::string> names;
  for (std::size_t begin = 0, end = 0; !text.empty() && begin <= text.size(); begin = end + 1) {
    end = std::min(text.find(',', begin), text.size());
    std::string name = text.substr(begin, end - begin);
    name.erase(name.find_last_not_of(' ') + 1).erase(0, name.find_first_not_of(' '));
    names.push_back(std::move(name));
  }
  return names;
}

base::Result<ImportOptions> import_options(const Named& named) {
  ImportOptions options;
  for (const auto& [name, value] : named) HQL_TRY(set(options, name, value));
  HQL_ASSIGN(raw, flag_of(named, "raw"));
  HQL_ASSIGN(replace, flag_of(named, "replace"));
  HQL_ASSIGN(separator, separator_of(named));
  HQL_ASSIGN(decimal, decimal_of(named));
  options.separator = separator;
  options.decimal = decimal;
  options.raw = raw;
  options.replace = replace;
  const auto preview = named.find("preview");
  if (preview != named.end() && preview->second == "partial") {
    options.preview = Preview::kPartial;
  } else {
    HQL_ASSIGN(whole, flag_of(named, "preview"));
    options.preview = whole ? Preview::kWhole : Preview::kNo;
  }
  return options;
}

base::Status check_options(const ImportOptions& options, Format format) {
  const std::pair<const char*, bool> of_csv[] = {
      {"separator", options.separator != 0}, {"decimal", options.decimal != 0},     {"skip", options.skip.has_value()},
      {"null", options.null.has_value()},    {"columns", !options.columns.empty()}, {"raw", options.raw},
      {"quote", options.quoting.has_value()}};
  const auto refuse = [format](const std::string& name, const char* formats) {
    return base::make_error(base::Code::kArgument, "the option `" + name + "` is for " + formats +
                                                       ", and the format of this file is " + name_of(format));
  };
  for (const auto& [name, is_set] : of_csv)
    if (is_set && format != Format::kCsv) return refuse(name, "CSV");
  if (!options.ignore.empty() && !has_rows(format)) return refuse("ignore", "CSV and JSON");
  if (!options.types.empty() && !has_rows(format)) return refuse("types", "CSV and JSON");
  if (!options.key.empty() && (!has_rows(format) || format == Format::kCsv)) return refuse("key", "JSON");
  if (!options.encoding.empty() && format == Format::kSqlite) return refuse("encoding", "text");
  if (!options.table.empty() && format == Format::kSql) return refuse("table", "CSV, JSON and SQLite files");
  if (!options.tables.empty() && format != Format::kSqlite) return refuse("tables", "SQLite files");
  if (options.table.empty() && has_rows(format))
    return base::make_error(base::Code::kArgument,
                            "the file seems to have rows; name their table with the option `table`, or set `format`");
  if (options.replace &&
      (format == Format::kSql || (format == Format::kSqlite && !(options.table.empty() && options.tables.empty()))))
    return base::make_error(base::Code::kArgument,
                            "`replace` needs a whole SQLite file, or rows; not SQL text or chosen tables");
  return {};
}

}  // namespace exec::transfer
