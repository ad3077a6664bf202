// SimImage: a database of the simulator: page arrays over Env, with the promises of a real image and its crash behaviour. `<name>.sums` is
// what a sync point made durable, `<name>-wal` the transactions since, written but not synced: after a crash any prefix of it may be there,
// and the digest tells the position. SimImages makes and opens them.
//
// As in reality each page has a hash, which is made when the page is written and compared when it is read again to be changed (R11): rot() changes a
// page behind the back of the database.
//
// The content is a list of operation ids (8 bytes each from page 2 on), so that a test can count how often each operation was applied.
// transact() is a local write transaction: what a connection through the shim does (sim_writer.cc). Some of them go into the log as chains (R15),
// part by part over time; a few of these are given up in the middle, or leave out a part. They take their turns from the real vfs::Pipeline
// (sim_turns.cc, sim_kinds.cc). Only those of old attached libraries take WRITER while the pipeline is idle (sim_old_library.cc).
// One thread; lanes as in reality.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/lane.h"
#include "base/random.h"
#include "pages/image.h"
#include "pages/sums.h"
#include "tests/sim/pipeline_counts.h"
#include "vfs/gate.h"
#include "vfs/pipeline/pipeline.h"

namespace sim {

struct ImageParts {
  base::Env* env = nullptr;
  base::Lane* loop = nullptr;
  base::Lane* apply = nullptr;
  base::Lane* maintenance = nullptr;
  base::Lane* sql = nullptr;
  std::string dir;
  // Called for everything that becomes visible: the place for invariants.
  std::function<void(base::DatabaseId, base::LogId, std::uint64_t digest)> published;
  // A transaction of an application is told that it is committed.
  std::function<void(base::DatabaseId, base::LogId)> acknowledged;
  // A sync point is made while the log may still forget what is applied (R8).
  std::function<void(const std::string& what)> breach;
  bool rot = false;  // the disk changes bytes: a database may have other pages than its hashes say
  base::Micros think_max = 3 * base::kMillisecond;  // how long a local transaction stays open
  std::uint32_t chain_one_in = 0;                   // so many transactions is a chain; 0: none
  std::uint64_t seed = 1;
  PipelineCounts* counts = nullptr;
};

// What a transaction of the pipeline does. The first three are self-contained writes.
enum class TxKind : std::uint8_t {
  kWrite,
  kNoChange,
  kError,
  kHandsOut,          // gives rows to its program, and commits
  kRollback,          // gives rows to its program, and rolls back
  kSecondConnection,  // reads through another connection of its process, and commits
};
inline constexpr std::uint64_t kTxKindCount = 6;

// How the process behaves to which a local transaction belongs.
struct Manner {
  // Another process than the node's (server/service/attached_writers.h). Only such a one ends or stands still by itself.
  bool attached = false;
  bool careful = false;       // if its transaction is a chain, it is a good one, and not slow
  bool old_library = false;   // it is attached, holds WRITER and bypasses the pipeline
  bool fence_of_uri = false;  // its fence is that of all transactions of the connection
  base::Micros open = -1;     // the transaction stays open for so long before it commits; below 0: a random short time
  base::Micros lingers = 0;   // it stands still for so long between the outcome and what SQLite does then
  base::Micros killed_after = 0;          // so long after it has asked for WRITER; 0: never
  std::optional<TxKind> kind;             // nothing: kWrite or kHandsOut
  std::optional<vfs::PipelineMode> mode;  // nothing: any
};

struct LocalWork {
  std::vector<std::uint64_t> ops;              // none: it only reads
  std::vector<pages::RequestRecord> requests;  // they ride in its entry
  bool executor = false;
  base::Micros deadline = 0;
  base::Bytes joined;  // for the shared state
  Manner manner;
};

struct LocalResult {
  vfs::Outcome outcome;
  bool changed = false;
  base::LogId snapshot;   // last transaction that it saw
  std::size_t count = 0;  // operations in the database when it began
  // The newest pending operation that it has read, or 0. Each of the two must be committed (R23).
  std::uint64_t confirmed = 0;               // its result stems from it, or it was told that this is published
  std::uint64_t handed_out = 0;              // its program got it, without pipeline=full
  std::optional<std::size_t> computed_from;  // its write depends on so many operations, and must directly follow them
};

class SimImage final : public pages::DatabaseImage {
 public:
  SimImage(const ImageParts& parts, vfs::OwnerGate*& gate, std::string name, base::DatabaseId id,
           std::uint32_t page_size);

  void publish(pages::PublishJob job, std::function<void(base::Status)> done) override;
  void stage(const base::SharedBytes& part, const pages::StageDone& done) override;
  void unstage() override { staged_.reset(); }
  void sync_point(std::function<void(base::Result<base::LogId>)> done) override;
  void checkpoint(std::function<void(base::Status)> done) override;
  void view(std::function<void(base::Result<std::shared_ptr<pages::PageView>>)> done) override;
  void hashes(std::function<void(base::Result<pages::PageSums>)> done) override;
  void recheck(std::vector<pages::PageNo> pages, std::function<void(base::Result<bool>)> done) override;
  void replace(pages::Replacement state, std::function<void(base::Status)> done) override;
  void doom_local_writer(const base::Error& reason) override;
  bool doom_overdue_writer(const pages::Overdue& overdue, const base::Error& reason) override;
  void drop(std::function<void(base::Status)> done) override;
  pages::ImageStatus status() override;

  // Appends the operations in one transaction. `done` is called on the sql lane: also when the process is killed, with what the node knows then.
  void transact(LocalWork work, std::function<void(LocalResult)> done);
  void interrupt_executor();
  // Transactions that wait while another one has the turn.
  [[nodiscard]] std::size_t queued() const { return queue_.size(); }
  // For so long a checkpoint waits for the pipeline to drain.
  void want_checkpoint(base::Micros patience);
  // The application's next transactions stay open for this long before they commit. 0: as ever, a random moment.
  void set_think(base::Micros think) { think_ = think; }
  // The application's next transactions are chains of so many parts, all of which come, after such a pause each.
  void set_chain(std::uint32_t parts, base::Micros pause) {
    chain_ = parts;
    chain_pause_ = pause;
  }
  // To stage a part takes this long.
  void set_part_time(base::Micros time) { part_time_ = time; }
  // How many parts of the last published chain were staged before its final entry.
  [[nodiscard]] std::uint32_t staged_before_final() const { return staged_before_final_; }
  [[nodiscard]] bool has_staged() const { return staged_.has_value(); }
  // Every operation id in the database, in order.
  [[nodiscard]] std::vector<std::uint64_t> operations() const { return operations_in(pages_); }
  [[nodiscard]] base::DatabaseId id() const { return id_; }
  [[nodiscard]] bool dropped() const { return dropped_; }
  // The disk changes one bit of a page.
  void rot(base::Random& random);
  // Every page is as it was written, and nothing has stopped the database.
  [[nodiscard]] bool sound() const;

  // For SimImages.
  void check_invariants() const;
  base::Status write_base();
  base::Status initialise(const pages::CreateDatabase& create, base::LogId id);
  base::Status place(base::LogId at, const pages::PageFile& file);
  base::Status recover(const std::vector<pages::RedoCandidate>& candidates, const pages::Adopt& adopt);

 private:
  using Pages = std::map<pages::PageNo, base::Bytes>;
  struct Transaction {
    LocalWork work;
    vfs::Grant grant;
    std::function<void(LocalResult)> done;
    LocalResult result;
    std::optional<pages::TxAbort> chain;  // what ends its chain, while one may be open
    bool killed = false;
    bool over = false;
    // The rest is for one that goes through the pipeline.
    vfs::PipelineMode mode = vfs::PipelineMode::kSafe;
    TxKind kind = TxKind::kWrite;
    vfs::Tip tip;
    Pages snapshot;
    std::uint64_t last_pending = 0;  // the newest operation in the layers of the tip; 0: none, or the pages have rotted
    bool is_on_pending = false;      // it does not know yet that these layers are published
    bool is_chain = false;
    bool is_resent = false;
    bool in_group = false;
    bool has_outcome = false;
    std::optional<base::Error> doomed;  // it has lost the write lock of the pipeline
  };
  using TransactionPtr = std::shared_ptr<Transaction>;  // shared by the steps of one transaction
  struct Writer {
    TransactionPtr transaction;
    base::Micros since = 0;
    bool committing = false;  // the log will decide, or an error will end it
    bool computed = false;    // its digest is known: no foreign transaction dooms it
    bool allowed = false;     // committed, and to be published
    std::optional<base::Error> doomed;
    base::Micros doomed_since = 0;  // others need not wait for it since then
  };
  // The pages of the first parts of a chain.
  struct Staged {
    base::Origin origin;
    std::uint32_t parts = 0;
    Pages changed;
  };
  // A transaction on its way into the log.
  struct Commit {
    TransactionPtr transaction;
    vfs::Submission submission;
    Pages changed;
    std::vector<vfs::ChangedPage> hashes;  // of these, for the pipeline
    pages::PageNo size_after = 0;
    std::vector<pages::TxPart> parts;
    std::size_t sent = 0;        // of the parts
    base::Micros pause_max = 0;  // between the parts
    std::size_t gives_up = 0;    // before this part; 0: never
  };
  using CommitPtr = std::shared_ptr<Commit>;  // shared by the steps of one commit

  // sim_turns.cc
  vfs::Pipeline::Parts pipeline_parts();
  [[nodiscard]] vfs::Pipeline::Files files() const;
  void go_on();
  void tell_pipeline_of_job();
  void queue_for_turn(const TransactionPtr& transaction);
  void doom_turn(const base::Error& why);
  void ask_lock(const TransactionPtr& transaction, const vfs::LockRequest& request);
  void end_turn(const TransactionPtr& transaction, vfs::Outcome outcome);
  void end_or_resend(const TransactionPtr& transaction, vfs::Outcome outcome);
  void begin_on(const TransactionPtr& transaction, const vfs::Tip& tip);
  void commit_on_tip(const TransactionPtr& transaction);
  void join_group(const CommitPtr& commit);
  void check_answer(const Transaction& transaction, const vfs::Commit& answer);
  void answered(const TransactionPtr& transaction, const vfs::Outcome& outcome);

  // sim_kinds.cc
  enum class Waited : std::uint8_t { kPublished, kFailed, kTimedOut };
  void await_base(const TransactionPtr& transaction, std::optional<base::Micros> timeout,
                  const std::function<void(Waited)>& then);
  void admit(const TransactionPtr& transaction);
  void run_statements(const TransactionPtr& transaction);
  void read_under_lock(const TransactionPtr& holder, const base::Task& then);
  void begin_commit(const TransactionPtr& transaction);
  void end_without_commit(const TransactionPtr& transaction);

  // sim_old_library.cc
  void take_lease(const TransactionPtr& transaction);
  void wait_for_writer(TransactionPtr transaction);
  void wake_waiters();
  void begin_write(TransactionPtr transaction);
  void unlock();
  void kill_old_library(const TransactionPtr& transaction, const vfs::Outcome& killed);
  void commit_under_new_lease(const TransactionPtr& transaction);
  base::Result<Pages> change(const LocalWork& work, std::size_t at);
  void commit(const TransactionPtr& transaction);
  void part_refused(const CommitPtr& commit, const base::Error& why);
  void send_final(const CommitPtr& commit);
  void decided(const CommitPtr& commit, const vfs::Outcome& outcome);
  void finish(const CommitPtr& commit);

  // sim_writer.cc
  static vfs::Outcome not_applied(base::Error why) { return {vfs::OutcomeKind::kNotApplied, {}, std::move(why)}; }
  // Who has WRITER or the turn.
  std::optional<Writer>& any_writer() { return writer_ ? writer_ : turn_; }
  base::Micros time_open(const LocalWork& work);
  void plan_chain(Commit& commit);
  void cut_into_parts(Commit& commit, std::uint32_t count);
  void make_careless(Commit& commit);
  void send_part(const CommitPtr& commit);
  void end_chain(Transaction& transaction);
  void kill(const TransactionPtr& transaction);
  void end(const TransactionPtr& transaction, vfs::Outcome outcome);
  void end_write(const TransactionPtr& transaction, vfs::Outcome outcome);

  // sim_image.cc
  base::Result<std::uint32_t> stage_now(base::ByteView payload);
  base::Status patch_pages(const std::vector<pages::Patch>& patches, Pages& changed);
  void try_publish();
  void publish_now();
  void take_parts(const base::Result<std::vector<base::SharedBytes>>& parts);
  void published(const base::Status& status);
  base::Status apply(const pages::PublishJob& job);
  base::Status apply(const pages::Replacement& state);
  [[nodiscard]] base::Status usable() const;
  base::Error stop(const std::string& why);
  // kDiverged when the page has other bytes than were written: then the database has stopped.
  base::Status check_page(pages::PageNo page);
  [[nodiscard]] std::size_t ids_per_page() const { return page_size_ / 8; }
  [[nodiscard]] std::vector<std::uint64_t> operations_in(const Pages& content) const;
  // The pages of a transaction, which leaves the database with `size` pages.
  void put(Pages changed, pages::PageNo size);
  // The digest that they would give.
  [[nodiscard]] std::uint64_t digest_with(const Pages& changed, pages::PageNo size) const;
  base::Status append_wal(base::LogId id, const Pages& changed, pages::PageNo size);
  void show(base::LogId id);

  const ImageParts parts_;
  vfs::OwnerGate*& gate_;
  const std::string name_;
  const base::DatabaseId id_;
  const std::uint32_t page_size_;
  base::Random random_;
  Pages pages_;  // 1..page_count
  pages::PageSums sums_;
  std::string diverged_;  // why it has stopped; "": it has not
  base::LogId applied_;
  base::LogId base_;
  base::Micros think_ = 0;
  std::uint32_t chain_ = 0;
  base::Micros chain_pause_ = 0;
  base::Micros part_time_ = 0;
  std::uint32_t staged_before_final_ = 0;
  bool dropped_ = false;
  bool applying_ = false;
  std::optional<Writer> writer_;
  std::vector<TransactionPtr> waiting_;
  std::optional<pages::PublishJob> job_;
  std::vector<base::SharedBytes> job_parts_;  // of its chain, as far as they were read; null: staged
  std::optional<Staged> staged_;
  Pages job_pages_;                          // what was staged for it
  std::optional<pages::Replacement> state_;  // instead of what job_ says
  std::function<void(base::Status)> job_done_;
  std::unique_ptr<base::File> wal_;
  std::uint64_t wal_end_ = 0;
  vfs::Pipeline pipeline_{pipeline_parts(), 0};
  std::deque<TransactionPtr> queue_;  // those that wait for the write lock, or have a reservation
  std::optional<Writer> turn_;
  base::Index owed_;  // a holder of WRITER has committed this entry, and may have left it to the applier
  int checkpoints_waiting_ = 0;
  bool job_is_own_ = false;  // the pipeline has proposed it
  bool was_idle_ = true;
  base::LogId last_answered_;
};

class SimImages final : public pages::ImageFactory {
 public:
  explicit SimImages(ImageParts parts) : parts_(std::move(parts)) {}
  void set_gate(vfs::OwnerGate* gate) { gate_ = gate; }
  base::Result<std::unique_ptr<pages::DatabaseImage>> create(const pages::CreateDatabase& create,
                                                             base::LogId id) override;
  base::Result<std::unique_ptr<pages::DatabaseImage>> open(const std::string& name, base::DatabaseId db,
                                                           std::uint32_t page_size,
                                                           const std::vector<pages::RedoCandidate>& candidates,
                                                           const pages::Adopt& adopt) override;
  base::Result<std::unique_ptr<pages::DatabaseImage>> place(const std::string& name, base::DatabaseId db,
                                                            base::LogId at, const pages::PageFile& file) override;
  base::Status remove_placed(const std::vector<std::string>& keep, base::DatabaseId after) override;
  base::Status set_aside(const std::string& name, const std::string& suffix) override;
  base::Result<base::LogId> recorded_base(const std::string& name) override;
  // CHECKs the write path of every image. Call it between two tasks.
  void check_invariants() const;
  // The open image of that name, or null. Valid until it is dropped or the node goes.
  [[nodiscard]] SimImage* find(const std::string& name) const;

 private:
  std::unique_ptr<pages::DatabaseImage> keep(const std::string& name, std::unique_ptr<SimImage> image);
  ImageParts parts_;
  vfs::OwnerGate* gate_ = nullptr;
  std::map<std::string, SimImage*> images_;
  std::vector<std::unique_ptr<SimImage>> all_;
};

}  // namespace sim
