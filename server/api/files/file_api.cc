// See file_api.h.
#include "server/api/files/file_api.h"

#include <utility>

#include "base/log.h"
#include "exec/transfer/options.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"
#include "server/http/upload.h"

namespace http {
namespace {

bool imports(const Request& request) {
  return request.permission == Permission::kLoad || request.permission == Permission::kExecute;
}

// Rows need what their statements would need. answer_import() asks again when it knows the format.
Permission permission_for(const Request& request, const std::string& database) {
  if (imports(request))
    return request.caller->may(Permission::kLoad, database) ? Permission::kLoad : request.permission;
  const auto format = exec::transfer::format_named(request.parameter("format"));
  return !format || exec::transfer::has_rows(*format) ? request.permission : Permission::kBackup;
}

}  // namespace

// Only who may import gets room on the disk. The others are refused by take(), or for the size of their body.
std::shared_ptr<Upload> FileApi::upload_for(const Request& head, std::uint64_t announced, base::Task on_room) {
  const auto options = sql_options(head, node_.config());
  if (!options || !head.caller->may(permission_for(head, options->database), options->database)) return nullptr;
  if (!uploads_)
    uploads_ = base::ThreadLane::start(
        "hql-upload", [](const std::string& what) { base::log_error("http: an upload has failed: " + what); });
  return std::make_shared<Upload>(uploads_, Upload::Options{node_.config().data_dir, announced, std::move(on_room)});
}

void FileApi::take(void (*work)(FileCall&), Request request, SharedAnswer answer) {
  auto options = sql_options(request, node_.config());
  if (!options) return send_error(*answer, 400, options.error().message);
  const std::string database = options->database;
  if (const auto refusal = admit(request, permission_for(request, database), database, 1))
    return send_refusal(*answer, *refusal);
  answer->note_admitted();
  // An import asks whether its database and its table exist.
  const bool writes = imports(request);
  if (!writes) answer->mark_read_only();
  if (writes || request.has("noleader")) options->level = writes ? vfs::kLinearizable : vfs::ReadLevel();
  const exec::transfer::Place place{database, node_.config().node_id};
  const auto call = std::make_shared<FileCall>(
      FileCall{node_, router_.watch(), answers_, std::move(request), std::move(answer), std::move(*options), place});
  const auto run = [call, work](sql::SqlConnections&) {
    call->place.exists = call->node.database_id(call->place.database).has_value();
    work(*call);
  };
  router_.run_fresh(call->options, run, [call, writes](const base::Error& why) {
    const char* const advice = call->options.level.is_local() ? "" : "; with level=none this node gives what it has";
    call->answer->note_failure(why.code);
    send_error(*call->answer, 503, base::to_string(why) + (writes ? "; nothing was changed" : advice));
  });
}

}  // namespace http
