// See cluster_restore.h.
#include "server/service/backup/cluster_restore.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/os/mounts.h"
#include "base/os/posix_env.h"
#include "base/text/utc_time.h"
#include "cache/answers.h"
#include "exec/copy.h"
#include "node/apply/door.h"
#include "node/read/lease_counter.h"
#include "server/backup/answer.h"
#include "server/backup/cluster_data.h"

namespace server {
namespace {

using backup::kRestoreAttempts;
using backup::kRestoreTerm;
using base::Code;
using base::Result;
using base::Status;

constexpr char kOurs[] = "hiqlite:restor";  // these counters begin so
constexpr char kSkipped[] =
    "nothing is restored, because this cluster has data or was started with the setting before; to restore, start "
    "nodes with empty data directories";
constexpr base::Micros kLeaderFirst = base::kSecond;  // so long a follower waits for a new leader to begin
constexpr base::Micros kRetry = base::kSecond;
constexpr base::Micros kTransferMax = 5 * base::kSecond;
constexpr int kLookMs = 20;
constexpr base::Micros kAnswerMax = 30 * base::kSecond;
constexpr std::size_t kAtOnce = 256;  // commands on their way

std::string empty_name(base::NodeId node) { return "hiqlite:restore-empty:" + std::to_string(node.value); }

backup::RestoreWish wish_of(const backup::RestoreSetting& setting) {
  backup::RestoreWish wish;
  wish.id = setting.id;
  wish.moment = setting.moment;
  wish.cluster = setting.cluster;
  return wish;
}

}  // namespace

Result<bool> find_restore_source(const backup::RestoreSetting& setting, backup::Store& store,
                                 const backup::Keys& keys) {
  if (!setting.file.empty()) {
    if (::access(setting.file.c_str(), R_OK) == 0) return true;
    return base::make_error(Code::kNotFound,
                            "\"" + setting.file + "\" cannot be read here; one voter at least needs the file");
  }
  backup::Catalog catalog(store, keys);
  bool found = false;
  const Status listed = catalog.with_inventory([&](const backup::Inventory& inventory) -> Status {
    found = !setting.or_empty || inventory.has_backups();
    if (!found) return {};
    HQL_ASSIGN(plan, backup::plan_restore(catalog, inventory, wish_of(setting)));
    if (!plan.backup.manifest->key.empty()) HQL_TRY(keys.find(plan.backup.manifest->key));
    return {};
  });
  if (!listed || !found) HQL_TRY(store.check_mounted());
  if (!listed) return listed.error();
  return found;
}

bool may_restore_later(BackupSite& site, const backup::RestoreSetting& setting) {
  return setting.or_empty && !site.targets.back()->store().is_server() &&
         !backup::began_with_restore(*site.node.shared()) && !backup::is_worth_a_backup(site.node);
}

bool has_late_backups(BackupSite& site, const backup::RestoreSetting& setting) {
  if (!may_restore_later(site, setting)) return false;
  backup::Store& store = site.targets.back()->store();
  const auto inventory = backup::Catalog(store, site.keys).list();
  return inventory && inventory->has_backups() && inventory->of(site.node.status().cluster_id).backups.empty() &&
         find_restore_source(setting, store, site.keys).has_value();
}

Result<std::optional<backup::HiqliteSource>> find_hiqlite_backup(const node::Config& config,
                                                                 const backup::RestoreSetting& setting,
                                                                 const backup::Keys& keys,
                                                                 const std::atomic<bool>& stopping) {
  std::optional<backup::HiqliteSource> source;
  if (!setting.file.empty() && backup::is_encrypted_hiqlite_backup(setting.file)) {
    source = backup::HiqliteSource::file(setting.file, stopping);
  } else if (backup::is_hiqlite_backup_name(setting.id) && setting.local) {
    source = backup::HiqliteSource::file(backup::backup_folder(config) + "/" + setting.id, stopping);
  } else if (backup::is_hiqlite_backup_name(setting.id)) {
    HQL_ASSIGN(object, backup::HiqliteSource::object(config, setting.id, stopping));
    source = std::move(object);
  }
  if (source) HQL_TRY(source->probe(keys));
  return source;
}

void ClusterRestore::begin() {
  began_empty_ = !is_done() && (attempts() > 0 || node_.databases({}, 1).empty());
  if (!is_done() || may_restore_later(site_, setting_)) node_.close_door();
  if (takes_over_hiqlite(site_.config)) takeover_.emplace(node_);
}

std::int64_t ClusterRestore::counter(const std::string& name) const {
  return node_.shared()->counters().get(name).value_or(0);
}

std::int64_t ClusterRestore::attempts() const { return counter(kRestoreAttempts); }

bool ClusterRestore::is_done() const { return counter(node::restored_counter(attempts())) > 0; }

backup::Target& ClusterRestore::target() const {
  return setting_.local ? *site_.targets.front() : *site_.targets.back();
}

void ClusterRestore::tell(const std::string& text) {
  if (std::exchange(told_, true)) return;
  const std::string line = "backup_restore = \"" + site_.config.backup_restore + "\": " + text;
  base::log_warn("backup: " + line);
  node_.note("backup", line);
}

Result<bool> ClusterRestore::go_on() {
  if (is_done()) {
    if (const bool is_healthy = node_.status().state == "healthy"; has_late_backups(site_, setting_)) {
      if (is_healthy) HQL_TRY(revoke_empty_start());
      return false;
    }
    tell(began_empty_ ? "this node gets its data from the cluster; the log of the node that led at the start says what "
                        "was restored"
                      : kSkipped);
    if (const Status noted = note_hiqlite_data(site_.config); !noted)
      base::log_warn("backup: later writes of Hiqlite will not be noticed: " + noted.error().message);
    node_.open_door();
    return true;
  }
  const node::NodeStatus status = node_.status();
  if (status.state != "healthy") return false;
  const base::Micros now = base::posix_env().now();
  if (std::exchange(term_, status.term) != status.term) act_at_ = status.role == "leader" ? now : now + kLeaderFirst;
  if (now < act_at_) return false;
  const node::Door::Key key;
  const Status stepped = step(status);
  if (stepped) return false;  // until the counters can be read here
  found_ = false;
  act_at_ = base::posix_env().now() + kRetry;
  return stepped.error();
}

Status ClusterRestore::revoke_empty_start() {
  const node::Door::Key key;
  HQL_ASSIGN(has_data, has_client_data());
  if (has_data || !may_restore_later(site_, setting_)) return {};
  told_ = false;
  began_empty_ = true;
  HQL_TRY(apply(cache::CounterRemove{node::restored_counter(0)}));
  return {};
}

Status ClusterRestore::step(const node::NodeStatus& status) {
  if (attempts() == 0 && backup::has_tables(status)) {
    tell(kSkipped);
    return finish();
  }
  const bool leads = status.role == "leader";
  const auto leader_works = [&] { return counter(kRestoreTerm) == static_cast<std::int64_t>(status.term.value); };
  if (!leads && leader_works()) {
    site_.alarms.clear(backup::Cause::kRestore);
    site_.restoring.say("node " + std::to_string(status.leader_id.value) + " restores the cluster");
    return {};
  }
  if (takeover_) {
    HQL_ASSIGN(complete, has_complete_directory(status));
    if (!complete) return {};
  } else if (!found_) {
    HQL_ASSIGN(found, probe());
    if (!found) return start_empty(status);
    found_ = true;
  }
  if (leads) return attempt(status);
  return leader_works() || is_done() || node_.status().term != status.term ? base::ok() : take_lead(status);
}

Result<bool> ClusterRestore::probe() {
  HQL_ASSIGN(source, find_hiqlite_backup(site_.config, setting_, site_.keys, site_.stopping));
  source_ = std::move(source);
  if (source_) return true;
  backup::RestoreSetting setting = setting_;
  setting.or_empty = setting.or_empty && attempts() == 0;
  HQL_ASSIGN(found, find_restore_source(setting, target().store(), site_.keys));
  if (setting.id.empty() && setting.file.empty()) HQL_TRY(await_volume());  // an id means the same backup on any volume
  return found;
}

// The backups beneath a mount point are the right ones if its line is a leftover. Otherwise the volume may have newer ones.
Status ClusterRestore::await_volume() {
  Status mounted = target().store().check_mounted();
  if (mounted) return {};
  const auto wait = base::mount_time_max(backup::backup_folder(site_.config));
  if (!wait) return mounted;
  if (unmounted_since_ == 0) unmounted_since_ = base::now();
  if (base::now() >= unmounted_since_ + *wait) return {};
  return base::make_error(Code::kIo, mounted.error().message +
                                         "; otherwise the backups beneath it are restored after " +
                                         std::to_string(*wait / base::kSecond) + " s");
}

Result<bool> ClusterRestore::has_complete_directory(const node::NodeStatus& status) {
  site_.restoring.say("comparing the data directories of Hiqlite");
  HQL_ASSIGN(turn, takeover_->turn(status, [this](const std::string& name, std::int64_t value) -> Status {
    HQL_TRY(apply(cache::CounterSet{name, value}));
    return {};
  }));
  if (turn != HiqliteTakeover::Turn::kStartEmpty) return turn == HiqliteTakeover::Turn::kRestore;
  tell("Hiqlite had only caches, which do not move, so the cluster starts empty");
  HQL_TRY(finish());
  return false;
}

Status ClusterRestore::take_lead(const node::NodeStatus& status) {
  site_.restoring.say("this node has the backup, and restores it when it is a voter and leads");
  act_at_ = base::posix_env().now() + kRetry;
  if (status.role == "learner") return {};
  backup::Answer<base::NodeId> leader;
  node_.transfer_leader(status.node_id, node_.now() + kTransferMax, leader.slot());
  const auto led = leader.wait(site_.stopping);
  if (!led)
    base::log_info("backup: the leader does not restore, and has not transferred leadership yet: " +
                   led.error().message);
  return {};
}

// A server is the same for all nodes. A folder may not be, so every member says that its own is empty.
Status ClusterRestore::start_empty(const node::NodeStatus& status) {
  site_.alarms.clear(backup::Cause::kRestore);
  const bool each_looks = !target().store().is_server() && status.members.size() > 1;
  if (each_looks && counter(empty_name(status.node_id)) == 0) HQL_TRY(add(empty_name(status.node_id), 1));
  const auto has_looked = [&](const node::MemberStatus& member) { return counter(empty_name(member.id)) > 0; };
  const auto late = std::find_if_not(status.members.begin(), status.members.end(), has_looked);
  if (each_looks && late != status.members.end()) {
    site_.restoring.say("no backup here; waiting until node " + std::to_string(late->id.value) +
                        ", which needs the same backup_restore, has looked into its folder");
    return {};
  }
  tell(target().store().name() + " has no backup, so the cluster starts empty" +
       backup::hint_at_hiqlite_backups(target().store()));
  return finish();
}

Status ClusterRestore::attempt(const node::NodeStatus& status) {
  HQL_TRY(apply(cache::CounterSet{kRestoreTerm, static_cast<std::int64_t>(status.term.value)}));
  if (attempt_ == 0 || attempt_ != attempts()) {
    HQL_ASSIGN(attempt, add(kRestoreAttempts, 1));
    attempt_ = attempt;
    may_drop_ = attempt_ > 1;
  }
  HQL_ASSIGN(done, was_done());
  if (done) return finish();
  if (!may_drop_) {
    HQL_ASSIGN(has_data, has_client_data());
    if (has_data) {
      tell(kSkipped);
      return finish();
    }
    may_drop_ = true;
  }
  // What an earlier attempt has left, and databases that were never written.
  for (node::NodeStatus left = node_.status(); !left.databases.empty(); left = node_.status())
    for (const node::DatabaseStatus& database : left.databases) {
      HQL_TRY(is_newest());
      HQL_TRY(drop(database.name));
    }
  audit::Operation restore(audit::sink_of(site_.audit), {"restore", audit::this_process()});
  restore.entry().with("backup_restore", site_.config.backup_restore);
  restore.start();
  Status written = write_databases();
  restore.end_with(written);
  if (!written) return written;
  return finish();
}

// A node of an earlier release without the setting lets clients in until it sees the first attempt. What they have written stays.
Result<bool> ClusterRestore::has_client_data() {
  if (node_.status().members.size() > 1) ::poll(nullptr, 0, static_cast<int>(2 * kDoorLook / base::kMillisecond));
  backup::Answer<base::Index> barrier;
  node_.barrier(node_.now() + kAnswerMax, barrier.slot());
  HQL_ASSIGN(index, barrier.wait(site_.stopping));
  for (const base::Micros until = node_.now() + kAnswerMax; !site_.stopping && node_.now() < until;
       ::poll(nullptr, 0, kLookMs))
    if (const node::NodeStatus status = node_.status(); status.applied_index >= index)
      return backup::has_tables(status);
  if (site_.stopping) return backup::interrupted_by_stop();
  return base::make_error(Code::kTimeout,
                          "this node has not applied entry " + std::to_string(index.value) + " in time");
}

Status ClusterRestore::finish() {
  if (attempt_ != 0) HQL_TRY(add(node::restored_counter(attempt_), 1));
  // Without a count of attempts a cluster that has databases is never touched, whoever removes counters.
  HQL_TRY(add(node::restored_counter(0), 1));
  if (attempt_ != 0) HQL_TRY(apply(cache::CounterRemove{kRestoreAttempts}));
  std::vector<std::string> spent = {kRestoreTerm};
  for (const node::MemberStatus& member : node_.status().members) {
    spent.push_back(empty_name(member.id));
    for (const std::string& name : HiqliteTakeover::counters_of(member.id)) spent.push_back(name);
  }
  for (const std::string& name : spent)
    if (counter(name) != 0) HQL_TRY(apply(cache::CounterRemove{name}));
  return {};
}

// Another leader may have completed its attempt in the moment in which this one began.
Result<bool> ClusterRestore::was_done() {
  for (std::int64_t earlier = attempt_; earlier >= 0; --earlier) {
    HQL_ASSIGN(done, add(node::restored_counter(earlier), 0));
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
  const auto gone = dropped.wait(site_.stopping);
  return gone || gone.error().code == Code::kNotFound ? base::ok() : Status(gone.error());
}

Result<cache::Applied> ClusterRestore::apply(cache::Command command) {
  backup::Answer<cache::Applied> answer;
  node_.apply(std::move(command), node_.now() + kAnswerMax, answer.slot());
  return answer.wait(site_.stopping);
}

Result<std::int64_t> ClusterRestore::add(const std::string& counter, std::int64_t amount) {
  HQL_ASSIGN(applied, apply(cache::CounterAdd{counter, amount}));
  if (!applied.answer) return applied.answer.error();
  const std::int64_t* const value = std::get_if<std::int64_t>(&*applied.answer);
  return value != nullptr ? *value : 0;
}

Status ClusterRestore::write_databases() {
  const node::Config& config = site_.config;
  const backup::WorkFolder work(config.data_dir + "/begin-work");
  if (takeover_) return write_file(takeover_->file(), takeover_->file() + ", without the caches and locks of Hiqlite,");
  if (source_) {
    site_.restoring.say("reading the backup of Hiqlite");
    HQL_ASSIGN(path, source_->fetch(base::posix_env(), site_.keys, work.path()));
    HQL_TRY(is_newest());
    return write_file(path, "this backup of Hiqlite");
  }
  if (!setting_.file.empty()) return write_file(setting_.file, "this file");
  const bool is_unmounted = setting_.id.empty() && !target().store().check_mounted();
  HQL_ASSIGN(restored, site_.restore(base::posix_env(), target(), work.path(), wish_of(setting_)));
  for (const auto& [name, path] : restored.files) {
    HQL_TRY(is_newest());
    site_.restoring.say("writing " + name);
    HQL_TRY(exec::import_file(path, name, config.node_id));
    HQL_TRY(base::posix_env().remove(path));
  }
  HQL_TRY(is_newest());
  HQL_TRY(write_shared(*restored.shared));
  if (is_unmounted) HQL_TRY(add(backup::kRestoredUnmounted, 1));
  tell("the cluster begins with " + std::to_string(restored.files.size()) + " databases of cluster " +
       base::hex16(restored.cluster) + ", as they were at " + base::time_text(restored.time));
  for (const std::string& note : restored.notes) node_.note("backup", note);
  if (config.kv_file && std::count(restored.notes.begin(), restored.notes.end(), backup::kKeyValuesLeftOut) == 0)
    base::log_warn(std::string("backup: ") + backup::kKeyValuesLeftOut);
  return {};
}

Status ClusterRestore::write_file(const std::string& path, const std::string& origin) {
  const node::Config& config = site_.config;
  site_.restoring.say("writing " + config.filename_db);
  HQL_TRY(exec::import_file(path, config.filename_db, config.node_id));
  tell("the cluster begins with " + origin + " as " + config.filename_db);
  return {};
}

// Caches and counters. Locks and listeners belonged to connections that are gone.
Status ClusterRestore::write_shared(const cache::State& shared) {
  site_.restoring.say("writing caches and counters");
  std::vector<backup::Answer<cache::Applied>> sent;
  const auto settle = [&]() -> Status {
    for (backup::Answer<cache::Applied>& each : sent) {
      HQL_TRY(each.wait(site_.stopping));
    }
    sent.clear();
    return {};
  };
  for (const auto& shard : shared.table().snapshot()) {
    if (!shard) continue;
    for (const cache::SharedEntry& entry : *shard) {
      const std::int64_t* const number = std::get_if<std::int64_t>(&entry->value);
      const bool is_counter = entry->cache.empty() && number != nullptr;
      if (is_counter && (entry->key.starts_with(kOurs) || entry->key == node::kLeaseTimeCounter)) continue;
      if (cache::is_answers(entry->cache) && entry->key.starts_with(cache::kOfCluster)) continue;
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

}  // namespace server
