// Rows and values as JSON, as docs/reference/sql.md describes them: objects with column names, blobs as {"$blob":"base64"},
// texts that are not UTF-8 as {"$text":"base64"}, and infinity as 1e999. Any thread.
#pragma once

#include <string>

#include "base/result.h"
#include "base/sqlite.h"
#include "base/text/json_writer.h"
#include "exec/request.h"

namespace exec {

// Writes the current row of a statement, as an object.
void write_row(base::JsonWriter& out, sqlite3_stmt* statement);
// For hql_txn: makes statements of `[["sql", p, ...], ...]` or `["sql", ...]`. kArgument names the wrong element.
// A `p` is a value, or a Reference: {"statement":0,"column":"id"}.
base::Result<std::vector<Statement>> statements_of_json(const std::string& text);
// For hql_query: makes values of `[p, ...]`. kArgument; `what` names the argument that holds the text.
base::Result<std::vector<Value>> parameters_of_json(const std::string& text, const std::string& what);

}  // namespace exec
