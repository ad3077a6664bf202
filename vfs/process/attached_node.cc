// The gate of an attached process: every question goes to the owner of the node, and the calling thread waits for the answer. It would wait anyway.
#include <algorithm>
#include <atomic>
#include <map>
#include <utility>

#include "base/os/posix_env.h"
#include "vfs/process/attached_database.h"

namespace vfs {
namespace {

constexpr std::size_t kFreshNamesMax = 4096;  // names of dropped databases would stay for ever

class Attached final : public AttachedNode, private Gate {
 public:
  Attached(std::unique_ptr<Owner> owner, std::string data_dir)
      : owner_(std::move(owner)), data_dir_(std::move(data_dir)) {}

  NodeBinding binding(base::NodeId id) override {
    return {id, data_dir_, this, [this](const std::string& name) { return find(name); }};
  }
  void note_applied(base::Index index) override {
    if (applied_.load() < index.value) applied_.store(index.value);  // a race only leaves an older index
  }

 private:
  // Each id once: a database that was dropped and created again is another one, and old connections still have the first.
  std::shared_ptr<ShimDatabase> find(const std::string& name) {
    const auto info = owner_->find(name);
    if (!info) return nullptr;
    const base::MutexLock lock(mutex_);
    auto database = databases_[info->id].lock();
    if (!database) {
      std::erase_if(databases_, [](const auto& each) { return each.second.expired(); });
      DatabaseParams params;
      params.dir = data_dir_ + "/db";
      params.name = name;
      params.id = info->id;
      params.page_size = info->page_size;
      database = std::make_shared<AttachedDatabase>(*owner_, std::move(params));
      databases_[info->id] = database;
    }
    return database;
  }
  // The database has everything that was acknowledged before the time that this returns; 0: that is not known.
  base::Micros raise_fresh_at(const std::string& database, base::Micros time) {
    const base::MutexLock lock(mutex_);
    if (fresh_at_.size() > kFreshNamesMax) fresh_at_.clear();
    base::Micros& known = fresh_at_[database];
    return known = std::max(known, time);
  }
  std::atomic<base::Micros>& until_of(const ReadLevel& level) {
    return level.is_local() ? local_until_ : current_until_;
  }

  // --- Gate ---
  base::Status still_alive() override { return base::ok(); }  // the owner says so in its answer about the lock
  void create_database(pages::CreateDatabase create, base::Micros deadline,
                       std::function<void(base::Result<base::DatabaseId>)> done) override {
    done(owner_->create(create, deadline));
  }
  base::Micros fresh_for(const ReadLevel& level) override {
    if (level != kCurrent && !level.is_local()) return 0;
    return until_of(level).load() - base::posix_env().uptime();
  }
  // The owner tells a duration, which counts from before the question. So the two clocks need no common origin.
  void freshen(const std::string& database, const ReadLevel& level, base::Micros deadline,
               std::function<void(base::Status)> done) override {
    const base::Micros asked = base::posix_env().uptime();
    const bool is_bounded = level.kind == ReadLevel::Kind::kBounded;
    const base::Micros known = is_bounded ? raise_fresh_at(database, 0) : 0;
    if (known != 0 && asked - known <= level.age_max) return done(base::ok());
    const auto left = owner_->freshen(database, is_bounded ? kLinearizable : level, deadline);
    if (!left) return done(left.error());
    if (is_bounded || level == kLinearizable) {
      raise_fresh_at(database, asked);
    } else if (*left > 0) {
      until_of(level).store(asked + *left);  // a race only leaves an earlier time
    }
    done(base::ok());
  }
  void find_database(const std::string& database, Purpose purpose, base::Micros deadline,
                     std::function<void(Presence)> done) override {
    done(owner_->find_database(database, purpose, deadline));
  }
  base::Index applied() override { return base::Index{applied_.load()}; }
  void met_full_disk() override {}  // the owner finds that out with its own next write
  base::Micros now() override { return base::posix_env().now(); }
  base::Micros commit_timeout() override { return owner_->commit_timeout(); }

  const std::unique_ptr<Owner> owner_;
  const std::string data_dir_;
  std::atomic<std::uint64_t> applied_{0};
  std::atomic<base::Micros> current_until_{0};  // uptime; the owner's read lease lasts at least until then
  std::atomic<base::Micros> local_until_{0};    // uptime; explicit transactions need not ask before then
  base::Mutex mutex_;
  std::map<std::string, base::Micros> fresh_at_ GUARDED_BY(mutex_);
  std::map<base::DatabaseId, std::weak_ptr<AttachedDatabase>> databases_
      GUARDED_BY(mutex_);  // their connections own them
};

}  // namespace

std::unique_ptr<AttachedNode> AttachedNode::make(std::unique_ptr<Owner> owner, const std::string& data_dir) {
  return std::make_unique<Attached>(std::move(owner), data_dir);
}

}  // namespace vfs
