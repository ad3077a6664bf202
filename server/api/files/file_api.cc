// See file_api.h.
#include "server/api/files/file_api.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/log.h"
#include "exec/submit.h"
#include "exec/transfer/options.h"
#include "server/api/files/exports.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"
#include "server/http/upload.h"

namespace http {
namespace {

enum class Action : std::uint8_t { kBackup, kExport, kLoad, kImport };

std::optional<Action> action_of(const Request& request) {
  const std::string name = request.path.starts_with("/db/") ? request.path.substr(request.path.rfind('/') + 1) : "";
  if (name == "export") return Action::kExport;
  if (request.method != "POST") return name == "backup" ? std::optional(Action::kBackup) : std::nullopt;
  if (name == "load" || request.path == "/boot") return Action::kLoad;
  return name == "import" ? std::optional(Action::kImport) : std::nullopt;
}

bool imports(std::optional<Action> action) { return action == Action::kLoad || action == Action::kImport; }

// Rows need what their statements would need. answer_import() asks again when it knows the format.
Permission permission_for(const Request& request, const std::string& database) {
  const auto action = action_of(request);
  if (action == Action::kImport && !request.caller->may(Permission::kLoad, database)) return Permission::kExecute;
  if (imports(action)) return Permission::kLoad;
  const auto format = exec::transfer::format_named(request.parameter("format"));
  return action == Action::kExport && (!format || exec::transfer::has_rows(*format)) ? Permission::kQuery
                                                                                     : Permission::kBackup;
}

}  // namespace

FileApi::FileApi(node::Node& node, SqlReaders& readers, SqlWatch& watch, KeptAnswers answers)
    : node_(node), readers_(readers), watch_(watch), answers_(std::move(answers)) {}

void FileApi::add_routes(Routes& routes) {
  const Handler handler = [this](Request request, std::shared_ptr<Answer> answer) {
    begin(std::move(request), std::move(answer));
  };
  routes.add("GET", "/db/backup", handler, Access::kAsks);
  routes.add("GET", "/db/export", handler, Access::kAsks);
  routes.add("POST", "/db/export", handler, Access::kAsks);
  routes.add("POST", "/db/import", handler, Access::kAsks);
  routes.add("POST", "/db/load", handler, Access::kAsks);
  routes.add("POST", "/boot", handler, Access::kAsks);  // rqlite's name for a file that a new cluster begins with
  for (const char* const method : {"GET", "POST"})      // "/db/<name>/load" and so on
    routes.add_in_front(method, "/db/*", [this](Request& request, const std::shared_ptr<Answer>& answer) {
      if (std::count(request.path.begin(), request.path.end(), '/') != 3 || !action_of(request)) return false;
      begin(std::move(request), answer);
      return true;
    });
  for (const char* const path : {"/db/export", "/db/import", "/db/load", "/boot"}) routes.allow_large_body(path);
  routes.upload_for = [this](const Request& head, std::uint64_t announced, base::Task on_room) {
    return upload_for(head, announced, std::move(on_room));
  };
}

const std::string& FileApi::database_of(const SqlOptions& options) const {
  return options.database.empty() ? node_.config().filename_db : options.database;
}

// Only who may import gets room on the disk. The others are refused by begin(), or for the size of their body.
std::shared_ptr<Upload> FileApi::upload_for(const Request& head, std::uint64_t announced, base::Task on_room) {
  if (!imports(action_of(head))) return nullptr;
  const auto options = sql_options(head, node_.config());
  if (!options || !head.caller->may(permission_for(head, database_of(*options)), database_of(*options))) return nullptr;
  if (!uploads_)
    uploads_ = base::ThreadLane::start(
        "hql-upload", [](const std::string& what) { base::log_error("http: an upload has failed: " + what); });
  return std::make_shared<Upload>(uploads_, Upload::Options{node_.config().data_dir, announced, std::move(on_room)});
}

void FileApi::begin(Request request, std::shared_ptr<Answer> answer) {
  auto options = sql_options(request, node_.config());
  if (!options) return send_error(*answer, 400, options.error().message);
  const std::string database = database_of(*options);
  if (const auto refusal = admit(request, permission_for(request, database), database, 1))
    return send_refusal(*answer, *refusal);
  // An import asks whether its database and its table exist.
  const bool writes = imports(action_of(request));
  if (!writes) answer->mark_read_only();
  const vfs::ReadLevel wanted = request.has("noleader") ? vfs::ReadLevel() : options->level;
  const vfs::ReadLevel level = writes ? vfs::kLinearizable : wanted;
  const base::Micros timeout = options->timeout > 0 ? options->timeout : node_.commit_timeout();
  const auto call = std::make_shared<FileCall>(FileCall{
      node_, watch_, std::move(request), std::move(answer), std::move(*options), {database, node_.config().node_id}});
  const auto run = [this, call] {
    if (!readers_.run([this, call](SqlConnections&) { work(*call); }, call->request.caller->sharer()))
      send_error(*call->answer, 503, kStopping);
  };
  exec::when_known(
      node_, database, level, node_.now() + timeout, [call, run, writes, level](const base::Status& fresh) {
        if (fresh) return run();
        const char* const advice = level.is_local() ? "" : "; with level=none this node gives what it has";
        send_error(*call->answer, 503, base::to_string(fresh.error()) + (writes ? "; nothing was changed" : advice));
      });
}

void FileApi::work(FileCall& call) const {
  call.place.exists = node_.database_id(call.place.database).has_value();
  const auto action = action_of(call.request);
  if (action == Action::kLoad) return answer_load(call, answers_);
  if (action == Action::kImport) return answer_import(call, answers_);
  return action == Action::kBackup ? answer_backup(call) : answer_export(call);
}

}  // namespace http
