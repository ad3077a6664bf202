// Rows and values as JSON, as docs/SQL.md describes them: objects with column names, blobs as {"$blob":"base64"}, and
// null for reals that JSON cannot express (infinities). Any thread.
#pragma once

#include <string>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/result.h"
#include "base/sqlite.h"
#include "exec/request.h"

namespace exec {

// Appends the current row of a statement to `out`, as an object.
void append_row(std::string& out, sqlite3_stmt* statement);
// Appends `text` in quotes and escaped. Bytes that are not UTF-8 become U+FFFD.
void append_text(std::string& out, std::string_view text);
// The beginning of `text`, at most `size_max` bytes (4 or more), that ends between two characters of UTF-8.
std::string_view whole_characters(std::string_view text, std::size_t size_max);
void append_value(std::string& out, const Value& value);
// For hql_txn: makes statements of `[["sql", p, ...], ...]` or `["sql", ...]`. kArgument names the wrong element.
base::Result<std::vector<Statement>> statements_of_json(const std::string& text);
// For hql_query: makes values of `[p, ...]`. kArgument; `what` names the argument that holds the text.
base::Result<std::vector<Value>> parameters_of_json(const std::string& text, const std::string& what);

}  // namespace exec
