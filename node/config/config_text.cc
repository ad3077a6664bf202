// See config_text.h.
#include "node/config/config_text.h"

#define TOML_EXCEPTIONS 0
#define TOML_HEADER_ONLY 1
#define TOML_ENABLE_FORMATTERS 0
// toml++ recurses for each level, on the stack of a host's thread. A configuration needs three levels: hiqlite = {nodes = ["..."]}.
#define TOML_MAX_NESTED_VALUES 8
// toml++ 3.3 asserts before it reports some syntax errors ("[" and a control byte): a file must not end the host's process.
// With NDEBUG the same conditions would become promises to the compiler.
#undef NDEBUG
#define TOML_ASSERT(condition) static_assert(true)
#include <toml++/toml.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text/json.h"
#include "base/text/json_place.h"

namespace node {
namespace {

using base::Code;
using base::Result;
using base::Status;
using Table = ConfigText;
using Known = std::function<Status(const ConfigPlace&)>;

Result<ConfigValue> raw_of(const ConfigPlace& at, const toml::node& value) {
  if (const auto s = value.value_exact<std::string>()) return ConfigValue(*s);
  if (const auto i = value.value_exact<std::int64_t>()) return ConfigValue(*i);
  if (const auto b = value.value_exact<bool>()) return ConfigValue(*b);
  if (const auto* array = value.as_array()) {
    ConfigList list;
    for (const auto& item : *array) {
      const auto s = item.value_exact<std::string>();
      if (!s) return at.error("expected a list of strings");
      list.items.push_back(*s);
    }
    return ConfigValue(list);
  }
  return at.error("expected a string, a whole number or a list of strings");
}

// The offset behind the string that starts at `begin`: basic or literal, on one line or on several.
std::size_t end_of_toml_string(std::string_view text, std::size_t begin) {
  const char quote = text[begin];
  const std::string three(3, quote);
  const std::string_view mark = text.substr(begin, text.substr(begin, 3) == three ? 3 : 1);
  for (std::size_t at = begin + mark.size(); at < text.size(); at += quote == '"' && text[at] == '\\' ? 2 : 1) {
    if (text.substr(at, mark.size()) != mark) continue;
    // A multi-line string may end with quotes of its own.
    return mark.size() == 1 ? at + 1 : text.find_first_not_of(quote, at);
  }
  return text.size();
}

// Each part of a dotted key is one more table inside the last. toml++ does not limit them, and recurses when it frees them.
Status check_dotted_keys(std::string_view text, const std::string& source) {
  constexpr int kPartsMax = 8;
  int parts = 1;
  for (std::size_t at = 0; at < text.size();) {
    const char letter = text[at];
    if (letter == '\n' || letter == '=' || letter == ',') parts = 1;
    if (letter == '.' && ++parts > kPartsMax) {
      const auto line = std::count(text.begin(), text.begin() + at, '\n') + 1;
      return base::make_error(Code::kConfig, source + ":" + std::to_string(line) +
                                                 ": a dotted key has more parts than the limit of " +
                                                 std::to_string(kPartsMax));
    }
    if (letter == '"' || letter == '\'')
      at = end_of_toml_string(text, at);
    else
      at = letter == '#' ? text.find('\n', at) : at + 1;
  }
  return {};
}

Result<Table> read_toml(const std::string& content, const std::string& source, const Known& known) {
  HQL_TRY(check_dotted_keys(content, source));
  const toml::parse_result parsed = toml::parse(content);
  if (!parsed) {
    const auto& where = parsed.error().source().begin;
    return base::make_error(Code::kConfig, source + ":" + std::to_string(where.line) + ":" +
                                               std::to_string(where.column) + ": " +
                                               std::string(parsed.error().description()));
  }
  Table table;
  const toml::table* const section = parsed.table()["hiqlite"].as_table();
  const auto add = [&](const toml::table& from) -> Status {
    for (const auto& [key, value] : from) {
      const std::string name(key.str());
      const std::size_t line = key.source().begin.line;
      if (&from == &parsed.table() && section != nullptr && (value.is_table() || value.is_array_of_tables())) {
        if (name != "hiqlite") table.push_back({"[" + name + "]", ConfigValue(), line});
        continue;
      }
      const ConfigPlace at{place_of(line, source), name};
      HQL_TRY(known(at));
      HQL_ASSIGN(raw, raw_of(at, value));
      table.push_back({name, raw, line});
    }
    return {};
  };
  HQL_TRY(add(parsed.table()));
  if (section != nullptr) HQL_TRY(add(*section));
  return table;
}

Result<Table> read_json(const std::string& content, const std::string& source, const Known& known) {
  const auto read = base::read_json(content, source);
  if (!read) return base::make_error(Code::kConfig, read.error().message);
  const base::Json& parsed = *read;
  if (parsed.is_discarded()) return base::make_error(Code::kConfig, source + ":" + base::json_syntax_error(content));
  const bool has_lines = content.find('\n') != std::string::npos;
  Table table;
  for (const auto& [name, value] : parsed.items()) {
    const std::size_t line = has_lines ? base::json_line_of(content, {name}) : 0;
    const ConfigPlace at{place_of(line, source), name};
    HQL_TRY(known(at));
    if (value.is_string()) {
      table.push_back({name, value.get<std::string>(), line});
    } else if (value.is_boolean()) {
      table.push_back({name, value.get<bool>(), line});
    } else if (value.is_number_integer()) {
      table.push_back({name, value.get<std::int64_t>(), line});
    } else if (value.is_array() &&
               std::all_of(value.begin(), value.end(), [](const auto& item) { return item.is_string(); })) {
      table.push_back({name, ConfigList{value.get<std::vector<std::string>>()}, line});
    } else {
      return at.error("expected a string, a whole number or a list of strings");
    }
  }
  return table;
}

}  // namespace

Result<ConfigText> read_config_text(const std::string& text, const std::string& source, const Known& known) {
  if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF"))
    return base::make_error(Code::kConfig, source + ":1: the file is UTF-16; save it as UTF-8");
  const std::size_t first = text.find_first_not_of(" \t\r\n", text.starts_with("\xEF\xBB\xBF") ? 3 : 0);
  return first != std::string::npos && text[first] == '{' ? read_json(text, source, known)
                                                          : read_toml(text, source, known);
}

ConfigText read_config_text_or_nothing(const std::string& text) {
  const auto read = read_config_text(text, "", [](const ConfigPlace&) { return base::ok(); });
  return read ? *read : ConfigText();
}

std::string place_of(std::size_t line, const std::string& source) {
  return line == 0 ? source : source + ":" + std::to_string(line);
}

std::string place_of(const std::string& key, const ConfigText& table, const std::string& source) {
  std::size_t line = 0;
  for (const ConfigEntry& entry : table)
    if (entry.name == key) line = entry.line;
  return place_of(line, source);
}

}  // namespace node
