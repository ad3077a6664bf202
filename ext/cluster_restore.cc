// See cluster_restore.h.
#include "ext/cluster_restore.h"

#include "backup/answer.h"
#include "backup/maker.h"
#include "backup/settings.h"
#include "base/posix_env.h"
#include "exec/copy.h"
#include "node/door.h"

namespace ext {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr char kOurs[] = "hiqlite:restor";  // these counters begin so
constexpr char kAttempts[] = "hiqlite:restoring";
constexpr base::Micros kAnswerMax = 30 * base::kSecond;
constexpr std::size_t kAtOnce = 256;  // commands on their way

std::string done_name(std::int64_t attempt) { return "hiqlite:restored:" + std::to_string(attempt); }

}  // namespace

void ClusterRestore::begin() {
  if (!is_done()) node_.close_door();
}

std::int64_t ClusterRestore::attempts() const { return node_.shared()->counters().get(kAttempts).value_or(0); }

bool ClusterRestore::is_done() const { return node_.shared()->counters().get(done_name(attempts())).value_or(0) > 0; }

Result<bool> ClusterRestore::go_on() {
  if (is_done()) {
    node_.open_door();
    return true;
  }
  const node::NodeStatus status = node_.status();
  if (status.role != "leader" || status.state != "healthy") return false;  // the leader does it
  const node::Door::Key key;
  if (!status.databases.empty() && attempts() == 0) {
    node_.note("backup", "backup_restore is set, but the cluster has databases: nothing was restored; remove the key");
    HQL_TRY(add(done_name(0), 1));
    return false;  // until the counter can be read here
  }
  if (attempt_ == 0 || attempt_ != attempts()) {
    HQL_ASSIGN(attempt, add(kAttempts, 1));
    attempt_ = attempt;
  }
  HQL_ASSIGN(done, was_done());
  if (!done) {
    // What a leader that died has left.
    for (node::NodeStatus left = status; !left.databases.empty(); left = node_.status())
      for (const node::DatabaseStatus& database : left.databases) {
        HQL_TRY(is_newest());
        HQL_TRY(drop(database.name));
      }
    HQL_TRY(write_databases());
  }
  HQL_TRY(add(done_name(attempt_), 1));
  // Without a count of attempts a cluster that has databases is never touched, whoever removes counters.
  HQL_TRY(add(done_name(0), 1));
  HQL_TRY(apply(cache::CounterRemove{kAttempts}));
  return false;
}

// Another leader may have completed its attempt in the moment in which this one began.
Result<bool> ClusterRestore::was_done() {
  for (std::int64_t earlier = attempt_; earlier >= 0; --earlier) {
    HQL_ASSIGN(done, add(done_name(earlier), 0));
    if (done > 0) return true;
  }
  return false;
}

Status ClusterRestore::is_newest() const {
  if (attempts() == attempt_) return {};
  return base::make_error(Code::kLeaseLost, "another node has become the leader, and restores the backup");
}

Status ClusterRestore::drop(const std::string& database) {
  backup::Answer<std::monostate> dropped;
  node_.drop_database(database, node_.now() + kAnswerMax, [slot = dropped.slot()](const Status& done) {
    slot(done ? Result<std::monostate>(std::monostate()) : done.error());
  });
  const auto gone = dropped.wait(stopping_);
  return gone || gone.error().code == Code::kNotFound ? base::ok() : Status(gone.error());
}

Result<cache::Applied> ClusterRestore::apply(cache::Command command) {
  backup::Answer<cache::Applied> answer;
  node_.apply(std::move(command), node_.now() + kAnswerMax, answer.slot());
  return answer.wait(stopping_);
}

Result<std::int64_t> ClusterRestore::add(const std::string& counter, std::int64_t amount) {
  HQL_ASSIGN(applied, apply(cache::CounterAdd{counter, amount}));
  if (!applied.answer) return applied.answer.error();
  const std::int64_t* const value = std::get_if<std::int64_t>(&*applied.answer);
  return value != nullptr ? *value : 0;
}

Status ClusterRestore::write_databases() {
  const node::Config& config = node_.config();
  const backup::WorkFolder work(config.data_dir + "/begin-work");
  HQL_ASSIGN(setting, backup::restore_setting(config));
  if (!setting.file.empty()) {
    hooks_.say("writing " + config.filename_db);
    const auto pages = exec::import_file(setting.file, config.filename_db, config.node_id);
    return pages ? base::ok() : Status(pages.error());
  }
  backup::RestoreWish wish;
  wish.id = setting.id;
  wish.moment = setting.moment;
  wish.progress = hooks_.say;
  HQL_ASSIGN(store, hooks_.store(setting.local));
  HQL_ASSIGN(restored, backup::restore(base::posix_env(), *store, keys_, work.path(), wish));
  for (const auto& [name, path] : restored.files) {
    HQL_TRY(is_newest());
    hooks_.say("writing " + name);
    const auto pages = exec::import_file(path, name, config.node_id);
    if (!pages) return pages.error();
    HQL_TRY(base::posix_env().remove(path));
  }
  HQL_TRY(is_newest());
  HQL_TRY(write_shared(*restored.shared));
  node_.note("backup", "the cluster begins with " + std::to_string(restored.files.size()) +
                           " databases as they were at " + backup::time_text(restored.time));
  return {};
}

// Caches and counters. Locks and listeners belonged to connections that are gone.
Status ClusterRestore::write_shared(const cache::State& shared) {
  hooks_.say("writing caches and counters");
  std::vector<backup::Answer<cache::Applied>> sent;
  const auto settle = [&]() -> Status {
    for (backup::Answer<cache::Applied>& each : sent) {
      const auto applied = each.wait(stopping_);
      if (!applied) return applied.error();
    }
    sent.clear();
    return {};
  };
  for (const auto& shard : shared.table().snapshot()) {
    if (!shard) continue;
    for (const cache::SharedEntry& entry : *shard) {
      const std::int64_t* const number = std::get_if<std::int64_t>(&entry->value);
      const bool is_counter = entry->cache.empty() && number != nullptr;
      if (is_counter && entry->key.starts_with(kOurs)) continue;
      const base::Micros ttl =
          entry->expires == 0 ? 0 : std::max<base::Micros>(1, entry->expires - shared.replicated_time());
      sent.emplace_back();
      node_.apply(is_counter ? cache::Command(cache::CounterSet{entry->key, *number})
                             : cache::Command(cache::Put{entry->cache, entry->key, entry->value, ttl, {}}),
                  node_.now() + kAnswerMax, sent.back().slot());
      if (sent.size() == kAtOnce) HQL_TRY(settle());
    }
  }
  return settle();
}

}  // namespace ext
