// ApplyQueue: the databases of this node and what is to be published in each (ARCHITECTURE 7). One queue per database: a stalled one stops
// nobody else. Loop lane; the work itself runs inside the images on the apply lane. images() from any thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/env.h"
#include "base/lane.h"
#include "base/mutex.h"
#include "node/apply/ledger.h"
#include "pages/image.h"

namespace node {

// Shared by this queue and by readers of the status on other threads.
using SharedImage = std::shared_ptr<pages::DatabaseImage>;

struct ImageRow {
  base::DatabaseId id;
  std::string name;
  SharedImage image;  // null: it could not be opened; see `state`
  pages::ImageState state = pages::ImageState::kOk;
};

class ApplyQueue {
 public:
  struct Hooks {
    std::function<void(base::Index first, base::Index last, std::size_t bytes_max,
                       std::function<void(base::Result<std::vector<base::Entry>>)>)>
        read_log;
    std::function<void(std::function<void()> done)> sync_log;  // everything committed so far is on the disk of the log
    std::function<void(std::function<void()> done)> record_commit;  // and a restart knows that it is committed
    std::function<void()> progressed;                               // applied() or a database changed
    std::function<void()> met_full_disk;                            // what could not be published is tried again
    std::function<void(const std::string& name, const base::Error&)> stopped;  // this database applies no more
  };
  ApplyQueue(base::Env& env, base::Lane& loop, base::Lane& apply, pages::ImageFactory& factory, Hooks hooks);

  // Start-up: a database that was opened (or failed to: image null). Transactions up to `applied` are in it. It has stopped when `state` says so.
  void add_opened(const Ledger::Database& database, SharedImage image, pages::ImageState state, base::LogId applied);
  // Start-up: everything up to `index` is decided and, as far as not enqueued, applied.
  void set_decided(base::Index index);
  // Every decision in order, effective or not. What start-up enqueues, before the loop is at work on the node, waits for start().
  void enqueue(const Decision& decision);
  void start();
  // Makes a database what another node has, whether it is here or not, and durably: its files are made, changed, or set aside when they cannot be
  // opened. Those of another database of that name are dropped. It goes on with what comes after `state.at`. kFull, kIo, kDiverged.
  void install(const CatalogueRow& row, pages::Replacement state, std::function<void(base::Status)> done);
  // Opens the databases of `rows` that an earlier process has installed, and that the log does not know. Removes other such files.
  // One that is not in the state of its row is stopped until install(). kFull, kOwned, kIo: call it again.
  void reopen(const std::vector<CatalogueRow>& rows, std::function<void(base::Status)> done);
  // The log begins anew after this catalogue: nothing of before is to be applied, and other databases are dropped. A database that the
  // snapshot has left out is stopped until the log drops it.
  void jump(const Catalogue& catalogue);

  // Everything up to here is decided, and published unless its database stopped.
  [[nodiscard]] base::Index applied() const;
  // Whether everything up to `index` is decided, and published in the database of that name ("": in all).
  [[nodiscard]] bool has_applied(const std::string& name, base::Index index) const;
  // Whether something up to `index` is still to be done for a database of that name.
  [[nodiscard]] bool owes(const std::string& name, base::Index index) const;
  [[nodiscard]] SharedImage image(base::DatabaseId id) const;
  // Its image, if that has every decided transaction and can take the next; else null.
  [[nodiscard]] SharedImage idle_image(base::DatabaseId id) const;
  // Reads some of the parts of a chain, from `first` on. It always answers, perhaps inside the call.
  void read_parts(const std::vector<PartRef>& parts, std::uint32_t first, const pages::PartsDone& done) const;
  [[nodiscard]] bool stopped(base::DatabaseId id) const;
  [[nodiscard]] bool any_stopped() const;  // any thread
  // Stops the databases whose images have stopped by themselves: a local transaction has met wrong bytes, and no entry of the log tells it.
  void notice_stopped();
  // Stops a database whose files are not to be relied on. False: something is being published into it; try again.
  bool distrust(base::DatabaseId id, const base::Error& why);
  // Removes the files of a database that the cluster has dropped, before the drop has come here. It stays stopped until then.
  // It does nothing while a publication runs.
  void discard(base::DatabaseId id);
  // Bytes of the WAL (about) that a database has got since the last call for it.
  std::uint64_t take_frames(base::DatabaseId id);
  // A database with a backlog pauses when take_frames() would return `bytes` or more. It calls `reached`, and goes on
  // with the next take_frames(). So a replay cannot outrun the checkpoints.
  void limit_frames(std::uint64_t bytes, std::function<void(base::DatabaseId)> reached);
  [[nodiscard]] std::vector<base::DatabaseId> ids() const;
  // Those that a tick has to look at: all but the ones at rest, as they were found a moment ago.
  const std::vector<base::DatabaseId>& at_work();
  [[nodiscard]] std::uint64_t published() const { return published_; }
  // Any thread: up to `max` rows, in the order of their ids, behind `after`.
  [[nodiscard]] std::vector<ImageRow> images(base::DatabaseId after, std::size_t max) const;
  // Any thread: those that have stopped.
  [[nodiscard]] std::vector<ImageRow> stopped_images() const;
  // Any thread: whether it has an image with its content.
  [[nodiscard]] bool is_filled(base::DatabaseId id) const;
  [[nodiscard]] std::size_t count() const;  // any thread
  void halt() { halted_ = true; }

 private:
  struct Item {
    base::LogId id;
    Effect effect = Effect::kPublish;
    pages::TxHeader header;
    base::SharedBytes payload;
    std::vector<PartRef> parts;
    std::size_t bytes = 0;  // counted in kept_bytes_
  };
  struct Database {
    std::string name;
    std::uint32_t page_size = 4096;
    SharedImage image;
    base::LogId applied;
    bool busy = false;
    bool stopped = false;
    bool awaits_retry = false;  // it is busy, but nothing runs
    pages::ImageState state = pages::ImageState::kOk;
    std::uint64_t frame_bytes = 0;
    std::deque<Item> items;
  };
  // Steps of install(); shared by them.
  struct Installing {
    CatalogueRow row;
    pages::Replacement state;
    std::function<void(base::Status)> done;
    std::uint64_t frame_bytes = 0;
  };
  using InstallingPtr = std::shared_ptr<Installing>;
  static void cancel_retry(Database& database);
  void add_reopened(const CatalogueRow& row, SharedImage image);
  void make_way(const InstallingPtr& installing);
  void make_files(const InstallingPtr& installing);
  void take_state(const InstallingPtr& installing);
  void end_install(const Installing& installing, base::LogId at, const base::Status& status);
  void resume(base::DatabaseId id, base::LogId at);
  void pump(base::DatabaseId id);
  // Whether the database is open, or may open its files now. Otherwise open_next() pumps it later.
  bool may_open_files(base::DatabaseId id, const Database& database);
  void open_next();
  // Of the databases of one name all but the youngest are dropped in the log, but not here yet. 0: none of that name.
  [[nodiscard]] base::DatabaseId oldest_named(const std::string& name) const;
  void create(base::DatabaseId id, Item& item);
  void publish(base::DatabaseId id, Item& item);
  void drop(base::DatabaseId id);
  void done(base::DatabaseId id, const base::Status& status);
  void stop(base::DatabaseId id, const base::Error& why);
  static void forget_payloads(Item& item);
  static void set_aside(Database& database, Item item);
  // True when the payload of the item is there; else it asks the log and pumps again when it has it.
  bool payload_ready(base::DatabaseId id, Item& item);
  // The last entry that is worth reading together with the first item.
  [[nodiscard]] base::Index read_ahead_to(const Database& database) const;
  void keep_payloads(Database& database, const std::vector<base::Entry>& entries);
  // The first item of a database, if it is entry `at`.
  Item* first_item(base::DatabaseId id, base::LogId at);
  // Readers see the present row of this database, or that it is gone.
  void show(base::DatabaseId id);

  base::Env& env_;
  base::Lane& loop_;
  base::Lane& apply_;
  pages::ImageFactory& factory_;
  Hooks hooks_;
  std::map<base::DatabaseId, Database> databases_;
  std::map<base::DatabaseId, base::Index> opened_for_;          // the backlog that each was opened for ends there
  std::set<std::pair<base::Index, base::DatabaseId>> to_open_;  // by their first items
  std::set<base::Index> outstanding_;
  base::Index decided_;
  std::size_t kept_bytes_ = 0;
  std::uint64_t published_ = 0;
  std::uint64_t frame_bytes_max_ = UINT64_MAX;
  std::function<void(base::DatabaseId)> frames_reached_;
  bool started_ = false;
  bool halted_ = false;
  bool reopening_ = false;                                   // no files are created meanwhile
  std::map<std::string, std::set<base::DatabaseId>> named_;  // the ids of databases_
  std::vector<base::DatabaseId> at_work_;
  std::vector<base::DatabaseId> shown_;  // since the last at_work()
  base::Micros looked_at_ = 0;
  mutable base::Mutex table_mutex_;
  std::map<base::DatabaseId, ImageRow> table_ GUARDED_BY(table_mutex_);
  std::set<base::DatabaseId> stopped_ GUARDED_BY(table_mutex_);  // of table_
};

}  // namespace node
