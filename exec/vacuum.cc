// See vacuum.h.
#include "exec/vacuum.h"

#include <string>

#include "base/sqlite.h"
#include "exec/sandbox/sql_outline.h"

namespace exec {
namespace {

// The beginning of `sql`, without comments and without the semicolons around it.
std::string words_of(std::string_view sql) {
  std::string words = outline_of(sql);
  words.erase(0, words.find_first_not_of(" ;"));
  words.erase(words.find_last_not_of(" ;") + 1);
  return words;
}

}  // namespace

bool is_vacuum(const Request& request) {
  if (request.statements.size() != 1) return false;
  const Statement& only = request.statements.front();
  if (!only.params.empty() || verb_of(only.sql) != Verb::kOther) return false;
  const std::string words = words_of(only.sql);
  return (sqlite3_stricmp(words.c_str(), "VACUUM") == 0 || sqlite3_stricmp(words.c_str(), "VACUUM main") == 0) &&
         count_statements(only.sql) == 1;
}

bool begins_with_vacuum(std::string_view sql) { return sqlite3_strlike("VACUUM%", words_of(sql).c_str(), 0) == 0; }

Request vacuum_probe() {
  Request probe;
  probe.statements.push_back({"SELECT 1", {}});
  return probe;
}

}  // namespace exec
