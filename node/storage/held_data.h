// HeldData: data in a data directory that is not the node's current state. Mostly it was set aside
// (node/storage/data_dir.h). While such a node belongs to no
// cluster, it must not help to form an empty one (ARCHITECTURE 6.2). The directory itself is the record, so the rule survives restarts and crashes.
#pragma once

#include <string>

#include "base/env.h"
#include "base/result.h"
#include "wal/log.h"

namespace node {

struct HeldData {
  std::string what;       // paths and causes, for people; empty: there is no such data
  std::string databases;  // the folder with the plain SQLite files, for people
  explicit operator bool() const { return !what.empty(); }
};

// Blocking, before the lanes run. `log`: as recovery found it. Errors: those of Env::list() for `dir` and `dir`/db.
base::Result<HeldData> find_held_data(base::Env& env, const std::string& dir, const wal::Recovered& log);

// What the operator can do when no node can read its data, as the end of a message.
std::string recovery_steps(const std::string& databases);
// The same when the nodes belong to their cluster, but damage in their logs lets none of them lead. A whole sentence.
std::string if_all_logs_are_damaged();

}  // namespace node
