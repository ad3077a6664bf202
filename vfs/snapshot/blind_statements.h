// BlindStatements: which statements are blind inserts (vfs/shim/blind_insert.h), decided once for each text and schema.
// It has a connection of its own, because SQLite is in the middle of a statement on the application's. That connection is
// opened when a writer first meets a pending page. One object serves all connections of a database in a process. SQL threads.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/mutex.h"
#include "base/sqlite_handle.h"
#include "vfs/shim/blind_insert.h"

namespace vfs {

class ShimConnection;

class BlindStatements {
 public:
  // `cookie`: the schema version on which the statement runs.
  Blindness classify(const ShimConnection& connection, const char* sql, bool foreign_keys, std::uint32_t cookie);

 private:
  bool load_schema(const ShimConnection& connection, std::uint32_t cookie) REQUIRES(mutex_);

  base::Mutex mutex_;
  base::Connection db_ GUARDED_BY(mutex_);
  std::optional<std::uint32_t> cookie_ GUARDED_BY(mutex_);               // of the schema that db_ has
  std::unordered_map<std::string, Blindness> known_ GUARDED_BY(mutex_);  // by the setting of foreign keys and the text
};

// Of the statement that runs on the connection, if that is all that its transaction will ever do.
Blindness blindness_of_running(ShimConnection& connection);

}  // namespace vfs
