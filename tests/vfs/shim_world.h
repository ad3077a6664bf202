// What the tests of the shim share: a node without a log. Real images on real files, three lanes, and a gate that is always the leader and
// decides every transaction as the test says. Connections are SQLite's own, through the VFS `hiqlite`.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "base/os/posix_env.h"
#include "base/sqlite.h"
#include "pages/tx.h"
#include "tests/base/temp_dir.h"
#include "tests/support/patience.h"
#include "tests/support/scale.h"
#include "vfs/image/images.h"
#include "vfs/shim.h"

namespace shim_test {

using test_support::scaled;

// A connection. "app.db" is opened as file:app.db?vfs=hiqlite, a name with ':' or '/' or "" as it stands.
class Db {
 public:
  explicit Db(const std::string& name, int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI,
              const char* vfs = nullptr);
  ~Db();
  Db(const Db&) = delete;
  Db& operator=(const Db&) = delete;
  [[nodiscard]] int open_code() const { return open_code_; }  // extended
  sqlite3* get() { return db_; }
  // Extended result code of the script.
  int exec(const std::string& sql);
  // All rows: columns with '|', rows with '\n'; "error <extended code>: <message>" on failure.
  std::string rows(const std::string& sql);
  std::string message() { return sqlite3_errmsg(db_); }
  void close();

 private:
  sqlite3* db_ = nullptr;
  int open_code_ = 0;
};

// The pages of a database as its entries make them.
using PageArray = std::vector<base::Bytes>;
base::Bytes joined(const PageArray& pages);
void apply(PageArray& pages, const pages::Tx& tx);

// Polls. False: it was not true within a time that only a hang takes.
[[nodiscard]] bool eventually(const std::function<bool()>& condition);

class TestGate final : public vfs::OwnerGate {
 public:
  using Decide = std::function<std::optional<vfs::Outcome>(const pages::Tx&)>;
  using Lease = std::function<std::optional<base::Result<vfs::Grant>>()>;

  void acquire_lease(base::DatabaseId db, std::function<void(base::Result<vfs::Grant>)> done) override;
  bool resume_lease(base::DatabaseId db, base::LeaseId lease) override;
  void release_lease(base::DatabaseId db, base::LeaseId lease, bool wrote) override;
  void submit(vfs::Submission submission, std::function<void(vfs::Outcome)> done) override;
  base::Origin new_origin(base::DatabaseId) override { return {base::Incarnation(8), 1, ++chains_}; }
  void submit_part(pages::TxPart part, base::Micros deadline, std::function<void(base::Status)> done) override;
  void abort_chain(const pages::TxAbort& chain) override;
  void create_database(pages::CreateDatabase create, base::Micros deadline,
                       std::function<void(base::Result<base::DatabaseId>)> done) override;
  void freshen(const std::string& database, const vfs::ReadLevel& level, base::Micros deadline,
               std::function<void(base::Status)> done) override;
  // This node is healthy, alone and up to date.
  base::Status still_alive() override { return base::ok(); }
  base::Status can_publish() override { return base::ok(); }
  bool leased_elsewhere(base::DatabaseId) override { return elsewhere.load(); }
  bool holds_lease(base::DatabaseId, const vfs::Grant&) override { return true; }
  bool lease_is_called_back(base::DatabaseId) override { return called_back.load(); }
  std::atomic<bool> elsewhere{false};
  std::atomic<bool> called_back{false};
  std::atomic<int> barriers{0};  // calls of freshen()
  base::Micros fresh_for(const vfs::ReadLevel& level) override { return level.is_local() ? base::kSecond : 0; }
  bool is_visible(base::Index) override { return true; }
  void when_visible(base::Index, std::function<void()> done) override { done(); }
  void find_database(const std::string& name, vfs::Purpose, base::Micros,
                     std::function<void(vfs::Presence)> done) override {
    const auto database = images_->find(name);
    database != nullptr ? done(vfs::Present{database->params().id}) : done(vfs::Absent{});
  }
  void met_full_disk() override {}
  vfs::PipelineMode pipeline() override { return vfs::PipelineMode::kSafe; }
  void hold_log(std::function<void(base::Status)> held) override {
    ++log_holds_;
    log_synced_ = true;
    held(base::ok());
  }
  void release_log() override { --log_holds_; }
  bool log_synced() override { return log_synced_; }
  base::Micros now() override { return std::min<base::Micros>(base::posix_env().now(), clock_stops_at_); }
  base::Index applied() override { return base::Index{applied_}; }
  base::Micros commit_timeout() override { return commit_timeout_; }

  // Not committed, unknown, ...: what submit answers; empty: committed. Replaced while nobody writes.
  void decide(Decide decide);
  // Every transaction fails with this outcome until decide({}) or commit_all().
  void fail_all(vfs::OutcomeKind kind, base::Code code, const std::string& message);
  void commit_all() { decide({}); }
  // The next proposal stays undecided until decide_held(). Meanwhile the clock of the gate stops before the entry counts as stalled,
  // so a slow machine changes nothing.
  void hold_next();
  [[nodiscard]] bool holds();
  // Empty: as decide() says. `and_commit`: the log commits it although the outcome is another.
  void decide_held(std::optional<vfs::Outcome> outcome = {}, bool and_commit = false);
  void let_clock_run() { clock_stops_at_ = INT64_MAX; }
  // Another node waits for the lease, so resume_lease() refuses it.
  void call_lease_back();
  // From now on a publication may fail. It is then tried again, as by the node.
  void allow_failed_publications() { publications_may_fail_ = true; }
  // What acquire_lease answers; an empty answer: nothing, until grant_waiting().
  void lease(Lease lease);
  // Returns when a request without an answer waits. False: none came within the deadline.
  [[nodiscard]] bool await_waiting();
  void grant_waiting();
  void set_commit_timeout(base::Micros timeout) { commit_timeout_ = timeout; }

  void set_applied(std::uint64_t index) { applied_ = index; }

  // The log is only written from now on, until somebody holds it synced.
  void leave_log_unsynced() { log_synced_ = false; }
  [[nodiscard]] int log_holds() const { return log_holds_; }

  // Entries that were committed, and counts.
  std::vector<pages::Tx> committed(const std::string& name);
  PageArray replay(const std::string& name);
  int releases();
  [[nodiscard]] int proposals() const { return proposals_; }
  // Waits until no lease is in use.
  [[nodiscard]] bool leases_are_released();
  // What becomes of a part of a chain, on the submitting thread; empty: it is committed.
  std::function<base::Status(const pages::TxPart&)> decide_part;
  // Chains that were neither committed nor aborted, and how many were aborted.
  std::size_t open_chains();
  int aborted();
  // How many parts were proposed, and at most at once without an answer.
  [[nodiscard]] int parts() const { return parts_proposed_; }
  [[nodiscard]] int parts_under_way_max() const { return under_way_max_; }
  // Called on the submitting thread, before the decision.
  std::function<void()> before_decision;

  // An entry of another node: what `sql` does to the database. The result is that of its publication; World::settle() waits for it.
  std::shared_ptr<std::optional<base::Status>> foreign_commit(const std::string& name, const std::string& sql);

 private:
  friend class World;
  struct Database {
    std::string name;
    base::DatabaseId id;
    std::unique_ptr<pages::DatabaseImage> image;
    pages::CreateDatabase create;
    std::vector<pages::Tx> committed;
    base::LogId last;
    std::deque<std::pair<pages::PublishJob, std::function<void(base::Status)>>> queue;
    std::size_t announced = 0;  // so many of the queue have had their outcome told
    bool publishing = false;
    base::LeaseId lease;  // that resume_lease() accepts
    bool lease_in_use = false;
  };
  struct Proposal {
    pages::Tx tx;
    std::function<void(vfs::Outcome)> done;
  };
  Database* by_id(base::DatabaseId id) REQUIRES(mutex_);
  Database* by_name(const std::string& name) REQUIRES(mutex_);
  vfs::Grant make_grant(base::DatabaseId db) REQUIRES(mutex_);
  void decide_now(Proposal proposal, std::optional<vfs::Outcome> outcome, bool and_commit);
  // `tell` hears the outcome before the publication begins, and `done` the result of that.
  void append(pages::Tx tx, std::function<void(vfs::Outcome)> tell, std::function<void(base::Status)> done)
      REQUIRES(mutex_);
  void publish_next(base::DatabaseId id);  // loop lane

  base::Lane* loop_ = nullptr;
  base::Lane* apply_ = nullptr;
  vfs::Images* images_ = nullptr;
  std::atomic<base::Micros> commit_timeout_{test_support::kPatience};
  std::atomic<base::Micros> clock_stops_at_{INT64_MAX};
  std::atomic<bool> publications_may_fail_{false};
  std::atomic<int> proposals_{0};
  std::atomic<bool> log_synced_{true};
  std::atomic<std::uint64_t> applied_{0};  // what applied() says
  std::atomic<int> log_holds_{0};
  std::atomic<std::uint64_t> chains_{0};
  std::atomic<int> parts_proposed_{0};
  std::atomic<int> parts_answered_{0};
  std::atomic<int> under_way_max_{0};
  base::Mutex mutex_;
  base::CondVar changed_;  // waiting_
  Decide decide_ GUARDED_BY(mutex_);
  bool hold_next_ GUARDED_BY(mutex_) = false;
  std::optional<Proposal> held_ GUARDED_BY(mutex_);
  Lease lease_ GUARDED_BY(mutex_);
  std::vector<std::pair<base::DatabaseId, std::function<void(base::Result<vfs::Grant>)>>> waiting_ GUARDED_BY(mutex_);
  std::map<std::uint64_t, std::unique_ptr<Database>> databases_ GUARDED_BY(mutex_);
  std::uint64_t index_ GUARDED_BY(mutex_) = 0;
  std::uint64_t sequence_ GUARDED_BY(mutex_) = 0;
  std::uint64_t leases_ GUARDED_BY(mutex_) = 0;
  std::map<base::Origin, std::vector<pages::Patch>> parts_ GUARDED_BY(mutex_);  // of open chains
  int aborted_ GUARDED_BY(mutex_) = 0;
  int releases_ GUARDED_BY(mutex_) = 0;
};

// One node, bound to the VFS for the life of the object. The working directory of the process is its own while it lives.
class World {
 public:
  explicit World(std::uint64_t node_id = 1);
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;
  TestGate& gate() { return gate_; }
  std::string path(const std::string& name) const { return data_dir_ + "/db/" + name; }
  const std::string& data_dir() const { return data_dir_; }
  const std::string& work_dir() const { return dir_.path(); }
  base::Lane& loop() { return *loop_; }
  vfs::Database& database(const std::string& name);
  // Until every committed transaction is published.
  void settle();
  // As an entry of the log would; returns when the names are gone. Connections stay open.
  void drop(const std::string& name);
  // The node goes away; connections stay open.
  void unbind();
  // Stops the node with everything checkpointed; then the bytes of the file.
  base::Bytes stop_and_read(const std::string& name);
  // No error in any image; the replayed entries are the bytes of the file.
  void expect_replay_equals_file(const std::string& name);

 private:
  testing_base::TempDir dir_;
  std::string old_dir_;
  std::string data_dir_;
  base::NodeId id_;
  std::unique_ptr<base::ThreadLane> loop_, apply_, maintenance_;
  std::unique_ptr<vfs::Images> images_;
  TestGate gate_;
  bool bound_ = true;
  bool stopped_ = false;
};

// Code of ours in an extended code: code(SQLITE_BUSY, Code::kNoQuorum) == SQLITE_BUSY | (71 << 8).
int code(int primary, base::Code ours);

// Runs all steps, as the node does. A checkpoint has several if writers add much during a slow sync.
inline void checkpoint_all(vfs::Database& database, const std::function<void(const base::Status&)>& done) {
  database.checkpoint([&database, done](const base::Status& status) {
    const bool goes_on =
        !status && (status.error().code == base::Code::kBusy || status.error().code == base::Code::kTimeout);
    goes_on ? checkpoint_all(database, done) : done(status);
  });
}

}  // namespace shim_test
