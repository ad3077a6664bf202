// See transaction.h. The rules and messages are those of OP_AutoCommit and OP_Savepoint in SQLite's vdbe.c.
#include "exec/transaction.h"

#include <string_view>
#include <utility>

#include "base/error_facts.h"
#include "base/text/json_writer.h"
#include "exec/rows.h"

namespace exec {
namespace {

// SQLite keeps a bitmap for each open savepoint, and visits all of them for each page that changes.
constexpr std::size_t kOpenSavepointsMax = 1000;

base::Error statement_error(std::string message) {
  base::Error error = base::make_error(base::Code::kSql, std::move(message));
  error.sqlite_code = SQLITE_ERROR;
  return error;
}

}  // namespace

Control control_of(int action, const char* operation, const char* savepoint) {
  using enum Control::Verb;
  const std::string_view word = operation;
  if (action == SQLITE_TRANSACTION) return {word == "BEGIN" ? kBegin : word == "COMMIT" ? kCommit : kRollback, ""};
  return {word == "BEGIN" ? kSavepoint : word == "RELEASE" ? kRelease : kRollbackTo, savepoint};
}

bool has_deferred_violations(sqlite3* db) {
  int now = 0;
  int high = 0;
  sqlite3_db_status(db, SQLITE_DBSTATUS_DEFERRED_FKS, &now, &high, 0);
  return now > 0;
}

base::Error violated_foreign_key() {
  base::Error error = base::make_error(base::Code::kSql, "FOREIGN KEY constraint failed");
  error.sqlite_code = SQLITE_CONSTRAINT_FOREIGNKEY;
  return error;
}

base::Status Transaction::apply(const Control& control) {
  switch (control.verb) {
    case Control::Verb::kBegin:
      if (is_open()) return statement_error("cannot start a transaction within a transaction");
      return open(std::nullopt);
    case Control::Verb::kCommit:
      if (!is_open()) return statement_error("cannot commit - no transaction is active");
      return release(0);
    case Control::Verb::kRollback:
      if (!is_open()) return statement_error("cannot rollback - no transaction is active");
      HQL_TRY(roll_back_to(0));
      return release(0);
    case Control::Verb::kSavepoint:
      return open(control.name);
    case Control::Verb::kRelease:
    case Control::Verb::kRollbackTo:
      break;
  }
  HQL_ASSIGN(level, level_of(control.name));
  return control.verb == Control::Verb::kRelease ? release(level) : roll_back_to(level);
}

base::Status Transaction::open(std::optional<std::string> name) {
  if (levels_.size() >= kOpenSavepointsMax)
    return base::with_facts(
        {base::Code::kTooLarge, "a request may have " + std::to_string(kOpenSavepointsMax) +
                                    " open savepoints; RELEASE those that are done; nothing was changed"},
        {.states_outcome = true});
  // In SQLite, the earlier statements of the script would have committed by now, and failed.
  if (!is_open() && has_deferred_violations(db_)) return violated_foreign_key();
  HQL_TRY(run("SAVEPOINT", levels_.size()));
  levels_.push_back(std::move(name));
  return {};
}

base::Status Transaction::release(std::size_t level) {
  if (level == 0 && has_deferred_violations(db_)) return violated_foreign_key();
  HQL_TRY(run("RELEASE", level));
  levels_.resize(level);
  return {};
}

base::Status Transaction::roll_back_to(std::size_t level) {
  HQL_TRY(run("ROLLBACK TO", level));
  levels_.resize(level + 1);
  return {};
}

base::Status Transaction::run(const char* verb, std::size_t level) {
  const std::string sql = std::string(verb) + " hql_level_" + std::to_string(level);
  if (sqlite3_exec(db_, sql.c_str(), nullptr, nullptr, nullptr) != SQLITE_OK) return error_of(db_);
  return {};
}

base::Result<std::size_t> Transaction::level_of(const std::string& name) const {
  constexpr std::size_t kShownMax = 200;
  for (std::size_t level = levels_.size(); level-- > 0;) {
    const std::optional<std::string>& each = levels_[level];
    if (each && sqlite3_stricmp(each->c_str(), name.c_str()) == 0) return level;
  }
  return statement_error("no such savepoint: " + std::string(base::whole_characters(name, kShownMax)));
}

}  // namespace exec
