// The gate of an attached process: every question goes to the owner of the node, and the calling thread waits for the answer. It would wait anyway.
#include <algorithm>
#include <atomic>
#include <map>
#include <utility>

#include "base/os/posix_env.h"
#include "vfs/process/attached_database.h"

namespace vfs {
namespace {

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
  ShimDatabase* find(const std::string& name) {
    const auto info = owner_->find(name);
    if (!info) return nullptr;
    const base::MutexLock lock(mutex_);
    auto& database = databases_[info->id];
    if (!database) {
      DatabaseParams params;
      params.dir = data_dir_ + "/db";
      params.name = name;
      params.id = info->id;
      params.page_size = info->page_size;
      database = std::make_unique<AttachedDatabase>(*owner_, std::move(params));
    }
    return database.get();
  }
  // The database has everything that was acknowledged before the time that this returns; 0: that is not known.
  base::Micros raise_fresh_at(const std::string& database, base::Micros time) {
    const base::MutexLock lock(mutex_);
    base::Micros& known = fresh_at_[database];
    return known = std::max(known, time);
  }

  // --- Gate ---
  base::Status still_alive() override { return base::ok(); }  // the owner says so in its answer about the lock
  void create_database(pages::CreateDatabase create, base::Micros deadline,
                       std::function<void(base::Result<base::DatabaseId>)> done) override {
    done(owner_->create(create, deadline));
  }
  // As the node itself does it (NodeImpl::freshen()).
  void freshen(const std::string& database, base::Micros age_max, base::Micros deadline,
               std::function<void(base::Status)> done) override {
    const base::Micros asked = now();
    const base::Micros known = age_max > 0 ? raise_fresh_at(database, 0) : 0;
    if (known != 0 && asked - known <= age_max) return done(base::ok());
    const auto index = owner_->barrier(database, deadline);
    if (index) raise_fresh_at(database, asked);
    done(index ? base::ok() : base::Status(index.error()));
  }
  bool is_current(base::DatabaseId db) override { return owner_->is_current(db); }
  void when_current(base::DatabaseId db, std::function<void()> done) override {
    owner_->catch_up(db);
    done();
  }
  void when_recovered(const std::string&, base::Micros deadline, std::function<void(base::Status)> done) override {
    done(owner_->when_recovered(deadline));
  }
  base::Index applied() override { return base::Index{applied_.load()}; }
  void met_full_disk() override {}  // the owner finds that out with its own next write
  base::Micros now() override { return base::posix_env().now(); }
  base::Micros commit_timeout() override { return owner_->commit_timeout(); }

  const std::unique_ptr<Owner> owner_;
  const std::string data_dir_;
  std::atomic<std::uint64_t> applied_{0};
  base::Mutex mutex_;
  std::map<std::string, base::Micros> fresh_at_ GUARDED_BY(mutex_);
  std::map<base::DatabaseId, std::unique_ptr<AttachedDatabase>> databases_ GUARDED_BY(mutex_);
};

}  // namespace

std::unique_ptr<AttachedNode> AttachedNode::make(std::unique_ptr<Owner> owner, const std::string& data_dir) {
  return std::make_unique<Attached>(std::move(owner), data_dir);
}

}  // namespace vfs
