// The table of the open databases of a node (vfs/image/images.h). Images are made
// on the apply lane or at start-up; find() may be called from any thread.
#include "vfs/image/images.h"

#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "pages/files.h"
#include "vfs/image/open_files.h"
#include "vfs/repair/received_file.h"
#include "vfs/repair/retired_file.h"

namespace vfs {
namespace {

// How many results of find() exist for one database. They and the table share the count.
using Holders = std::shared_ptr<std::atomic<int>>;

struct OpenImage {
  Database* database = nullptr;
  Holders holders;
};
struct RetiredImage {
  std::unique_ptr<Database> database;
  Holders holders;
};

// The factory and its images share this, because an image may be destroyed after the factory.
struct Table {
  base::Mutex mutex;
  std::map<std::string, OpenImage> open GUARDED_BY(mutex);
  std::vector<RetiredImage> retired GUARDED_BY(mutex);  // the node has released their images

  // Destroys the dropped databases that nobody uses any more. Each creation and each drop does that for earlier ones.
  void sweep() {
    std::vector<RetiredImage> ended;  // destroyed after the mutex is released
    const base::MutexLock lock(mutex);
    for (RetiredImage& each : retired)
      if (*each.holders == 0 && each.database->has_ended()) ended.push_back(std::move(each));
    std::erase_if(retired, [](const RetiredImage& each) { return each.database == nullptr; });
  }
};

// Has the databases check their files, in turn: faster after a change of the directory. Maintenance lane.
// Each task has a copy of the object.
struct FileChecks {
  static constexpr base::Micros kPause = base::kSecond;
  static constexpr std::size_t kQuietCount = 256;     // a write in place does not change the directory
  static constexpr std::size_t kChangedCount = 1024;  // each new database changes it
  static constexpr std::size_t kBatchCount = 16;      // then other tasks of the lane run

  std::weak_ptr<Table> table;
  base::Env* env;
  base::Lane* lane;
  std::string dir;
  std::pair<std::int64_t, std::int64_t> changed_at = {};
  std::string last = {};  // the name
  std::size_t left = 0;   // in this round
  std::size_t owed = 0;   // not checked since the directory has changed

  bool directory_has_changed() {
    struct stat info {};
    (void)::stat(dir.c_str(), &info);
    const decltype(changed_at) now{info.st_ctim.tv_sec, info.st_ctim.tv_nsec};
    return std::exchange(changed_at, now) != now;
  }
  void schedule() const { lane->post_at(env->now() + (left == 0 ? kPause : 0), *this); }
  void operator()() {
    const std::shared_ptr<Table> shared = table.lock();
    if (!shared) return;
    if (left == 0) close_unused_retired_files();
    if (left == 0 && directory_has_changed()) owed = SIZE_MAX;
    const base::MutexLock lock(shared->mutex);
    if (left == 0) {
      owed = std::min(owed, shared->open.size());
      left = std::clamp(owed, kQuietCount, kChangedCount);
      owed -= std::min(owed, left);
    }
    left = std::min(left, shared->open.size());
    for (std::size_t count = 0; count < kBatchCount && left > 0; ++count, --left) {
      auto next = shared->open.upper_bound(last);
      if (next == shared->open.end()) next = shared->open.begin();
      last = next->first;
      next->second.database->check_files();
    }
    lane->post([copy = *this] { copy.schedule(); });  // after these checks
  }
};

// The image that the node gets. The database itself stays available to the shim.
class ListedImage final : public pages::DatabaseImage {
 public:
  ListedImage(std::shared_ptr<Table> table, std::unique_ptr<Database> database)
      : table_(std::move(table)), database_(std::move(database)) {
    const base::MutexLock lock(table_->mutex);
    table_->open[database_->params().name] = {database_.get(), holders_};
  }
  ~ListedImage() override {
    const base::MutexLock lock(table_->mutex);
    forget();
    table_->retired.push_back({std::move(database_), holders_});
  }
  ListedImage(const ListedImage&) = delete;
  ListedImage& operator=(const ListedImage&) = delete;

  void publish(pages::PublishJob job, std::function<void(base::Status)> done) override {
    database_->publish(std::move(job), std::move(done));
  }
  void stage(const base::SharedBytes& part, const pages::StageDone& done) override { database_->stage(part, done); }
  void unstage() override { database_->unstage(); }
  void sync_point(std::function<void(base::Result<base::LogId>)> done) override {
    database_->sync_point(std::move(done));
  }
  void checkpoint(std::function<void(base::Status)> done) override { database_->checkpoint(std::move(done)); }
  void view(std::function<void(base::Result<std::shared_ptr<pages::PageView>>)> done) override {
    database_->view(std::move(done));
  }
  void hashes(std::function<void(base::Result<pages::PageSums>)> done) override { database_->hashes(std::move(done)); }
  void recheck(std::vector<pages::PageNo> pages, std::function<void(base::Result<bool>)> done) override {
    database_->recheck(std::move(pages), std::move(done));
  }
  void replace(pages::Replacement state, std::function<void(base::Status)> done) override {
    database_->replace(std::move(state), std::move(done));
  }
  void doom_local_writer(const base::Error& reason) override { database_->doom_local_writer(reason); }
  bool doom_overdue_writer(const pages::Overdue& overdue, const base::Error& reason) override {
    return database_->doom_overdue_writer(overdue, reason);
  }
  void drop(std::function<void(base::Status)> done) override {
    {
      const base::MutexLock lock(table_->mutex);
      forget();
    }
    table_->sweep();
    database_->drop(std::move(done));
  }
  pages::ImageStatus status() override { return database_->status(); }
  bool resting() override { return database_->resting(); }

 private:
  void forget() REQUIRES(table_->mutex) {
    const auto found = table_->open.find(database_->params().name);
    if (found != table_->open.end() && found->second.database == database_.get()) table_->open.erase(found);
  }

  const std::shared_ptr<Table> table_;
  std::unique_ptr<Database> database_;
  const Holders holders_ = std::make_shared<std::atomic<int>>(0);
};

class ImagesImpl final : public Images {
 public:
  explicit ImagesImpl(DatabaseParams params) : params_(std::move(params)) {
    params_.open_files = std::make_shared<OpenFiles>();
  }

  void watch_files() override { FileChecks{table_, params_.env, params_.maintenance, params_.dir}.schedule(); }

  base::Result<std::unique_ptr<pages::DatabaseImage>> create(const pages::CreateDatabase& create,
                                                             base::LogId id) override {
    HQL_TRY(pages::valid_database_name(create.name));
    table_->sweep();
    return listed(
        Database::create(params_for(create.name, base::DatabaseId(id.index.value), create.page_size), id, create));
  }
  base::Result<std::unique_ptr<pages::DatabaseImage>> place(const std::string& name, base::DatabaseId db,
                                                            base::LogId at, const pages::PageFile& file) override {
    HQL_TRY(pages::valid_database_name(name));
    table_->sweep();
    const DatabaseParams params = params_for(name, db, file.page_size);
    const base::Status placed = place_file(params, at, file);
    auto image = placed ? listed(Database::open(params, {})) : listed(placed.error());
    // If this fails too, the next attempt quarantines the files.
    if (!image) static_cast<void>(remove_database_files(*params.env, params.dir + "/" + name));
    return image;
  }
  base::Status remove_placed(const std::vector<std::string>& keep, base::DatabaseId after) override {
    return remove_placed_files(*params_.env, params_.dir, keep, after);
  }
  base::Result<std::unique_ptr<pages::DatabaseImage>> open(const std::string& name, base::DatabaseId db,
                                                           std::uint32_t page_size,
                                                           const std::vector<pages::RedoCandidate>& candidates,
                                                           const pages::Adopt& adopt) override {
    HQL_TRY(pages::valid_database_name(name));
    return listed(Database::open(params_for(name, db, page_size), candidates, adopt));
  }
  base::Status set_aside(const std::string& name, const std::string& suffix) override {
    HQL_TRY(pages::valid_database_name(name));
    bool has_files = false;
    for (const char* const part : {"", ".sums", "-wal", "-shm", "-journal"}) {
      HQL_ASSIGN(exists, params_.env->exists(params_.dir + "/" + name + part));
      has_files = has_files || exists;
    }
    if (!has_files) return base::ok();  // saves a sync of the directory for each database of a snapshot
    HQL_TRY(pages::set_aside(*params_.env, params_.dir, name, suffix));
    return base::ok();
  }
  base::Result<base::LogId> recorded_base(const std::string& name) override {
    HQL_TRY(pages::valid_database_name(name));
    return Database::recorded_base(*params_.env, params_.dir, name);
  }
  std::shared_ptr<Database> find(const std::string& name) override {
    const base::MutexLock lock(table_->mutex);
    const auto found = table_->open.find(name);
    if (found == table_->open.end()) return nullptr;
    ++*found->second.holders;
    return {found->second.database, [holders = found->second.holders](Database*) { --*holders; }};
  }
  void close_all(base::Micros deadline) override {
    std::vector<Database*> databases;
    std::vector<RetiredImage> retired;
    {
      const base::MutexLock lock(table_->mutex);
      for (const auto& [name, each] : table_->open) databases.push_back(each.database);
      table_->open.clear();
      retired.swap(table_->retired);
    }
    for (Database* database : databases) database->close(deadline);
    for (const RetiredImage& each : retired) each.database->close(deadline);
    close_all_retired_files();
  }
  void for_each_open(const std::function<void(Database&)>& visit) override { params_.open_files->for_each(visit); }

 private:
  DatabaseParams params_for(const std::string& name, base::DatabaseId id, std::uint32_t page_size) const {
    DatabaseParams params = params_;
    params.name = name;
    params.id = id;
    params.page_size = page_size;
    return params;
  }
  base::Result<std::unique_ptr<pages::DatabaseImage>> listed(base::Result<std::unique_ptr<Database>> database) {
    if (!database) return database.error();
    return std::unique_ptr<pages::DatabaseImage>(std::make_unique<ListedImage>(table_, std::move(*database)));
  }

  DatabaseParams params_;
  const std::shared_ptr<Table> table_ = std::make_shared<Table>();
};

}  // namespace

std::unique_ptr<Images> Images::make(DatabaseParams params) { return std::make_unique<ImagesImpl>(std::move(params)); }

}  // namespace vfs
