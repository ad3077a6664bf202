// See restorer.h.
#include "server/backup/restore/restorer.h"

#include <algorithm>
#include <set>

#include "base/error_facts.h"
#include "base/text/utc_time.h"
#include "cache/saved.h"
#include "server/backup/cluster_data.h"
#include "server/backup/log/entries.h"
#include "server/backup/packed.h"
#include "server/backup/restore/replay.h"
#include "server/backup/store/download.h"
#include "server/backup/work_folder.h"

namespace backup {
namespace {

using base::Code;
using base::Index;
using base::Result;
using base::Status;

constexpr int kAttemptsMax = 8;             // each after an object has vanished or was found damaged
constexpr base::Micros kPinAge = kDay / 2;  // retention keeps a backup for a day at least

// Keeps a backup and the log after it from retention. Best effort: a restore must work with read-only access too.
class Pin {
 public:
  Pin(base::Env& env, Store& store, const StoredBackup& backup, const std::string& folder) : store_(store) {
    if (env.wall_clock() - backup.taken < kPinAge) return;
    const std::string key =
        kBackups + backup.manifest->id + "/" + kPin + backup_id(env.wall_clock(), Index(env.random()));
    if (put_text(store, key, "", folder)) key_ = key;
  }
  ~Pin() {
    if (!key_.empty()) static_cast<void>(store_.remove(key_));  // else it expires
  }
  Pin(const Pin&) = delete;
  Pin& operator=(const Pin&) = delete;

 private:
  Store& store_;
  std::string key_;
};

std::vector<Object> objects_of(const std::vector<LogObject>& log) {
  std::vector<Object> objects;
  objects.reserve(log.size());
  for (const LogObject& piece : log) objects.push_back({piece.key, piece.bytes});
  return objects;
}

// One try to carry out a plan.
class Attempt {
 public:
  Attempt(base::Env& env, Catalog& catalog, const std::string& folder, const RestoreWish& wish,
          const RestoreHooks& hooks, const RestorePlan& plan)
      : env_(env),
        catalog_(catalog),
        folder_(folder),
        wish_(wish),
        hooks_(hooks),
        plan_(plan),
        manifest_(*plan.backup.manifest),
        time_(manifest_.made) {}

  Result<Restored> run() {
    HQL_TRY(empty_folder(env_, folder_));
    const Pin pin(env_, catalog_.store(), plan_.backup, folder_);
    std::vector<Object> objects;
    for (const std::string& key : keys_needed(manifest_, wish_)) objects.push_back(*plan_.backup.find(key));
    if (!wish_.database.empty() && plan_.log.empty() && objects.size() == 1)
      return base::make_error(Code::kNotFound,
                              "backup " + manifest_.id + " has no database \"" + wish_.database + "\"");
    begin_download(std::move(objects), plan_.log);
    HQL_TRY(fetch_backup());
    HQL_TRY(apply_log());
    download_.reset();
    HQL_TRY(hooks_.progress({"checking", 0, 0}));
    HQL_TRY(replay_->check());
    return finish();
  }

  // The object that run() was reading when it failed; "": none.
  [[nodiscard]] const std::string& reading() const { return reading_; }
  // A wrong key looks like damage, until it has decrypted something.
  [[nodiscard]] bool key_is_right() const { return manifest_.key.empty() || replay_.has_value(); }

 private:
  void begin_download(std::vector<Object> objects, const std::vector<LogObject>& log) {
    const std::size_t needed = wish_.moment.time ? objects.size() : SIZE_MAX;
    for (Object& piece : objects_of(log)) objects.push_back(std::move(piece));
    progress_.total = progress_.done;
    for (const Object& object : objects) progress_.total += object.bytes;
    download_.emplace(catalog_.store(), std::move(objects), needed);
    download_->watch([this](std::size_t bytes) {
      progress_.done += bytes;
      return hooks_.progress(progress_);
    });
  }

  Status fetch(const std::string& path) {
    download_->next();
    reading_ = download_->object().key;
    HQL_ASSIGN(file, FileOutput::create(env_, path));
    HQL_TRY(unpack(*download_, *file, catalog_.keys()));
    reading_.clear();
    return {};
  }

  Status fetch_backup() {
    progress_.what = "fetching backup " + manifest_.id;
    const std::string saved = folder_ + "/.shared";
    HQL_TRY(fetch(saved));
    const auto shared = std::make_shared<cache::State>();
    HQL_TRY(cache::read_file(env_, saved, *shared));
    replay_.emplace(env_, folder_, manifest_.catalogue, shared);
    replay_->only(wish_.database);
    for (const node::CatalogueRow& row : manifest_.catalogue.rows)
      if (replay_->wants(row.name)) HQL_TRY(fetch(replay_->path(row.id)));
    return {};
  }

  [[nodiscard]] Index at() const { return replay_->ledger().at().index; }

  Status apply_log() {
    progress_.what = "applying the log";
    Index listed_at;  // where the store was listed again the last time
    while (!reached_ && download_->next()) {
      reading_ = download_->object().key;
      const Index before = at();
      Status read =
          read_entries(*download_, catalog_.keys(),
                       [this](const EntriesHead& head, const base::Entry& entry) { return apply(head, entry); });
      if (read) continue;
      // Entries of a piece count only with the checksum at its end.
      if (read.error().code != Code::kNotFound || at() != before || std::exchange(listed_at, before) == before)
        return read;
      HQL_ASSIGN(inventory, catalog_.list());
      const std::vector<LogObject> rest = chain_of(inventory.of(manifest_.cluster).log, at());
      if (rest.empty() || rest.back().last < plan_.last()) return read;
      begin_download({}, rest);
    }
    reading_.clear();
    return {};
  }

  // False: the moment is reached.
  Result<bool> apply(const EntriesHead& head, const base::Entry& entry) {
    if (entry.id.index <= at()) return true;  // pieces may overlap
    const base::Micros time = entry.time + head.clock;
    reached_ = wish_.moment.time && time > *wish_.moment.time;
    if (reached_) return false;
    HQL_TRY(replay_->apply(entry));
    time_ = time;
    reached_ = wish_.moment.index == at();
    return !reached_;
  }

  Result<Restored> finish() {
    const node::Ledger& ledger = replay_->ledger();
    Restored restored{manifest_.cluster, {}, rounded_up(time_), ledger.shared(), {}, plan_.notes, {}};
    restored.catalogue.at = ledger.at();
    for (const auto& [id, database] : ledger.databases()) {
      if (!replay_->wants(database.name)) continue;
      const std::string path = replay_->path(id);  // a name that empty_folder() knows
      HQL_TRY(leave_wal_mode(env_, path));
      restored.files.emplace_back(database.name, path);
      restored.catalogue.rows.push_back(
          {id, database.created, database.name, database.page_size, database.last, database.digest, database.size});
    }
    if (restored.files.empty() && !wish_.database.empty())
      return base::make_error(Code::kNotFound,
                              "there was no database \"" + wish_.database + "\" at " + base::time_text(restored.time));
    if (plan_.predecessor != 0 && !began_with_restore(*restored.shared))
      restored.notes.push_back(
          "this is the state of cluster " + base::hex16(manifest_.cluster) +
          ", which began without a restore of the earlier cluster; for the earlier data use --cluster " +
          base::hex16(plan_.predecessor) +
          ", or empty data directories and backup_restore = \"cluster:" + base::hex16(plan_.predecessor) + "\"");
    const bool has_all = wish_.own == manifest_.cluster && wish_.committed;
    if (wish_.moment.time && !reached_ && !has_all && *wish_.moment.time > restored.time)
      restored.notes.push_back(catalog_.store().name() + " has nothing between " + base::time_text(restored.time) +
                               " and " + base::time_text(*wish_.moment.time) +
                               "; if something was written then, it is missing");
    return restored;
  }

  base::Env& env_;
  Catalog& catalog_;
  const std::string& folder_;
  const RestoreWish& wish_;
  const RestoreHooks& hooks_;
  const RestorePlan& plan_;
  const Manifest& manifest_;
  base::Micros time_;  // of the last entry
  bool reached_ = false;
  std::string reading_;
  Progress progress_;
  std::optional<Replay> replay_;
  std::optional<Download> download_;
};

}  // namespace

std::string to_string(const Progress& progress) {
  if (progress.total == 0) return progress.what;
  return progress.what + ", " + std::to_string(progress.done * 100 / progress.total) + "%";
}

Result<Restored> restore(base::Env& env, Store& store, const Keys& keys, const std::string& folder,
                         const RestoreWish& wish, const RestoreHooks& hooks) {
  Catalog catalog(store, keys);
  std::set<std::string> suspects;  // read once with an error; the way from the store may have caused it
  std::vector<std::string> damage;
  Damage untold;
  for (int number = 1;; ++number) {
    HQL_ASSIGN(inventory, catalog.list());
    const auto plan = plan_restore(catalog, inventory, wish);
    if (!plan && !damage.empty() && base::facts_of(plan.error()).cause != damage.back())
      return base::make_error(Code::kCorrupt, damage.front() + "; " + plan.error().message);
    if (!plan) return plan.error();
    Attempt attempt(env, catalog, folder, wish, hooks, *plan);
    auto restored = attempt.run();
    const auto tell = [&] {
      if (!hooks.damaged || !attempt.key_is_right()) return;
      for (const auto& [key, why] : std::exchange(untold, {})) hooks.damaged(key, why);
    };
    tell();
    if (restored) {
      if (damage.empty() && !plan->passed_over.empty()) damage.push_back(plan->passed_over);
      restored->damage = std::move(damage);
      return restored;
    }
    base::Error error = restored.error();
    if (error.code == Code::kFull) error.message += "; make room there, or restore onto another disk";
    const bool may_pass = error.code == Code::kNotFound || error.code == Code::kCorrupt;
    if (!may_pass || attempt.reading().empty() || number == kAttemptsMax) return error;
    if (error.code == Code::kNotFound || suspects.insert(attempt.reading()).second) continue;
    catalog.mark_damaged(attempt.reading(), error.message);
    untold.emplace(attempt.reading(), error.message);
    tell();
    damage.push_back(error.message);
  }
}

}  // namespace backup
