// Service: what SQL functions and the command line can ask of a node (client/rpc/call.h). The process that owns the node uses
// it, and so do other processes of the machine (through <data_dir>/sock).
// serve() may be called from any thread. For other processes it runs on the loop lane, so it waits for nothing and
// compiles no SQL. Answers come at once, or later on the loop lane.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "client/rpc/call.h"
#include "kv/request.h"
#include "node/node.h"
#include "server/audit/log.h"

namespace changes {
class Feeds;
}
namespace sql {
class SqlRouter;
class SqlWatch;
}  // namespace sql
namespace http {
class Warnings;
}  // namespace http

namespace server {

class AttachedWriters;
class ClusterActivity;
class LiveBackups;
class Steward;

// Where clients reach the node over HTTP (server/api_server.h).
struct ApiAddress {
  std::string address;  // "host:port"; empty: nobody listens
  std::string
      trouble;  // why nobody listens although the configuration names an address, or why only programs of this machine get in
};

using Answered = std::function<void(base::Result<base::Bytes>)>;

// What serve() needs. All of it must outlive every answer.
struct Service {
  node::Node& node;
  sql::SqlRouter& router;
  AttachedWriters& writers;
  LiveBackups& backups;
  Steward& steward;
  std::function<ApiAddress()> api;  // as it is now
  const std::string& raft_trouble;  // server/start/own_name.h
  const sql::SqlWatch& watch;
  const changes::Feeds& feeds;
  const http::Warnings& warnings;
  ClusterActivity& activity;
  const audit::SharedLog& audit;
  std::function<vfs::Client()> client = {};                   // who asks; empty: this process
  std::function<audit::Actor()> actor = audit::this_process;  // the same, for the audit log
};

// Runs one request. `asker` is who asks: its locks and topics end with it (node::Node::connection_closed()).
// kProtocol for a malformed request (hostile input, R18).
void serve(const Service& service, std::uint64_t asker, base::ByteView request, Answered done);

// For the operations: when a time of the request is over (Env::now()), and an answer without content.
base::Micros deadline_in(node::Node& node, std::uint32_t time_ms);
std::function<void(base::Status)> plain(Answered done);

// The JSON texts that docs/reference/sql.md describes.
// The databases behind `after`, some at a time.
std::string databases_json(node::Node& node, base::DatabaseId after);
std::string status_json(const Service& service);
std::string raft_json(const raft::Status& status);

}  // namespace server
