// What SQL that comes from elsewhere may not do: it stays inside its one database, and leaves nothing on the connection that runs it.
// exec/sandbox/sandbox.h enforces it. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/sqlite.h"

namespace exec {

enum class Confined : std::uint8_t {
  kForwarded,  // run by the leader's executor, perhaps twice
  kReading,    // run on a read-only connection of a node
  kStream,     // run on a connection that one HTTP client has for itself, with its transactions and settings
  kImport,     // a file of SQL or rows, on a connection of its own (exec/transfer/import.h)
  kQuery,      // hql_query(), on a read-only connection in its caller's process
  kOperator,   // `hiqlite exec` calls functions of the node, as any program of its user may: nothing is refused
};

enum class Sees : std::uint8_t {
  kNode,
  kNodeToRead,  // for a user who may not write: caches, counters and topics cannot be changed
  kDatabase,  // for a user of some databases only: nothing that belongs to all of them, such as caches, locks and hql_databases
};

// Why SQLite's authorizer must deny this action (SQLITE_READ and so on, with its first two arguments); "": it may be.
std::string refusal(Confined how, Sees sees, int action, const char* one, const char* two);

// Whether this action may write, although sqlite3_stmt_readonly() says that its statement does not.
bool writes_unseen(int action, const char* one, const char* two);

// SQLite does not ask the authorizer about the functions in a DEFAULT, nor in a CHECK that ALTER TABLE adds. So functions are checked again when they
// are called. Within its life, this thread runs confined SQL.
class Confinement {
 public:
  Confinement(Confined how, Sees sees);
  ~Confinement();
  Confinement(const Confinement&) = delete;
  Confinement& operator=(const Confinement&) = delete;

  // Why this thread must not call that SQL function now; "": it may.
  static std::string refusal_of_call(const char* function);

 private:
  const Confined how_;
  const Sees sees_;
  const Confinement* const outer_;
};

// A CHECK calls its functions on every connection that writes the table, also on one that is not confined, and SQLITE_DIRECTONLY does not stop it.
// kRefused: this CREATE TABLE or ALTER TABLE has a CHECK that calls a function of the node, or foreign code.
base::Status refuse_acting_checks(std::string_view sql);
// The same for any compiled statement, of which the authorizer has seen all but that. And kTooLarge for a definition that is longer than
// kDefinitionMax, of a user of some databases only: every connection of every node parses it, without a limit of time or depth.
base::Status refuse_harmful_schema(sqlite3_stmt* statement, Sees sees);
inline constexpr std::size_t kDefinitionMax = std::size_t{64} << 10;

// Replaces SQLite's functions that load or call foreign code by ones that fail. False: no memory; do not run confined SQL on `db`.
[[nodiscard]] bool disarm(sqlite3* db);

}  // namespace exec
