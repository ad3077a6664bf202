// StandIn: a stream reads a database that does not exist yet from an empty one in memory. This class keeps what the client has set up there, its
// pragmas and its transaction, and repeats that on the real database at the first write. On the thread of the stream.
#pragma once

#include <string>

#include "base/result.h"
#include "server/sql/sql_connection.h"

namespace http::hrana {

class StandIn {
 public:
  // Whether the open transaction has read.
  static bool has_snapshot(const sql::SqlConnection& empty);

  // Ask before each statement. kTooLarge: the client must open another stream.
  [[nodiscard]] base::Status has_room() const;
  // After a statement has succeeded on the empty database.
  void note(sqlite3_stmt* statement);
  // Brings `real`, which is new and in a turn, to the state of `empty`. SQLITE_BUSY_SNAPSHOT: the open transaction has read, and `real` is not empty.
  [[nodiscard]] base::Status hand_over(const sql::SqlConnection& empty, sql::SqlConnection& real) const;

 private:
  std::string setup_;  // statements, each with a zero byte behind it
};

}  // namespace http::hrana
