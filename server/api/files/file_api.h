// FileApi: tables and whole databases over HTTP (docs/reference/http.md, "Export and import"). /db/import and /db/export take every format;
// /db/load and /db/backup are rqlite's forms of them. It admits a request and waits for fresh data; the threads of SqlReaders do the work.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/lane.h"
#include "node/node.h"
#include "server/api/files/imports.h"
#include "server/api/sql/sql_readers.h"
#include "server/http/routes.h"

namespace http {

class FileApi {
 public:
  // The references must outlive this object, and this object every answer of the node.
  FileApi(node::Node& node, SqlReaders& readers, SqlWatch& watch, KeptAnswers answers);

  // Once, before the server starts. There must be a route "/db/*" already.
  void add_routes(Routes& routes);

 private:
  void begin(Request request, std::shared_ptr<Answer> answer);
  void work(FileCall& call) const;
  [[nodiscard]] const std::string& database_of(const SqlOptions& options) const;
  std::shared_ptr<Upload> upload_for(const Request& head, std::uint64_t announced, base::Task on_room);

  node::Node& node_;
  SqlReaders& readers_;
  SqlWatch& watch_;
  const KeptAnswers answers_;
  std::shared_ptr<base::Lane> uploads_;  // shared with them; the first one starts it, on the loop of the server
};

}  // namespace http
