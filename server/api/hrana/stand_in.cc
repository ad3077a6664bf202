// See stand_in.h.
#include "server/api/hrana/stand_in.h"

#include <cstring>

#include "exec/connection.h"
#include "exec/sandbox/sql_outline.h"

namespace http::hrana {
namespace {

constexpr std::size_t kSetupMax = std::size_t{1} << 20;  // bytes; some ten thousand transactions

// Of a statement that does not write. Without columns it is transaction control, or a pragma.
bool sets_something(sqlite3_stmt* statement) {
  if (sqlite3_column_count(statement) == 0) return true;
  const char* const sql = sqlite3_sql(statement);
  return sqlite3_strnicmp(exec::outline_of(sql).c_str(), "PRAGMA", 6) == 0 && std::strpbrk(sql, "=(") != nullptr &&
         exec::verb_of(sql) != exec::Verb::kDescribe;
}

// The read also gives the transaction its snapshot.
base::Status check_empty(sqlite3* db) {
  HQL_ASSIGN(any, exec::number_of(db, "SELECT 1 FROM main.sqlite_master"));
  if (any == 0) return {};
  return base::Error{base::Code::kSql, "database is locked", SQLITE_BUSY_SNAPSHOT};
}

}  // namespace

bool StandIn::has_snapshot(const sql::SqlConnection& empty) {
  return sqlite3_txn_state(empty.db(), "main") != SQLITE_TXN_NONE;
}

base::Status StandIn::has_room() const {
  if (setup_.size() <= kSetupMax) return {};
  return base::make_error(base::Code::kTooLarge,
                          "this stream has run 1 MiB of pragmas and transaction control on a database that does not "
                          "exist; open another stream");
}

void StandIn::note(sqlite3_stmt* statement) {
  if (sets_something(statement)) setup_.append(sqlite3_sql(statement)).push_back('\0');
}

base::Status StandIn::hand_over(const sql::SqlConnection& empty, sql::SqlConnection& real) const {
  for (std::size_t at = 0; at < setup_.size(); at = setup_.find('\0', at) + 1) {
    HQL_ASSIGN(statement, real.prepare(&setup_[at]));
    // The others have acted while they were compiled.
    if (sqlite3_column_count(statement.get()) == 0 && sqlite3_step(statement.get()) != SQLITE_DONE)
      return exec::last_error(real.db());
  }
  return has_snapshot(empty) ? check_empty(real.db()) : base::ok();
}

}  // namespace http::hrana
