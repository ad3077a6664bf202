// See backups.h.
#include "ext/backups.h"

#include <poll.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>

#include "backup/maker.h"
#include "backup/packed_check.h"
#include "backup/restorer.h"
#include "backup/settings.h"
#include "base/checksum.h"
#include "base/file_names.h"
#include "base/json.h"
#include "base/log.h"
#include "base/posix_env.h"
#include "cache/answers.h"
#include "cache/state.h"
#include "exec/copy.h"
#include "vfs/names.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Json;
using base::Result;
using base::Status;

constexpr base::Micros kTick = base::kSecond;
constexpr base::Micros kTurn = 600 * base::kSecond;  // so long the next node waits for a backup of the one before it
constexpr char kStoring[] = "storing the log";
constexpr char kRestoring[] = "backup_restore";
constexpr std::size_t kPastMax = 16;
constexpr base::Micros kStoredMax = 10 * base::kSecond;
constexpr int kLookMs = 200;
constexpr base::Micros kDay = base::Micros{24} * 3600 * base::kSecond;

Bytes text_bytes(const std::string& text) { return base::copy_of(base::view_of(text)); }

backup::S3Place place_of(const node::Config& config, const std::atomic<bool>& stopping) {
  return {config.s3_url, config.s3_bucket, config.s3_region, config.s3_path_style,
          config.s3_key, config.s3_secret, &stopping};
}

// A file of Backups::past(), "<database>-<hash of the time>.past".
bool is_past_file(std::string_view name) {
  const std::string_view stem = base::without_suffix(name, {vfs::kPastSuffix});
  const std::size_t dash = stem.rfind('-');
  return stem.size() < name.size() && dash != std::string_view::npos && base::is_hex16(stem.substr(dash + 1));
}

// Removes what Backups::past() has left in an earlier process: its files, and its work folders.
void clear_past(const std::string& folder) {
  base::Env& env = base::posix_env();
  const auto names = env.list(folder);
  if (!names) return;
  const std::string inside = folder + "/";
  for (const std::string& name : *names) {
    if (base::is_hex16(name)) backup::remove_work_folder(env, inside + name);
    if (is_past_file(base::without_journal_suffix(name))) static_cast<void>(env.remove(inside + name));
  }
}

// Such a cluster may have lost its disks. A backup of it would be the latest one, and hide those that have the data.
bool has_no_data(node::Node& node) {
  if (!node.status().databases.empty()) return false;
  const auto is_ours = [](const cache::SharedEntry& entry) {
    return entry->cache == cache::kAnswers || (entry->cache.empty() && entry->key.starts_with("hiqlite:"));
  };
  const auto shared = node.shared();
  for (std::size_t number = 0; number < cache::Table::kShardCount; ++number) {
    const auto shard = shared->table().shard(number);
    if (shard && !std::all_of(shard->begin(), shard->end(), is_ours)) return false;
  }
  return true;
}

// Of a position in Backups::stores().
const char* target_name(std::size_t position) { return position == 0 ? "local" : "s3"; }

Status check_target(const node::Config& config, const std::string& target) {
  if (target.empty() || target == "local" || (target == "s3" && !config.s3_url.empty())) return {};
  return base::make_error(Code::kArgument,
                          "target \"" + target + "\": expected local, or s3 when the configuration has s3_url");
}

// What hql_restore(id, options) wants.
struct Wish {
  backup::RestoreWish restore;
  std::string from;  // "local" or "s3"; "": the server when there is one
  std::string as;    // name of the new database
};

base::Error unknown_option(const std::string& key, const std::string& given) {
  return base::make_error(Code::kArgument,
                          "hql_restore(): option \"" + key + "\": " + given +
                              "; known are db, as, from (local or s3), time (2026-12-01T10:00:00Z) and index");
}

Result<Wish> parse_wish(const std::string& text, const std::string& filename_db) {
  HQL_ASSIGN(json, base::read_json(text, "hql_restore(): the options"));
  if (!json.is_object())
    return base::make_error(Code::kArgument, "hql_restore(): the options are no JSON object: " + text);
  Wish wish;
  wish.restore.database = filename_db;
  for (const auto& [key, value] : json.items()) {
    const std::string given = value.is_string() ? value.get<std::string>() : base::dump_json(value);
    if (key == "id") {
      wish.restore.id = given;
    } else if (key == "db") {
      wish.restore.database = given;
    } else if (key == "as") {
      wish.as = given;
    } else if (key == "from" && (given == "local" || given == "s3")) {
      wish.from = given;
    } else if (key == "time") {
      HQL_ASSIGN(time, backup::parse_time(given));
      wish.restore.moment.time = time;
    } else if (key == "index" && value.is_number_unsigned()) {
      wish.restore.moment.index = base::Index(value.get<std::uint64_t>());
    } else {
      return unknown_option(key, given);
    }
  }
  HQL_TRY(pages::valid_database_name(wish.restore.database));
  if (wish.as.empty()) wish.as = wish.restore.database;
  HQL_TRY(pages::valid_database_name(wish.as));
  return wish;
}

}  // namespace

Backups::Backups(node::Node& node, base::Lane& loop, base::ThreadLane::FailureHandler on_failure)
    : node_(node), loop_(loop), on_failure_(std::move(on_failure)), env_(base::posix_env(), node.config().data_dir) {}

Result<std::unique_ptr<Backups>> Backups::make(node::Node& node, base::Lane& loop,
                                               base::ThreadLane::FailureHandler on_failure) {
  std::unique_ptr<Backups> made(new Backups(node, loop, std::move(on_failure)));
  const node::Config& config = node.config();
  HQL_TRY(backup::check_settings(config));
  HQL_ASSIGN(keys, backup::Keys::parse(config.enc_keys, config.enc_key_active));
  made->keys_ = keys;
  clear_past(made->room("past"));
  for (const char* const left : {"backup-work", "restore-work", "begin-work"})
    backup::remove_work_folder(base::posix_env(), made->room(left));
  if (!config.s3_url.empty()) {
    const auto server = backup::open_s3(made->env_, place_of(config, made->stopping_));
    if (!server) return server.error();
  }
  if (!config.backup_restore.empty()) {
    const auto store = [all = made.get()](bool local) -> Result<std::unique_ptr<backup::Store>> {
      HQL_ASSIGN(found, all->stores());
      return std::move(local ? found.front() : found.back());
    };
    made->first_.emplace(node, made->keys_, made->stopping_,
                         ClusterRestore::Hooks{store, [all = made.get()](const std::string& what) { all->say(what); }});
    made->first_->begin();
    made->restoring_ = true;
  }
  if (config.backup_cron.empty()) return made;
  HQL_ASSIGN(cron, backup::Cron::parse(config.backup_cron));
  made->cron_ = cron;
  return made;
}

Result<Backups::Stores> Backups::stores(base::Env& env) const {
  const node::Config& config = node_.config();
  Stores out;
  HQL_ASSIGN(folder, backup::open_folder(env, config.backup_dir.empty() ? room("backup") : config.backup_dir));
  out.push_back(std::move(folder));
  if (config.s3_url.empty()) return out;
  HQL_ASSIGN(server, backup::open_s3(env, place_of(config, stopping_)));
  out.push_back(std::move(server));
  return out;
}

void Backups::start() {
  if (!cron_ && !first_ && !node_.config().backup_continuous) return;
  const base::MutexLock lock(mutex_);
  log_lane_ = base::ThreadLane::start("hql-ship", on_failure_, base::ThreadLane::Urgency::kPatient);
  log_lane_->post([this] { tick(); });
}

void Backups::stop() {
  stopping_ = true;
  std::unique_ptr<base::ThreadLane> work;
  std::unique_ptr<base::ThreadLane> log;
  {
    const base::MutexLock lock(mutex_);
    work.swap(work_lane_);
    log.swap(log_lane_);
  }
  if (log) log->stop();
  if (work) work->stop();
}

bool Backups::post(base::Task task) {
  const base::MutexLock lock(mutex_);
  if (stopping_) return false;
  if (!work_lane_) work_lane_ = base::ThreadLane::start("hql-backup", on_failure_, base::ThreadLane::Urgency::kPatient);
  work_lane_->post(std::move(task));
  return true;
}

void Backups::serve(Call call, const Answered& done) {
  const bool posted = post([this, call = std::move(call), done] {
    const auto answer = run(call);
    say("");
    loop_.post([done, answer] { done(answer); });
  });
  if (!posted) done(base::make_error(Code::kStopped, "the node is stopping"));
}

void Backups::log_read(const std::function<void(Result<base::Index>)>& done) {
  if (!node_.config().backup_continuous) return done(base::Index(UINT64_MAX));
  const bool posted = post([this, done] { loop_.post([done, last = last_stored()] { done(last); }); });
  if (!posted) done(base::make_error(Code::kStopped, "the node is stopping"));
}

// Any member may lead next, and goes on where each store ends. A store that the log no longer continues needs a new backup anyway.
Result<base::Index> Backups::last_stored() {
  HQL_ASSIGN(all, stores());
  const base::Index floor = node_.raft_status().floor.index;
  base::Index least(UINT64_MAX);
  for (const auto& store : all) {
    HQL_ASSIGN(last, backup::last_stored(env_, *store, room("backup-work"), node_.status().cluster_id));
    if (last && last >= floor) least = std::min(least, last);
  }
  const base::MutexLock lock(mutex_);
  return stored_ ? std::min(least, stored_) : least;  // the leader may have begun with an empty store
}

Result<Bytes> Backups::run(const Call& call) {
  const auto text = [](const Result<std::string>& result) -> Result<Bytes> {
    if (!result) return result.error();
    return text_bytes(*result);
  };
  switch (call.op) {
    case Op::kBackup:
      return text(make_one(call.text));
    case Op::kBackups:
      return text(list(call.text));
    case Op::kRestore:
      return text(restore(call.text));
    case Op::kVerifyBackup:
      return text(verify(call.text));
    default:
      HQL_TRY(remove(call.text));
      return Bytes();
  }
}

Result<std::string> Backups::make_one(const std::string& target) {
  HQL_TRY(check_target(node_.config(), target));
  const auto opened = stores();
  if (!opened) {
    failed("backup", opened.error());
    return opened.error();
  }
  const Stores& all = *opened;
  backup::MakerParams params{
      room("backup-work"), keys_, {}, exec::check_file, [this](const std::string& what) { say(what); }};
  for (std::size_t i = 0; i < all.size(); ++i)
    if (target.empty() || target == target_name(i)) params.stores.push_back(all[i].get());
  backup::Source source(node_, stopping_);
  const auto made = backup::make_backup(env_, source, params);
  if (!made) {
    static_cast<void>(backup::empty_folder(env_, params.folder));
    failed("backup", made.error());
    return made.error();
  }
  const std::string& id = made->manifest.id;
  node_.note("backup", "made " + id + ", " + std::to_string(made->manifest.bytes) + " bytes");
  {
    const base::MutexLock lock(mutex_);
    last_ = id;
    if (made->stores.size() == all.size()) {
      last_at_ = env_.wall_clock();
      error_.clear();
    }
  }
  for (const auto& store : all)
    if (std::count(made->stores.begin(), made->stores.end(), store.get()) != 0)
      remove_old(*store, store == all.front());
  if (made->everywhere) return id;
  base::Error missing = made->everywhere.error();
  missing.message += "; backup " + id + " is complete, but only in " + made->stores.front()->name();
  failed("backup", missing);
  return missing;
}

void Backups::remove_old(backup::Store& store, bool is_local) {
  const int days = is_local ? node_.config().backup_keep_days_local : node_.config().backup_keep_days;
  const auto removed = backup::remove_old(env_, store, room("backup-work"), env_.wall_clock() - days * kDay);
  if (!removed) failed("removing old backups", removed.error());
}

Result<std::string> Backups::list(const std::string& target) {
  HQL_TRY(check_target(node_.config(), target));
  HQL_ASSIGN(all, stores());
  Json rows = Json::array();
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (!target.empty() && target != target_name(i)) continue;
    backup::Unreadable unreadable;
    HQL_ASSIGN(found, backup::list_backups(env_, *all[i], room("backup-work"), &unreadable));
    for (const backup::Manifest& each : found)
      rows.push_back({{"id", each.id},
                      {"target", target_name(i)},
                      {"time", backup::time_text(each.made)},
                      {"index", each.catalogue.at.index.value},
                      {"node", each.node.value},
                      {"databases", each.catalogue.rows.size()},
                      {"bytes", each.bytes},
                      {"key", each.key}});
    if (!unreadable.id.empty()) base::log_warn("backup: " + unreadable.why);
  }
  return base::dump_json(rows);
}

Result<std::string> Backups::restore(const std::string& text) {
  HQL_ASSIGN(wish, parse_wish(text, node_.config().filename_db));
  HQL_ASSIGN(all, stores());
  if (wish.from == "s3" && all.size() == 1)
    return base::make_error(Code::kArgument, "hql_restore(): from \"s3\": the configuration has no s3_url");
  backup::Store& store = wish.from == "local" ? *all.front() : *all.back();
  wish.restore.progress = [this](const std::string& what) { say(what); };
  const backup::WorkFolder work(room("restore-work"));
  HQL_TRY(wait_until_stored(store, work.path(), wish.restore));
  HQL_ASSIGN(restored, backup::restore(env_, store, keys_, work.path(), wish.restore));
  HQL_ASSIGN(file, env_.open(restored.files.front().second, base::OpenMode::kReadOnly));
  HQL_ASSIGN(bytes, file->size());
  HQL_TRY(env_.want(3 * bytes));  // in the log, in the -wal and in the database
  say("writing " + wish.as);
  HQL_ASSIGN(pages, exec::import_file(restored.files.front().second, wish.as, node_.config().node_id));
  node_.note("backup",
             "restored " + wish.restore.database + " of " + backup::time_text(restored.time) + " as " + wish.as);
  return base::dump_json({{"db", wish.as},
                          {"time", backup::time_text(restored.time)},
                          {"index", restored.catalogue.at.index.value},
                          {"pages", pages}});
}

// The log of the last second may be on its way to the store. What is wanted must not lack it silently.
Status Backups::wait_until_stored(backup::Store& store, const std::string& folder, backup::RestoreWish& wish) {
  base::Env& env = base::posix_env();
  if (wish.moment.time && *wish.moment.time > env.wall_clock())
    return base::make_error(Code::kArgument, backup::time_text(*wish.moment.time) + " is still to come (UTC)");
  if (!node_.config().backup_continuous || !wish.id.empty() || wish.moment.index) return {};
  backup::Source source(node_, stopping_);
  const node::NodeStatus status = node_.status();
  wish.cluster = status.cluster_id;
  wish.committed = status.commit_index;
  HQL_ASSIGN(newer, source.entries(wish.committed.next()));  // than the status
  if (!newer.empty()) wish.committed = newer.back().id.index;
  HQL_ASSIGN(backups, backup::list_backups(env, store, folder));
  const auto has_all = [&](const backup::Manifest& each) {
    return each.cluster == wish.cluster && each.catalogue.at.index >= wish.committed;
  };
  if (std::any_of(backups.begin(), backups.end(), has_all)) return {};
  for (const base::Micros until = env.now() + kStoredMax; env.now() < until;) {
    HQL_TRY(source.may_go_on());
    HQL_ASSIGN(log, backup::list_log(store, wish.cluster));
    const auto reaches = [&](const backup::LogObject& piece) { return piece.last >= wish.committed; };
    if (std::any_of(log.begin(), log.end(), reaches)) break;
    ::poll(nullptr, 0, kLookMs);
  }
  return {};  // else the restore says what is missing
}

Result<std::string> Backups::past(const std::string& name, const std::string& at) {
  base::Env& env = env_;
  const std::string folder = room("past");
  const std::string path =
      folder + "/" + name + "-" + base::hex16(base::xxh3(base::view_of(at))) + std::string(vfs::kPastSuffix);
  HQL_ASSIGN(there, env.exists(path));
  if (there) return path;
  backup::RestoreWish wish;
  wish.database = name;
  wish.progress = [](const std::string&) {};
  HQL_ASSIGN(time, backup::parse_time(at));
  wish.moment.time = time;
  HQL_ASSIGN(all, stores());
  HQL_TRY(env.make_dir(folder));
  HQL_ASSIGN(known, env.list(folder));
  std::erase_if(known, [](const std::string& each) { return !is_past_file(each); });
  if (known.size() >= kPastMax) static_cast<void>(env.remove(folder + "/" + known.front()));  // who reads it goes on
  const std::string work = folder + "/" + base::hex16(env.random());
  const Status stored = wait_until_stored(*all.back(), work, wish);
  const auto restored =
      stored ? backup::restore(env, *all.back(), keys_, work, wish) : Result<backup::Restored>(stored.error());
  const Status done = restored ? env.rename(restored->files.front().second, path) : Status(restored.error());
  backup::remove_work_folder(env, work);
  if (!done) return done.error();
  return path;
}

Result<std::string> Backups::verify(const std::string& id) {
  HQL_ASSIGN(all, stores());
  const backup::WorkFolder work(room("restore-work"));
  const std::string& folder = work.path();
  Json checked = Json::array();
  base::Error missing;
  for (const auto& store : all) {
    const auto found = backup::find_backup(env_, *store, folder, id);
    if (!found && found.error().code == Code::kNotFound) {
      missing = found.error();
      continue;
    }
    if (!found) return found.error();
    backup::RestoreWish wish;
    wish.id = id;
    wish.progress = [this](const std::string& what) { say(what); };
    HQL_ASSIGN(restored, backup::restore(env_, *store, keys_, folder, wish));
    for (const auto& [name, path] : restored.files) HQL_TRY(exec::check_file(path, name));
    checked.push_back({{"target", store->name()}, {"databases", restored.files.size()}});
  }
  if (checked.empty()) return missing;
  return base::dump_json(checked);
}

Status Backups::remove(const std::string& id) {
  HQL_ASSIGN(all, stores());
  bool found = false;
  for (const auto& store : all) {
    HQL_ASSIGN(objects, store->list(backup::manifest_key(id)));
    found = found || !objects.empty();
    if (!objects.empty()) HQL_TRY(backup::remove_backup(*store, id));
  }
  return found ? base::ok()
               : Status(base::make_error(Code::kNotFound, "there is no backup \"" + id + "\"; hql_backups lists them"));
}

// --- every second --------------------------------------------------------------------------------------------------------------

void Backups::tick() {
  if (stopping_) return;
  if (first_) begin_cluster();
  if (!first_ && cron_) look_at_clock();
  if (!first_ && node_.config().backup_continuous) ship();
  const base::MutexLock lock(mutex_);
  if (log_lane_) log_lane_->post_at(base::posix_env().now() + kTick, [this] { tick(); });
}

// The node whose work matters least to others makes the backup: a learner, for which no commit waits, then a follower, then the leader. Of two
// followers nobody knows who has more to do; the one with the lower number goes first. If one is not there, the next one does it after a while.
int Backups::rank() const {
  const node::NodeStatus status = node_.status();
  std::vector<std::pair<int, base::NodeId>> order;
  for (const node::MemberStatus& member : status.members) {
    const int kind = member.id == status.leader_id ? 2 : member.role == "learner" ? 0 : 1;
    if (member.reachable || member.id == status.node_id) order.emplace_back(kind, member.id);
  }
  std::sort(order.begin(), order.end());
  const auto is_own = [&](const auto& each) { return each.second == status.node_id; };
  return static_cast<int>(std::find_if(order.begin(), order.end(), is_own) - order.begin());
}

void Backups::begin_cluster() {
  const auto done = first_->go_on();
  if (!done) failed(kRestoring, done.error());
  say("");
  if (!done || !*done) return;
  first_.reset();
  restoring_ = false;
  const base::MutexLock lock(mutex_);
  if (error_.starts_with(kRestoring)) error_.clear();
}

void Backups::look_at_clock() {
  const base::Micros now = base::posix_env().wall_clock();
  if (!due_) due_ = cron_->next(now);
  if (due_ && now >= *due_) {
    turn_ = Turn{*due_, *due_ + rank() * kTurn};
    due_ = cron_->next(now);
  }
  if (!turn_ || now < turn_->at) return;
  const Turn turn = *std::exchange(turn_, std::nullopt);
  if (has_no_data(node_)) return;
  const auto make = [this] { serve({.op = Op::kBackup}, [](const Result<Bytes>&) {}); };
  if (turn.at == turn.due) return make();
  serve({.op = Op::kBackups}, [make, since = backup::backup_id(turn.due, {})](const Result<Bytes>& known) {
    const Json rows = known ? base::read_json_or_discard(base::text_of(*known)) : Json::array();
    const auto is_new = [&](const Json& row) { return row.value("id", "") >= since; };
    if (std::none_of(rows.begin(), rows.end(), is_new)) make();
  });
}

void Backups::ship() {
  const node::NodeStatus status = node_.status();
  if (status.role != "leader") {
    for (const auto& shipper : shippers_) shipper->forget();
    look_at_ = 0;
    const base::MutexLock lock(mutex_);
    stored_ = {};
    return;
  }
  if (shippers_.empty()) {
    auto all = stores(base::posix_env());  // the node writes as much log itself
    if (!all) return failed(kStoring, all.error());
    shipped_to_ = std::move(*all);
    for (std::size_t i = 0; i < shipped_to_.size(); ++i)
      shippers_.push_back(
          std::make_unique<backup::Shipper>(*shipped_to_[i], keys_, room("ship-work-" + std::to_string(i))));
  }
  backup::Source source(node_, stopping_);
  bool all_well = true;
  base::Index stored{UINT64_MAX};
  base::Micros at = INT64_MAX;
  for (const auto& shipper : shippers_) {
    const Status shipped = shipper->ship(source);
    all_well = all_well && shipped;
    if (!shipped && !stopping_) failed(kStoring, shipped.error());
    stored = std::min(stored, shipper->stored());
    at = std::min(at, shipper->stored_at());
  }
  if (all_well) begin_log(source);
  const base::MutexLock lock(mutex_);
  if (all_well && error_.starts_with(kStoring)) error_.clear();
  stored_ = stored;
  stored_at_ = at;
}

// A stored log is of use only after a backup. Nobody may have asked for one yet, or the log has a gap.
void Backups::begin_log(backup::Source& source) {
  const base::Micros now = base::posix_env().now();
  if (now < look_at_ || has_no_data(node_)) return;
  look_at_ = now + kTurn;
  for (const auto& shipper : shippers_) {
    const auto lacks = shipper->lacks_backup(source);
    if (!lacks) return failed(kStoring, lacks.error());
    if (*lacks) return serve({.op = Op::kBackup}, [](const Result<Bytes>&) {});
  }
}

// --- for people ------------------------------------------------------------------------------------------------------------------

void Backups::say(const std::string& what) {
  const base::MutexLock lock(mutex_);
  running_ = what;
}

void Backups::failed(const std::string& what, const base::Error& why) {
  const std::string text = what + ": " + why.message;
  {
    const base::MutexLock lock(mutex_);
    if (error_ == text) return;  // told already
    error_ = text;
  }
  base::log_warn("backup: " + text);
  node_.note("error", text);
}

http::BackupHealth Backups::health() const {
  const base::MutexLock lock(mutex_);
  http::BackupHealth health{restoring_, !error_.empty(), last_at_, {}};
  if (stored_) health.log_lag = base::posix_env().now() - stored_at_;
  return health;
}

std::string Backups::status() const {
  const base::MutexLock lock(mutex_);
  Json json = {{"running", running_.empty() ? Json(nullptr) : Json(running_)},
               {"last", last_.empty() ? Json(nullptr) : Json(last_)},
               {"error", error_},
               {"log_index", nullptr},
               {"log_lag_ms", nullptr}};
  if (stored_) {
    json["log_index"] = stored_.value;
    json["log_lag_ms"] = (base::posix_env().now() - stored_at_) / base::kMillisecond;
  }
  return base::dump_json(json);
}

}  // namespace ext
