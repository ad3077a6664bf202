// What the first words of an SQL text tell, for decisions that may be wrong: only SQLite knows. Any thread.
#pragma once

#include <string_view>

namespace http {

// True: the text is an INSERT, UPDATE, DELETE or REPLACE. False: it may be one all the same, behind WITH.
bool surely_changes_rows(std::string_view sql);
// The same, or a CREATE, DROP or ALTER.
bool surely_writes(std::string_view sql);
// Whether its result describes the schema, although SQLite does not check that the schema is current: EXPLAIN and some pragmas.
bool describes_schema(std::string_view sql);

}  // namespace http
