// See sql_text.h.
#include "http/sql_text.h"

#include <string>

#include "exec/sql_outline.h"

namespace http {

bool surely_changes_rows(std::string_view sql) {
  const std::string word = exec::first_words(sql, 1);
  return word == "INSERT" || word == "UPDATE" || word == "DELETE" || word == "REPLACE";
}

bool surely_writes(std::string_view sql) {
  const std::string word = exec::first_words(sql, 1);
  return word == "CREATE" || word == "DROP" || word == "ALTER" || surely_changes_rows(sql);
}

bool describes_schema(std::string_view sql) {
  if (!exec::begins_with_word(sql, "PRAGMA")) return exec::begins_with_word(sql, "EXPLAIN");
  const std::string words = exec::first_words(sql, 4);  // PRAGMA main . index_list
  for (const char* const part : {"TABLE_", "INDEX_", "FOREIGN_KEY_"})
    if (words.find(part) != std::string::npos) return true;
  return false;
}

}  // namespace http
