// What SQL that comes from elsewhere may not do: it stays inside its one database, and leaves nothing on the connection that runs it.
// For the authorizers of the executor (exec/statements.h) and of connections for HTTP clients (http/sql_connection.h). Any thread.
#pragma once

#include <cstdint>
#include <string>

namespace exec {

enum class Confined : std::uint8_t {
  kForwarded,  // run by the leader's executor, perhaps twice
  kReading,    // run on a read-only connection of a node
  kStream,     // run on a connection that one HTTP client has for itself, with its transactions and settings
};

enum class Sees : std::uint8_t {
  kNode,
  kNodeToRead,  // for a user who may not write: caches, counters and topics cannot be changed
  kDatabase,  // for a user of some databases only: nothing that belongs to all of them, such as caches, locks and hql_databases
};

// Why SQLite's authorizer must deny this action (SQLITE_READ and so on, with its first two arguments); "": it may be.
std::string refusal(Confined how, Sees sees, int action, const char* one, const char* two);

}  // namespace exec
