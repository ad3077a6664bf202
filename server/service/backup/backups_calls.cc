// The calls about backups that a node answers (server/service/backup/backups.h).
#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "raft/status.h"
#include "server/backup/answer.h"
#include "server/backup/store/listing.h"
#include "server/backup/store/retention.h"
#include "server/service/backup/backup_restores.h"
#include "server/service/backup/backup_verify.h"
#include "server/service/backup/backups.h"

namespace server {

using backup::Cause;
using base::Bytes;
using base::Code;
using base::Json;
using base::Result;
using base::Status;

void Backups::serve(rpc::Call call, const Answered& done) {
  const auto answer = [this, done](const Text& text) {
    loop_.post([done, text] { done(text ? Result<Bytes>(base::copy_of(base::view_of(*text))) : text.error()); });
  };
  if (call.op == rpc::Op::kBackup) {
    const auto targets = site_.targets_named(call.text);
    return targets ? make_backup(*targets, Occasion::kOrdered, answer) : done(targets.error());
  }
  if (!usable_) return done(usable_.error());
  backup::LazyLane& lane =
      call.op == rpc::Op::kRestore || call.op == rpc::Op::kVerifyBackup ? restore_lane_ : list_lane_;
  if (!lane.post([this, call = std::move(call), answer] { answer(run(call)); })) done(backup::interrupted_by_stop());
}

Backups::Text Backups::run(const rpc::Call& call) {
  if (site_.stopping) return backup::interrupted_by_stop();
  switch (call.op) {
    case rpc::Op::kRestore:
      return restore_as_database(site_, call.text);
    case rpc::Op::kVerifyBackup:
      return verify(call.text);
    case rpc::Op::kDeleteBackup:
      HQL_TRY(remove(call.text));
      return std::string();
    default:
      return list(call);
  }
}

Backups::Text Backups::past(const std::string& name, const std::string& at) { return restore_past(site_, name, at); }

Backups::Text Backups::list(const rpc::Call& call) {
  HQL_ASSIGN(targets, site_.targets_named(call.text));
  Json rows = Json::array();
  for (backup::Target* const target : targets) {
    backup::Catalog catalog(target->store(), site_.keys, backup::Marks::kBelieved);
    HQL_TRY((call.op == rpc::Op::kBackups ? backup::list_backups : backup::list_ranges)(catalog, target->name(), rows));
  }
  return base::dump_json(rows);
}

Backups::Text Backups::verify(const std::string& what) {
  if (what != "latest" && !what.ends_with(":latest")) return verify_backup(site_, what);
  HQL_ASSIGN(target, site_.target_named(what == "latest" ? "" : what.substr(0, what.rfind(':'))));
  Text verified = verify_latest(site_, *target);
  if (!verified || target != site_.targets.back().get()) return verified;
  site_.alarms.clear(Cause::kVerify);
  const base::MutexLock lock(mutex_);
  verified_at_ = base::posix_env().wall_clock();
  return verified;
}

Status Backups::remove(const std::string& what) {
  const std::string prefix = "cluster:";
  const auto cluster = backup::parse_cluster(what.starts_with(prefix) ? what.substr(prefix.size()) : "");
  bool found = false;
  for (const auto& target : site_.targets) {
    if (cluster) {
      backup::Catalog catalog(target->store(), site_.keys, backup::Marks::kBelieved);
      HQL_ASSIGN(had, backup::remove_cluster(catalog, *cluster));
      if (!had) continue;
    } else {
      HQL_ASSIGN(objects, target->store().list(backup::manifest_key(what)));
      if (objects.empty()) continue;
      HQL_TRY(backup::remove_backup(target->store(), what));
    }
    found = true;
    target->refresh();
  }
  if (found) return {};
  return base::make_error(Code::kNotFound, "there is no backup \"" + what + "\"; hql_backups lists them");
}

void Backups::log_read(const std::function<void(Result<base::Index>)>& done) {
  if (!site_.config.backup_continuous) return done(base::Index(UINT64_MAX));
  if (!list_lane_.post([this, done] { loop_.post([done, last = last_stored()] { done(last); }); }))
    done(backup::interrupted_by_stop());
}

// Any member may lead next, and goes on where each store ends. A store that the log no longer continues needs a new backup anyway.
Result<base::Index> Backups::last_stored() {
  const base::Index floor = site_.node.raft_status().floor.index;
  base::Index least(UINT64_MAX);
  for (const auto& target : site_.targets) {
    HQL_ASSIGN(inventory, backup::Catalog(target->store(), site_.keys).list());
    least = std::min(least, resume_after(inventory.of(site_.node.status().cluster_id), floor).value_or(least));
    if (const base::Index shipped = target->report().shipped)
      least = std::min(least, shipped);  // it may have begun with an empty store
  }
  return least;
}

}  // namespace server
