// FileApi: tables and whole databases over HTTP (docs/reference/http.md, "Export and import"). /db/import and /db/export take every format;
// /db/load and /db/backup are rqlite's forms of them. It admits a request and waits for fresh data; the threads of the router do the work.
#pragma once

#include <cstdint>
#include <memory>

#include "base/lane.h"
#include "node/node.h"
#include "server/api/files/file_call.h"
#include "server/sql/sql_router.h"

namespace http {

class FileApi {
 public:
  // The references must outlive this object, and this object every answer of the node.
  FileApi(node::Node& node, sql::SqlRouter& router, KeptAnswers answers)
      : node_(node), router_(router), answers_(std::move(answers)) {}

  // `work`: a function of imports.h or exports.h. The permission of the route tells which of them it is.
  void take(void (*work)(FileCall&), Request request, SharedAnswer answer);
  // As Routes::upload_for.
  std::shared_ptr<Upload> upload_for(const Request& head, std::uint64_t announced, base::Task on_room);

 private:
  node::Node& node_;
  sql::SqlRouter& router_;
  const KeptAnswers answers_;
  std::shared_ptr<base::Lane> uploads_;  // shared with them; the first one starts it, on the loop of the server
};

}  // namespace http
