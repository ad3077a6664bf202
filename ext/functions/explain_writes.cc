// See explain_writes.h. SQLite asks the authorizer, while it compiles a statement, what that does to which database.
// But to read a virtual table looks like CREATE TABLE there, because SQLite compiles the declaration of the table. So
// the trace also checks whether the statement that starts really writes.
#include "ext/functions/explain_writes.h"

#include <cstring>
#include <utility>

#include "base/log.h"
#include "base/result.h"

namespace ext {
namespace {

bool changes_main = false;  // something compiled since the last start of a statement

int authorize(void*, int action, const char*, const char*, const char* schema, const char*) noexcept {
  const bool changes = action == SQLITE_INSERT || action == SQLITE_UPDATE || action == SQLITE_DELETE;
  if (changes && schema != nullptr && std::strcmp(schema, "main") == 0) changes_main = true;
  return SQLITE_OK;
}

int begins(unsigned, void*, void* statement, void*) noexcept {
  if (!std::exchange(changes_main, false) || sqlite3_stmt_readonly(static_cast<sqlite3_stmt*>(statement)) != 0)
    return 0;
  try {
    base::tell_once(base::to_string(
        base::make_error(base::Code::kRefused,
                         "this shell only reads the node's file; write with SELECT hql_execute('INSERT ...', "
                         "parameter, ...), which the leader runs")));
  } catch (...) {  // no memory for the hint: skip it
  }
  return 0;
}

}  // namespace

base::Status explain_writes(sqlite3* db) {
  if (sqlite3_db_readonly(db, "main") != 1) return {};
  if (sqlite3_trace_v2 == nullptr || sqlite3_set_authorizer == nullptr)
    return base::make_error(base::Code::kRefused,
                            "hql_remote(): explain_writes needs a SQLite built without SQLITE_OMIT_TRACE and "
                            "SQLITE_OMIT_AUTHORIZATION; leave the option out");
  sqlite3_set_authorizer(db, authorize, nullptr);
  sqlite3_trace_v2(db, SQLITE_TRACE_STMT, begins, nullptr);
  return {};
}

}  // namespace ext
