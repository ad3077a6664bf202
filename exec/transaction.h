// Transaction: BEGIN, COMMIT, ROLLBACK and the savepoints of one forwarded request. The request shares the executor's real transaction
// with other requests, so this class runs each of these statements as a savepoint with a private name (ARCHITECTURE 5.3).
// Statements owns it. Executor lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/sqlite.h"

namespace exec {

// One statement of transaction control.
struct Control {
  enum class Verb : std::uint8_t { kBegin, kCommit, kRollback, kSavepoint, kRelease, kRollbackTo };
  Verb verb = Verb::kBegin;
  std::string name;  // of the savepoint
};
// From the arguments of SQLite's authorizer, for the actions SQLITE_TRANSACTION and SQLITE_SAVEPOINT. So SQLite parses the statement.
Control control_of(int action, const char* operation, const char* savepoint);

// Whether a commit would fail now because of a deferred foreign key.
bool has_deferred_violations(sqlite3* db);
// The error of such a commit.
base::Error violated_foreign_key();

class Transaction {
 public:
  // `db` must outlive this object.
  explicit Transaction(sqlite3* db) : db_(db) {}

  // Call it inside the real transaction, with the authorizer off. kSql: SQLite's own error for the statement, such as a COMMIT without a
  // transaction; the state is unchanged. kTooLarge: too many savepoints are open.
  base::Status apply(const Control& control);
  [[nodiscard]] bool is_open() const { return !levels_.empty(); }
  // Forgets the open savepoints. The caller rolls back to a savepoint of its own from before them.
  void forget() { levels_.clear(); }

 private:
  base::Status open(std::optional<std::string> name);
  base::Status release(std::size_t level);
  base::Status roll_back_to(std::size_t level);
  base::Status run(const char* verb, std::size_t level);
  base::Result<std::size_t> level_of(const std::string& name) const;

  sqlite3* const db_;
  std::vector<std::optional<std::string>> levels_;  // the client's names, outermost first; BEGIN has none
};

}  // namespace exec
