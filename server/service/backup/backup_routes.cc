// Starts backups for HTTP clients; see backup_routes.h.
#include "server/service/backup/backup_routes.h"

#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "base/text/utc_time.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"
#include "server/service/backup/live_backups.h"

namespace server {
namespace {

// The last backup that POST /backup has started. Any thread.
class RequestedBackup {
 public:
  // False: the last one still runs.
  bool begin() {
    const base::MutexLock lock(mutex_);
    if (started_at_ != 0 && !outcome_) return false;
    started_at_ = base::posix_env().wall_clock();
    outcome_.reset();
    return true;
  }

  void end(const base::Result<base::Bytes>& id) {
    const base::MutexLock lock(mutex_);
    outcome_.emplace(id);
  }

  [[nodiscard]] std::string json(const std::string& warning) const {
    const base::MutexLock lock(mutex_);
    base::Json json = base::Json::object();
    json["state"] = started_at_ == 0 ? "none" : !outcome_ ? "running" : *outcome_ ? "done" : "failed";
    if (started_at_ != 0) json["started"] = base::time_text(started_at_);
    if (outcome_ && *outcome_) json["id"] = std::string(base::text_of(**outcome_));
    if (outcome_ && !*outcome_) json["error"] = base::to_string(outcome_->error());
    if (!warning.empty()) json["warning"] = warning;
    return base::dump_json(json) + "\n";
  }

 private:
  mutable base::Mutex mutex_;
  base::Micros started_at_ GUARDED_BY(mutex_) = 0;  // wall clock; 0: none was started
  std::optional<base::Result<base::Bytes>> outcome_ GUARDED_BY(mutex_);
};

}  // namespace

http::Handler backup_handler(LiveBackups& backups) {
  const auto last = std::make_shared<RequestedBackup>();  // shared by both routes and the running backup
  return [last, &backups](const http::Request& request, const std::shared_ptr<http::Answer>& answer) {
    // `backup` alone only downloads, so read-only users have it. A stored backup takes room on the node's disk.
    if (const auto refusal = admit(request, http::Permission::kSnapshot)) return http::send_refusal(*answer, *refusal);
    if (request.method != "POST") return answer->send(200, http::kJson, last->json(backups.current()->warning()));
    if (!request.body.empty()) return http::send_error(*answer, 400, "POST /backup takes no body; nothing was started");
    if (!last->begin())
      return http::send_error(*answer, 409, "a backup is running, so no other was started; GET /backup tells its end");
    rpc::Call call;
    call.op = rpc::Op::kBackup;
    backups.serve(call, [last](const base::Result<base::Bytes>& id) { last->end(id); });
    answer->send(202, http::kJson, last->json(backups.current()->warning()));
  };
}

}  // namespace server
