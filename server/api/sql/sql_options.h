// What a request for SQL wants: the parameters of its address, as rqlite's clients write them (http.md, "SQL"). Value types, any thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "server/api/sql/media_type.h"
#include "server/http/request.h"
#include "server/sql/context.h"

namespace node {
struct Config;
}

namespace http {

// The context, and the form of the answer.
struct SqlOptions : sql::Context {
  bool timings = false;
  bool associative = false;  // rows as objects
  bool blob_array = false;   // blobs as arrays of numbers, not as base64
  bool raft_index = false;
  bool pretty = false;
  bool queue = false;                        // the answer has a sequence number
  Format answer_format = Format::kJsonText;  // as the header Accept says
  std::vector<std::string> warnings;         // Request::warnings
};

// Resolves the parameters, the defaults of `config` and the rights of the caller. kArgument: names the parameter.
base::Result<SqlOptions> sql_options(const Request& request, const node::Config& config);
// How long the caller of a forwarded write waits, unless `timeout` says it. The leader ends the write before its caller gives up,
// so a longer `db_timeout` lengthens the wait. `standard`: the wait without one.
base::Micros wait_for_write(const Request& request, const exec::Request& write, base::Micros standard);
// exec::Request::once for the header Idempotency-Key; "" without one. kArgument: it is empty.
base::Result<std::string> once_of(const Request& request);

}  // namespace http
