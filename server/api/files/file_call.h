// FileCall: one request that imports or exports, on its way from the loop of the server to a reader thread.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "exec/transfer/supervisor.h"
#include "node/node.h"
#include "server/api/sql/sql_options.h"
#include "server/http/request.h"
#include "server/sql/sql_watch.h"

namespace http {

// The answers of requests with an idempotency key: find_answer() and keep_answer() of server/service/answers.h.
struct KeptAnswers {
  std::function<std::optional<base::Bytes>(const std::string& key)> find;
  std::function<base::Status(sqlite3*, const std::string& key, base::Bytes answer)> keep;
};

struct FileCall {
  node::Node& node;
  sql::SqlWatch& watch;
  const KeptAnswers& answers;
  Request request;
  std::shared_ptr<Answer> answer;  // shared with the server
  SqlOptions options;
  exec::transfer::Place place;
  std::size_t held = 0;  // bytes that `answer` knows of

  // With the limits of this request and its user, for as long as the client waits. This object must outlive it.
  exec::transfer::Supervisor supervisor();
};

}  // namespace http
