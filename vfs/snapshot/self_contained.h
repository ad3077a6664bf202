// Self-contained writes: the statements that may run on pending pages with pipeline=safe (R23; ARCHITECTURE 5.3). SQL threads.
//
// Such a write is a whole transaction inside one sqlite3_step(). It returns no rows, and calls no function, collation or virtual table
// of the program. So the program learns only its result, and that waits for the pending commits (vfs/snapshot/confirmation.h).
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/mutex.h"
#include "vfs/snapshot/call_finder.h"

namespace vfs {

class ShimConnection;

// The answers of the CallFinders of one node. They outlive the connections, because PHP connects for each request.
class KnownCalls {
 public:
  using Calls = std::shared_ptr<const std::optional<NameSet>>;  // shared with the callers of find()
  // Null: the key is not known.
  Calls find(const std::string& key);
  void add(std::string key, Calls calls);

 private:
  base::Mutex mutex_;
  std::unordered_map<std::string, Calls> calls_ GUARDED_BY(mutex_);
  std::size_t bytes_ GUARDED_BY(mutex_) = 0;
};

// Of one database. It is opened when a new statement meets a pending commit, and closed with the last connection that has used it.
struct SharedCallFinder {
  base::Mutex mutex;
  std::optional<CallFinder> finder GUARDED_BY(mutex);
};

// Of one connection.
class WriteClassifier {
 public:
  // Of the running statement. Call it inside a NodeUse, with a snapshot.
  bool is_self_contained(ShimConnection& connection);

 private:
  // Null: not to be had now.
  KnownCalls::Calls calls_of(ShimConnection& connection, const char* sql);

  std::shared_ptr<SharedCallFinder> shared_;  // with the other connections of the database
  NameSet functions_;                         // that the program has added
  std::size_t function_count_ = 0;
};

}  // namespace vfs
