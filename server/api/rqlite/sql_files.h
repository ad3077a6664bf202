// SqlFiles: whole databases over HTTP, as rqlite's clients ask for them: GET /db/backup is a consistent copy as a SQLite file or as SQL text, POST
// /db/load takes both (docs/reference/http.md, "Export and import"). The work is done by the threads of SqlReaders.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/lane.h"
#include "exec/scratch.h"
#include "node/node.h"
#include "server/api/rqlite/file_tables.h"
#include "server/api/sql/sql_options.h"
#include "server/api/sql/sql_readers.h"
#include "server/http/copy_file.h"
#include "server/http/routes.h"

namespace http {

class SqlFiles {
 public:
  // All must outlive this object, and this object every answer of the node.
  SqlFiles(node::Node& node, exec::Scratch& scratch, SqlReaders& readers, SqlWatch& watch);

  void add_routes(Routes& routes);
  // For /db/<name>/backup and /db/<name>/load. False: `action` with this method is none of them.
  bool take(const std::string& action, const Request& request, const std::shared_ptr<Answer>& answer);

 private:
  struct Call {
    Request request;
    std::shared_ptr<Answer> answer;  // shared with the server
    SqlOptions options;
    std::string database;
  };
  using Shared = std::shared_ptr<Call>;
  using Step = void (SqlFiles::*)(const Shared&);

  void begin(Request request, std::shared_ptr<Answer> answer, Step then);
  [[nodiscard]] const std::string& database_of(const SqlOptions& options) const;
  // The file `path`, for as long as the client of `call` waits and may.
  [[nodiscard]] PlainFile plain_file(const Call& call, const std::string& path) const;
  void backup(const Shared& call);
  // The copy in the form that the parameters ask for.
  base::Result<std::unique_ptr<CopyFile>> make_copy(const Call& call);
  std::shared_ptr<Upload> upload_for(const Request& head, std::uint64_t announced, base::Task on_room);
  void load(const Shared& call);
  base::Status load_file(const Call& call, const std::string& path);
  void load_text(const Shared& call);
  // With the parameter `tables`: says which there are in the file `path`, or takes some of them into a database that may have others.
  void load_tables(const Shared& call, const std::string& path);

  node::Node& node_;
  exec::Scratch& scratch_;
  SqlReaders& readers_;
  SqlWatch& watch_;
  std::shared_ptr<base::Lane> uploads_;  // shared with them; the first one starts it, on the loop of the server
};

}  // namespace http
