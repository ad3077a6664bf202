// See call_finder.h.
#include "vfs/snapshot/call_finder.h"

#include <algorithm>
#include <array>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/sql_token.h"
#include "vfs/boundary.h"
#include "vfs/shim/running_statement.h"

namespace vfs {
namespace {

// They call the function of their own name.
constexpr std::array<std::string_view, 7> kCallingWords = {"like",         "glob",         "regexp",           "match",
                                                           "current_time", "current_date", "current_timestamp"};
// The name behind these is that of a table, also before a parenthesis.
constexpr std::array<std::string_view, 3> kWordsBeforeTable = {"into", "table", "references"};

std::size_t hash_of_name(std::string_view name) {
  return std::hash<std::string>()(base::lower_case(std::string(name)));
}

void sort_names(NameSet& names) {
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
}

template <std::size_t Count>
bool is_one_of(const std::array<std::string_view, Count>& words, std::string_view token) {
  return std::any_of(words.begin(), words.end(),
                     [token](std::string_view word) { return base::equals_ignoring_case(word, token); });
}

std::string_view without_quotes(std::string_view token) {
  return token.size() > 1 && !base::is_of_word(token.front()) ? token.substr(1, token.size() - 2) : token;
}

void add_calls(std::string_view sql, NameSet& names) {
  std::string_view last;
  std::string_view before_last;
  while (!(sql = base::without_leading_space(sql)).empty()) {
    const std::string_view token = base::first_token(sql).text;
    if (token == "(" && !is_one_of(kWordsBeforeTable, before_last)) names.push_back(hash_of_name(without_quotes(last)));
    if (is_one_of(kCallingWords, token) || base::equals_ignoring_case(last, "collate"))
      names.push_back(hash_of_name(without_quotes(token)));
    if (sql.starts_with("->")) names.push_back(hash_of_name(sql.starts_with("->>") ? "->>" : "->"));
    before_last = std::exchange(last, token);
    sql.remove_prefix(token.size());
  }
}

// The authorizer does not hear of a table or view whose columns the text does not name, as in a NATURAL JOIN.
void add_words(std::string_view sql, NameSet& names) {
  while (!(sql = base::without_leading_space(sql)).empty()) {
    const std::string_view token = base::first_token(sql).text;
    if (token.size() > 1 || base::is_of_word(token.front())) names.push_back(hash_of_name(without_quotes(token)));
    sql.remove_prefix(token.size());
  }
}

// Tcl's $name(key) can have a quote in its key, which would mislead our tokenizer.
bool has_array_parameter(sqlite3_stmt* statement) {
  for (int at = sqlite3_bind_parameter_count(statement); at > 0; --at) {
    const char* const name = sqlite3_bind_parameter_name(statement, at);
    if (name != nullptr && std::string_view(name).ends_with(')')) return true;
  }
  return false;
}

// `inside`: the innermost trigger or view.
int note_objects(void* objects, int, const char* table, const char*, const char*, const char* inside) noexcept {
  return boundary(SQLITE_DENY, [&] {
    for (const char* const name : {table, inside})
      if (name != nullptr) static_cast<NameSet*>(objects)->push_back(hash_of_name(name));
    return SQLITE_OK;
  });
}

}  // namespace

NameSet name_set(const std::vector<std::string_view>& names) {
  NameSet set(names.size());
  std::transform(names.begin(), names.end(), set.begin(), hash_of_name);
  sort_names(set);
  return set;
}

bool have_common_name(const NameSet& few, const NameSet& many) {
  return std::any_of(few.begin(), few.end(),
                     [&many](std::size_t name) { return std::binary_search(many.begin(), many.end(), name); });
}

bool changes_rows(const char* sql) {
  constexpr std::array<std::string_view, 5> kVerbs = {"INSERT", "UPDATE", "DELETE", "REPLACE", "WITH"};
  sql = skip_space(sql);
  return std::any_of(kVerbs.begin(), kVerbs.end(), [sql](std::string_view verb) { return begins_with(sql, verb); });
}

bool CallFinder::load_schema(std::uint32_t cookie) {
  if (cookie_ == cookie) return true;
  cookie_.reset();
  objects_.clear();
  // With recursive triggers, a REPLACE also runs those of a DELETE.
  if (sqlite3_exec(db_.get(), "PRAGMA recursive_triggers = ON", nullptr, nullptr, nullptr) != SQLITE_OK) return false;
  const base::Compiled row = base::compile(db_.get(), "SELECT type, name, tbl_name, sql FROM sqlite_schema");
  if (row == nullptr) return false;
  int rc = SQLITE_OK;
  while ((rc = sqlite3_step(row.get())) == SQLITE_ROW) {
    const std::string type = base::column_text(row.get(), 0);
    const std::string sql = base::column_text(row.get(), 3);
    Object& object = objects_[hash_of_name(base::column_text(row.get(), type == "index" ? 2 : 1))];
    add_calls(sql, object.calls);
    if (type == "view" || type == "trigger") add_words(sql, object.words);
    if (sqlite3_errcode(db_.get()) == SQLITE_NOMEM) return false;  // a text is missing
  }
  const base::Compiled version = base::compile(db_.get(), "PRAGMA schema_version");
  if (rc != SQLITE_DONE || version == nullptr || sqlite3_step(version.get()) != SQLITE_ROW) return false;
  // Another version may be newer than the schema that was just loaded.
  if (static_cast<std::uint32_t>(sqlite3_column_int(version.get(), 0)) == cookie) cookie_ = cookie;
  return cookie_.has_value();
}

std::optional<NameSet> CallFinder::calls_of(const char* sql, ForeignKeys foreign_keys) {
  // Compile nothing else: a pragma acts when it is compiled.
  if (!changes_rows(sql) || sqlite3_set_authorizer == nullptr) return std::nullopt;
  sqlite3* const db = db_.get();
  sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, foreign_keys == ForeignKeys::kOn ? 1 : 0,
                    static_cast<int*>(nullptr));
  NameSet used;
  sqlite3_stmt* statement = nullptr;
  const char* tail = nullptr;
  sqlite3_set_authorizer(db, note_objects, &used);
  const int rc = sqlite3_prepare_v3(db, sql, -1, SQLITE_PREPARE_NO_VTAB, &statement, &tail);
  sqlite3_set_authorizer(db, nullptr, nullptr);
  const base::Compiled compiled(statement);
  if (rc != SQLITE_OK || *skip_space(tail) != '\0' || has_array_parameter(statement)) return std::nullopt;

  NameSet calls = {hash_of_name("binary")};
  add_calls(sql, calls);
  add_words(sql, used);
  std::set<std::size_t> seen;
  while (!used.empty()) {
    const auto found = objects_.find(used.back());
    used.pop_back();
    if (found == objects_.end() || !seen.insert(found->first).second) continue;
    calls.insert(calls.end(), found->second.calls.begin(), found->second.calls.end());
    used.insert(used.end(), found->second.words.begin(), found->second.words.end());
  }
  sort_names(calls);
  return calls;
}

}  // namespace vfs
