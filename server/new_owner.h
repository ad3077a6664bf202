// When the process that owned a node has gone while others use it, one of them starts `hiqlite serve` in its place. The lock on the data directory
// decides which one wins. Open connections then go on with the new owner. SQL threads.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/lane.h"
#include "base/result.h"
#include "client/client.h"

namespace server {

// Where the node of another process is, and how to start the next owner.
struct NodePlace {
  std::string data_dir;
  std::string config;           // as for hql_start(); empty: it is not known, so this process starts nobody
  std::string directory = "/";  // the working directory that relative paths of the configuration need
};

// The path of `hiqlite`: $HQL_BIN, or the program beside this library, as it is installed and as it is built. Empty: there is none.
std::string find_program();
// Returns when somebody answers at <data_dir>/sock. kNotStarted at the deadline; it names the command to start.
base::Status find_new_owner(const NodePlace& place, base::Micros deadline);
// Its calls wait within their timeout while the node restarts.
std::shared_ptr<client::Client> owner_client(const NodePlace& place);

// A thread that starts the next owner when there is none, also while this process only reads or is idle. It ends with the object.
// It also calls `each_time`, four times a second.
// Null: this process cannot start an owner.
std::unique_ptr<base::ThreadLane> watch_owner(const NodePlace& place, base::Task each_time);

}  // namespace server
