// What a request for SQL wants: the parameters of its address, as rqlite's clients write them (http.md, "SQL"). Value types, any thread.
#pragma once

#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "exec/request.h"
#include "server/api/sql/media_type.h"
#include "server/http/request.h"
#include "vfs/read_level.h"

namespace node {
struct Config;
}

namespace http {

struct SqlOptions {
  std::string database;      // "": `filename_db` of the configuration
  bool transaction = false;  // all statements or none; reads see one state
  bool timings = false;
  bool associative = false;  // rows as objects
  bool blob_array = false;   // blobs as arrays of numbers, not as base64
  bool raft_index = false;
  bool pretty = false;
  bool queue = false;                        // the answer has a sequence number
  bool foreign_keys = false;                 // enforce them
  Format answer_format = Format::kJsonText;  // as the header Accept says
  exec::ColumnNames column_names = exec::ColumnNames::kPlain;
  vfs::ReadLevel level = vfs::kLinearizable;
  base::Micros timeout = 0;           // for the answer; 0: commit_timeout_ms
  base::Micros db_timeout = 0;        // for each statement; 0: statement_timeout_ms
  std::vector<std::string> warnings;  // Request::warnings
  // As the login says, not the client.
  base::Micros time_max = 0;  // for all statements together; 0: no limit
  std::string user;           // who asks
  bool own_database = false;  // they see nothing of what belongs to all databases (exec/sandbox/confine.h)
};

// `learner`: this node does not vote; "auto" reads its own data then, as in rqlite. kArgument: names the parameter.
base::Result<SqlOptions> sql_options(const Request& request, bool learner);
// The same on a node with this configuration: its key `foreign_keys` is the default of the parameter.
base::Result<SqlOptions> sql_options(const Request& request, const node::Config& config);
// How long the caller of a forwarded write waits, unless `timeout` says it. The leader ends the write before its caller gives up,
// so a longer `db_timeout` lengthens the wait. `standard`: the wait without one.
base::Micros wait_for_write(const Request& request, const exec::Request& write, base::Micros standard);
// exec::Request::once for the header Idempotency-Key; "" without one. kArgument: it is empty.
base::Result<std::string> once_of(const Request& request);

}  // namespace http
