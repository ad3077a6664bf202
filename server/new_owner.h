// When the process that owned a node has gone while others use it, one of them starts `hiqlite serve` in its place. The lock on the data directory
// decides which one wins. Open connections then go on with the new owner. SQL threads.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/lane.h"
#include "base/result.h"
#include "client/rpc/call.h"
#include "net/local/local_client.h"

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
// As line_to() and ask() of server/service/ask.h, but both wait within `timeout_ms` while the node restarts. A request that the former owner did
// not answer goes to the next one if may_repeat() allows it.
base::Result<std::unique_ptr<net::LocalClient>> line_to_owner(const NodePlace& place, std::uint32_t timeout_ms);
base::Result<base::Bytes> ask_owner(const NodePlace& place, const rpc::Call& request, std::uint32_t timeout_ms);

// A thread that starts the next owner when there is none, also while this process only reads or is idle. It ends with the object.
// It also calls `each_time`, four times a second.
// Null: this process cannot start an owner.
std::unique_ptr<base::ThreadLane> watch_owner(const NodePlace& place, base::Task each_time);

// The pause before the next question to an owner that is missing or stopping.
void wait_for_next_owner();

}  // namespace server
