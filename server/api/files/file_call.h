// FileCall: one request that imports or exports, on its way from the loop of the server to a reader thread.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "exec/transfer/supervisor.h"
#include "node/node.h"
#include "server/api/sql/sql_options.h"
#include "server/api/sql/sql_watch.h"
#include "server/http/request.h"

namespace http {

struct FileCall {
  node::Node& node;
  SqlWatch& watch;
  Request request;
  std::shared_ptr<Answer> answer;  // shared with the server
  SqlOptions options;
  exec::transfer::Place place;
  std::size_t held = 0;  // bytes that `answer` knows of

  // With the limits of this request and its user, for as long as the client waits. This object must outlive it.
  exec::transfer::Supervisor supervisor();
};

}  // namespace http
