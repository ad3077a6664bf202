// See application_code.h. The texts of findings are those of sqlite3Pragma(); an unknown text counts as damage.
#include "exec/application_code.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/sql_token.h"
#include "exec/connection.h"

namespace exec {
namespace {

constexpr std::size_t kStubsMax = 64;  // each one costs another compilation of the check

// cid -2 is an expression, and hidden 2 is a virtual generated column.
constexpr char kIndexesSql[] = R"(
  SELECT i.name, t.name, i.partial, i.origin = 'pk', d.sql, t.sql,
         EXISTS (SELECT 1 FROM pragma_index_xinfo(i.name) WHERE coll <> 'BINARY' COLLATE NOCASE),
         i.partial OR EXISTS (SELECT 1 FROM pragma_index_xinfo(i.name) WHERE cid = -2 OR
                              cid IN (SELECT cid FROM pragma_table_xinfo(t.name) WHERE hidden = 2))
  FROM sqlite_master t CROSS JOIN pragma_index_list(t.name) i
  LEFT JOIN sqlite_master d ON d.type = 'index' AND d.name = i.name WHERE t.type = 'table' AND t.rootpage > 0)";
constexpr char kVirtualColumnsSql[] = R"(
  SELECT t.name || '.' || c.name, t.sql FROM sqlite_master t CROSS JOIN pragma_table_xinfo(t.name) c
  WHERE t.type = 'table' AND t.rootpage > 0 AND c.hidden = 2)";

// "": the error is another one.
std::string missing_function(std::string_view error) {
  if (!error.starts_with("unknown function: ") && !error.starts_with("no such function: ")) return "";
  if (error.ends_with("()")) error.remove_suffix(2);
  return base::lower_case(std::string(error.substr(error.find(": ") + 2)));
}

}  // namespace

ApplicationCode::ApplicationCode(sqlite3* db) : db_(db) {
  sqlite3_collation_needed(db, nullptr, [](void*, sqlite3* of, int encoding, const char* name) {
    sqlite3_create_collation(of, name, encoding, nullptr, [](void*, int, const void*, int, const void*) { return 0; });
  });
}

ApplicationCode::~ApplicationCode() {
  for (const std::string& name : stubs_)
    sqlite3_create_function(db_, name.c_str(), -1, SQLITE_UTF8, nullptr, nullptr, nullptr, nullptr);
}

base::Compiled ApplicationCode::compile(const std::string& sql) {
  const auto return_null = [](sqlite3_context*, int, sqlite3_value**) {};
  while (true) {
    base::Compiled statement = base::compile(db_, sql.c_str());
    const std::string name = statement ? "" : missing_function(sqlite3_errmsg(db_));
    if (name.empty() || stubs_.size() == kStubsMax || !stubs_.insert(name).second) return statement;
    sqlite3_create_function(db_, name.c_str(), -1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, nullptr,
                            return_null, nullptr, nullptr);
  }
}

bool ApplicationCode::is_used_in(std::string_view definition) const {
  definition.remove_prefix(std::min(definition.find('('), definition.size()));
  while (!definition.empty()) {
    std::string_view word = base::first_token(definition).text;
    definition.remove_prefix(word.size());
    if (word.size() > 2 && word.find_first_of("\"`[") == 0) word = word.substr(1, word.size() - 2);
    if (words_.contains(base::lower_case(std::string(word)))) return true;
  }
  return false;
}

// After an error fewer findings are explained.
void ApplicationCode::read_schema() {
  using base::column_text;
  words_ = stubs_;
  // SQLite may be built without function_list. And a host may have replaced these for all connections, as ICU does.
  words_.insert({"collate", "like", "lower", "upper", "regexp"});
  std::ignore = for_rows(db_, "PRAGMA function_list", [this](sqlite3_stmt* row) {
    const bool is_built_in = sqlite3_column_int(row, 1) != 0;
    if (is_built_in) words_.insert(column_text(row, 0));
  });
  std::ignore = for_rows(db_, kIndexesSql, [this](sqlite3_stmt* row) {
    const bool is_partial = sqlite3_column_int(row, 2) != 0;
    const bool is_primary_key = sqlite3_column_int(row, 3) != 0;
    const bool is_collated = sqlite3_column_int(row, 6) != 0;
    const bool is_computed = sqlite3_column_int(row, 7) != 0;
    const bool calls = is_computed && (is_used_in(column_text(row, 4)) || is_used_in(column_text(row, 5)));
    if (calls || is_collated) indexes_.insert(column_text(row, 0));
    if (calls && is_partial) partial_indexes_.insert(column_text(row, 0));
    if (is_collated && is_primary_key) tables_.insert(column_text(row, 1));
  });
  std::ignore = for_rows(db_, kVirtualColumnsSql, [this](sqlite3_stmt* row) {
    if (is_used_in(column_text(row, 1))) columns_.insert(column_text(row, 0));
  });
}

bool ApplicationCode::explains(std::string_view finding) {
  if (finding.starts_with("***")) return false;  // of the b-trees
  if (!std::exchange(has_read_schema_, true)) read_schema();
  const auto names_one_of = [finding](const Names& names, std::string_view before) {
    const std::size_t at = finding.find(before);
    return at != std::string_view::npos && names.contains(finding.substr(at + before.size()));
  };
  if (finding.starts_with("wrong # of entries")) return names_one_of(partial_indexes_, " index ");
  return names_one_of(indexes_, " index ") || names_one_of(tables_, " PRIMARY KEY order for ") ||
         names_one_of(columns_, " value in ");
}

}  // namespace exec
