// DatabaseImpl: vfs::Database on a SQLite file (vfs/image/database.h describes what it promises). By operation:
//   database_impl.cc    state, status, drop, close               publish.cc        the applier
//   database_writer.cc  WRITER                                   checkpoint.cc     SQLite's own checkpoint, three syncs
//   database_digest.cc  the committed state and its hashes       sync_point.cc     base in .sums, WAL restarts
//   database_view.cc    a state for snapshots and backups        recovery.cc       create, open, position by digest
//   rest.cc             files that nobody uses are closed        rot.cc            pages with other bytes than were written
//   database_pipeline.cc  the pipeline of writers                ../old_library/     libraries without private WALs
//   ../repair/          files that were deleted or replaced          ../large/         staged frames, checkpoints in steps
//
// These classes own parts of its state: Pipeline (the write lock and the pending transactions), WalLock (WRITER), FileUse (open or
// at rest), Backfill (how far checkpoints have come), OwnFiles (which files are its own) and OldLibraryWriter.
//
// Mutexes: mutex_ guards the state, and is never held during I/O, a SQLite call or a wait. sums_mutex_ orders the
// writers of `.sums` and is held during their syncs; they are the maintenance lane and whoever restarts the WAL, and
// nobody else waits for it. Take sums_mutex_ before mutex_.
#pragma once

#include <atomic>
#include <deque>
#include <optional>
#include <set>
#include <thread>

#include "base/mutex.h"
#include "base/sqlite_handle.h"
#include "vfs/image/backfill.h"
#include "vfs/image/database.h"
#include "vfs/image/file_use.h"
#include "vfs/image/internal.h"
#include "vfs/image/keeper.h"
#include "vfs/image/page_view.h"
#include "vfs/image/wal_index.h"
#include "vfs/image/wal_lock.h"
#include "vfs/image/wal_room.h"
#include "vfs/image/wal_writer.h"
#include "vfs/large/frames.h"
#include "vfs/repair/own_files.h"

namespace vfs {

// Bytes. Smaller files are read as a whole in no time when they are opened, whatever their time says.
inline constexpr std::uint64_t kSmallFile = std::uint64_t{4} << 20;
// How long maintenance waits for WRITER. Transactions that wait for a quorum keep the pipeline busy for milliseconds.
inline constexpr base::Micros kWriterWaitMax = 500 * base::kMillisecond;

class DatabaseImpl final : public Database, private InternalHooks {
 public:
  explicit DatabaseImpl(DatabaseParams params);
  // Without close(), recovery repairs everything, as after a crash. Waits for posted work.
  ~DatabaseImpl() override;

  // --- recovery.cc; before the object is shared ---
  base::Status create_files(base::LogId id, const pages::CreateDatabase& create);
  base::Status set_stranger_aside();
  base::Status recover(const std::vector<RedoCandidate>& candidates, const pages::Adopt& adopt);

  // --- rest.cc ---
  // Before the object is shared, instead of recover(). False: the files have to be opened.
  bool start_at_rest(const std::vector<RedoCandidate>& candidates);
  std::optional<base::Micros> idle_since() override;
  void rest() override;
  bool will_rest() override;
  base::Status wake() override;
  base::Status attach_open(Connection& connection) override;
  bool resting() override;
  bool is_open() override;

  // --- pages::DatabaseImage ---
  void publish(pages::PublishJob job, std::function<void(base::Status)> done) override;
  void stage(const base::SharedBytes& part, const pages::StageDone& done) override;
  void unstage() override;
  void sync_point(std::function<void(base::Result<base::LogId>)> done) override;
  void checkpoint(std::function<void(base::Status)> done) override;
  void view(std::function<void(base::Result<std::shared_ptr<pages::PageView>>)> done) override;
  void hashes(std::function<void(base::Result<pages::PageSums>)> done) override;
  void recheck(std::vector<pages::PageNo> pages, std::function<void(base::Result<bool>)> done) override;
  void replace(pages::Replacement state, std::function<void(base::Status)> done) override;
  void doom_local_writer(const base::Error& reason) override;
  bool doom_overdue_writer(const pages::Overdue& overdue, const base::Error& reason) override;
  std::optional<LockHolder> lock_holder() override;
  void note_work(const LockHolder& holder, base::Micros time) override;
  bool doom_holder(const LockHolder& holder, const base::Error& reason) override;
  std::optional<std::vector<OldReader>> old_readers() override;
  void drop(std::function<void(base::Status)> done) override;
  pages::ImageStatus status() override;

  // --- Database ---
  void close(base::Micros deadline) override;
  bool has_ended() override;
  void check_files() override;
  const DatabaseParams& params() const override { return params_; }
  std::string file_path() const override { return path_; }
  void make_room() override;
  base::Status attach(Connection& connection) override;
  void detach(Connection& connection) override;
  base::Result<Tip> lock(Connection& connection, const LockRequest& request, const LockWait& wait) override;
  base::Result<Tip> tip(Connection& /*connection*/, const GiveUp& /*give_up*/) override { return current_tip(); }
  void unlock(Connection& connection) override;
  bool await_group(Connection& connection, std::uint64_t group, base::Micros deadline, const GiveUp& give_up) override;
  Commit commit(Connection& connection, Change change, const GiveUp& give_up) override;
  base::Origin new_origin(Connection& /*connection*/) override { return params_.gate->new_origin(params_.id); }
  void submit_part(Connection& /*connection*/, pages::TxPart part, base::Micros deadline,
                   std::function<void(base::Status)> done) override {
    params_.gate->submit_part(std::move(part), deadline, std::move(done));
  }
  void abort_chain(Connection& /*connection*/, const pages::TxAbort& chain) override {
    params_.gate->abort_chain(chain);
  }
  void ask_lock(Connection& connection, const LockRequest& request, WriteLock::Done done) override;
  void watch_group(std::uint64_t group, std::function<void(bool)> done) override;
  void join_group(Connection& connection, Change change, Group::Done done) override;
  base::Result<Tip> current_tip() override;
  base::Status run_checkpoint(CheckpointMode mode, base::Micros deadline) override;
  void ask_checkpoint(CheckpointMode mode, std::function<void(base::Status)> done) override;

  // --- OldLibraryAccess ---
  base::Status lock_writer_after(Connection& connection, base::LogId through, base::Micros deadline) override;
  void unlock_writer(Connection& connection) override;
  CommittedState committed_state() override;
  base::Status committed_page(pages::PageNo page, base::MutableByteView out) override;
  std::uint64_t digest_with(const ChangedPages& changed, pages::PageNo size_after) override;
  void commit_allowed(Connection& connection, base::LogId id, std::uint64_t digest_after, pages::PageNo size_after,
                      ChangedPages changed) override;
  base::Status wal_restarted(std::uint32_t salt1, std::uint32_t salt2) override;
  std::uint64_t page_hash(pages::PageNo page) override;
  std::optional<pages::PublishJob> next_transaction() override;

 private:
  using Holder = WalLock::Holder;
  using Parked = WalLock::Parked;
  using Files = FileUse::State;

  // A transaction whose frames are being written into the WAL. Shared by the tasks that do it, one after the other.
  struct Publication;
  using PublicationPtr = std::shared_ptr<Publication>;
  // Counts the posted tasks that still exist, whether they have run or not.
  // The object and the tasks share it, because either may live longer.
  struct Outstanding {
    base::Mutex mutex;
    base::CondVar gone;
    int count GUARDED_BY(mutex) = 0;
    bool closed GUARDED_BY(mutex) = false;  // the object is being destroyed
  };
  class Ticket;
  // A thread that waits in commit(). It publishes the pipeline's entry itself, which saves waking the apply lane.
  struct Committer {
    const std::thread::id thread = std::this_thread::get_id();
    base::CondVar woken;
    std::optional<Commit> result;  // guarded by mutex_, as `work` is
    PublicationPtr work;
  };

  // --- InternalHooks ---
  int shm_mapped() override;
  bool internal_lock_writer() override;
  void internal_unlock_writer() override;
  void internal_wrote(std::uint64_t offset, std::uint64_t size) override {
    backfill_.wrote(keeper_.database_fd(), offset, size);
  }

  // database_impl.cc
  base::Status usable() const REQUIRES(mutex_);
  void hand_over() REQUIRES(mutex_);
  [[nodiscard]] std::optional<LockHolder> find_lock_holder() const REQUIRES(mutex_);
  void doom_writer(const base::Error& reason) REQUIRES(mutex_);
  void account(base::LogId id, pages::PageNo size_after, const ChangedPages& changed) REQUIRES(mutex_);
  std::uint64_t digest_if(const ChangedPages& changed, pages::PageNo size_after) const REQUIRES(mutex_);
  void fail_parked(base::Code code, const std::string& why) REQUIRES(mutex_);
  // Waits for WRITER until `deadline`. True: maintenance has it.
  bool lock_for_maintenance(base::Micros deadline);
  void unlock_for_maintenance();
  void post(base::Lane* lane, std::function<void()> work);
  // For an answer that is awaited: as long as it exists, it counts like a posted task.
  std::shared_ptr<Ticket> ticket();
  // Runs `work` unless the object is being destroyed, which waits for it.
  static void while_alive(const std::shared_ptr<Outstanding>& outstanding, const std::function<void()>& work);
  // False: some still exist at the deadline.
  bool wait_for_tickets(base::Micros deadline);
  template <class Outcome>
  void report(std::function<void(Outcome)> done, Outcome outcome) {
    params_.loop->post([done = std::move(done), outcome = std::move(outcome)] { done(outcome); });
  }
  base::Error named(base::Error error) const;
  void let_files_go();
  void count_as_closed();
  void close_wal();
  void set_state(pages::ImageState state, const std::string& why) REQUIRES(mutex_);

  // database_pipeline.cc
  class Listed;
  Pipeline::Parts pipeline_parts();
  Pipeline::Files files() REQUIRES(mutex_);
  // Lets the pipeline do what has become possible. Call it after a change that it may be waiting for.
  void go_on() EXCLUDES(mutex_);
  void go_on(base::MutexLock& lock) RELEASE(mutex_);
  base::Status promise_room(const Change& change, bool may_block);
  void add_to_pipeline(Connection& connection, Change change, const base::Status& room, Group::Done done);
  void refuse_damaged(pages::PageNo page, Group::Done done);
  bool give_to_committer(const PublicationPtr& publication) REQUIRES(mutex_);
  void publish_here(const PublicationPtr& publication);
  Connection* any_writer() const REQUIRES(mutex_);
  bool is_free() const REQUIRES(mutex_) { return wal_lock_.is_free() && pipeline_.is_idle(); }

  // rest.cc
  class Move;
  bool is_unused() const REQUIRES(mutex_);
  void rest_now();
  bool empty_wal();
  void close_files();
  // Waits while another thread opens the files.
  bool is_at_rest();

  // ../repair/file_repair.cc
  struct Comparison {
    pages::PageNo next;
    pages::PageNo last;
    std::vector<pages::PageNo> suspects;
  };
  bool owns_names();
  base::Status with_loss_shown(const std::string& loss, const std::function<base::Status()>& repair);
  base::Status repair_files();
  base::Status repair_idle_files();
  base::Status repair_open_files(const std::string& loss);
  base::Result<WalIndexHeader> copy_open_files();
  base::Status change_files(const WalIndexHeader& header);
  base::Status open_copies(const WalIndexHeader& header);
  // True: the names do not lead to the files that are open.
  bool repair_at_close();
  bool wal_has_all(const std::vector<pages::PageNo>& pages);
  void compare_pages();
  bool has_foreign_version();
  // kBusy, kDiverged: the file has another version than the node has left, and its pages are not known to be right.
  base::Status check_version();

  // publish.cc; WRITER held
  void run_publish(const PublicationPtr& publication);
  void next_part(const PublicationPtr& publication);
  void end_or_go_on(const PublicationPtr& publication, const base::Status& status);
  base::Status append_part(Publication& publication);
  void end_publish(const Parked& parked, base::Status status);
  base::Status begin(Publication& publication);
  base::Result<std::unique_ptr<Frames>> begin_frames(const base::Origin& origin);
  base::Status append(Frames& frames, const std::vector<pages::Patch>& patches);
  base::Status finish(Publication& publication);
  void replace_next(const PublicationPtr& publication);
  base::Status append_replacement(Publication& publication);
  base::Status add_frame(Frames& frames, pages::PageNo page);
  base::Status commit_frames(Publication& publication, std::uint64_t digest, pages::PageNo size);
  void begin_publish(Parked parked) REQUIRES(mutex_);
  void post_publish(Parked parked) REQUIRES(mutex_);
  base::Result<WalIndexHeader> sound_header();
  base::Result<WalIndexHeader> writable_header();
  base::Result<WalIndexHeader> start_wal(WalIndexHeader header);
  base::Status patch_page(const pages::Patch& patch, base::MutableByteView image);
  base::Status read_committed(const WalIndexHeader& header, pages::PageNo page, base::MutableByteView out,
                              FrameNo first = 1);
  base::Status checked_page(pages::PageNo page, base::MutableByteView out, bool as_readers);

  // ../large/stage.cc
  base::Status lock_for_staging();
  // Null: nothing of this chain is staged.
  base::Result<std::unique_ptr<Frames>> stage_locked(base::ByteView payload);
  // With WRITER. Null: there are none of this chain that can be continued. Others are discarded.
  std::unique_ptr<Frames> take_staged(const base::Origin& origin);

  // ../large/checkpoint_steps.cc. A step returns true if the checkpoint has come further, and goes on.
  [[nodiscard]] bool much_is_left();
  [[nodiscard]] bool wal_is_oversized() const;
  base::Result<bool> copy_step();
  base::Result<bool> empty_long_wal();
  bool cut_step(base::Micros writer_deadline);
  void cut_wal_in_steps();
  [[nodiscard]] bool is_staging();

  // rot.cc
  void found_rot(pages::PageNo page, std::uint64_t hash, const std::string& why) REQUIRES(mutex_);
  base::Result<bool> recheck_now(const std::vector<pages::PageNo>& pages);
  base::Result<bool> recheck_locked(const std::vector<pages::PageNo>& pages);

  // database_view.cc; maintenance lane
  base::Result<std::shared_ptr<pages::PageView>> view_now();
  base::Result<std::shared_ptr<pages::PageView>> try_view(base::Connection& connection,
                                                          std::unique_ptr<WalIndex>& index);
  [[nodiscard]] bool is_quiet() const REQUIRES(mutex_);
  void end_views();

  // sync_point.cc; maintenance lane, close()
  base::Result<base::LogId> sync_point_now();
  base::Status sync_wal();
  base::Status require_syncs_ok();
  base::Status require_synced_log();
  void note_failed_sync();

  // checkpoint.cc; maintenance lane, close()
  base::Status hold_log(base::Micros deadline);
  // True: more steps follow.
  base::Result<bool> checkpoint_step(base::Micros writer_deadline, CheckpointMode mode = CheckpointMode::kPassive);
  base::Result<bool> checkpoint_locked(bool truncates);
  void checkpoint_in_steps(CheckpointMode mode, const std::function<void(base::Status)>& done);
  base::Result<bool> write_database(const std::function<base::Result<bool>()>& write);
  [[nodiscard]] std::uint64_t wal_file_size() const;
  base::Status truncate_wal();
  base::Result<bool> backfill(int mode);
  base::Result<bool> backfill_rest();
  [[nodiscard]] bool applier_fills_wal();

  // recovery.cc
  base::Status open_internal_connection();
  base::Status open_wal_state();
  base::Status find_position(pages::SumsFile::Loaded& loaded, const std::vector<RedoCandidate>& candidates,
                             bool all_pages, const pages::Adopt& adopt);
  base::Result<bool> is_untouched(const pages::SumsRecord& record);
  [[nodiscard]] bool is_as_closed(const pages::SumsRecord& record) const;
  // For files of at least `size_min` bytes. False: not recorded.
  bool record_closed(std::uint64_t size_min);
  base::Status remember_salts();
  base::Status write_initial(const pages::CreateDatabase& create);
  pages::PageNo size_on_disk(const WalIndexHeader& header) const;

  const DatabaseParams params_;
  const std::string path_;
  OwnFiles own_files_{params_};
  std::optional<Comparison> comparison_;  // of the file with the hashes; maintenance lane and close()

  // Set while the files are opened; constant until they rest. The order matters:
  // the connection is closed before the keeper closes its descriptors.
  Keeper keeper_;
  base::Connection connection_;
  std::unique_ptr<WalIndex> index_;  // the holder of WRITER uses the pages in it
  int wal_fd_ = -1;
  int wal_writeback_fd_ = -1;  // the same file; nobody syncs this one
  Backfill backfill_;          // maintenance lane and close()
  WalRoom wal_room_;           // the holder of WRITER uses it
  bool started_ = false;       // false while the files are opened: the internal connection may always take WRITER
  // The result of the keeper's acquire(), which runs inside the first read of the internal connection.
  base::Status keeper_status_;

  base::Mutex sums_mutex_;
  std::unique_ptr<pages::SumsFile> sums_file_ GUARDED_BY(sums_mutex_);

  base::Mutex mutex_;
  base::CondVar changed_;  // wal_lock_, files_, applied_ or state_ changed
  WalLock wal_lock_ GUARDED_BY(mutex_);
  std::unique_ptr<Frames> staged_ GUARDED_BY(mutex_);   // of an open chain, while nobody works on them
  base::LogId checkpoint_asked_at_ GUARDED_BY(mutex_);  // applied_, when staging last asked for a checkpoint
  bool staging_awaits_checkpoint_ GUARDED_BY(mutex_) = false;
  std::atomic<int> queued_checkpoints_{0};      // passive ones that somebody waits for
  std::atomic<bool> wal_has_dead_tail_{false};  // much of the file may lie behind the last committed frame
  OldLibraryWriter old_library_ GUARDED_BY(mutex_);
  std::set<Connection*> attached_ GUARDED_BY(mutex_);
  std::vector<std::weak_ptr<WalView>> views_ GUARDED_BY(mutex_);
  pages::PageSums sums_ GUARDED_BY(mutex_);
  base::LogId applied_ GUARDED_BY(mutex_);
  base::LogId published_ GUARDED_BY(mutex_);  // the last transaction that was not the pipeline's
  base::LogId base_ GUARDED_BY(mutex_);
  pages::ImageState state_ GUARDED_BY(mutex_) = pages::ImageState::kOk;
  std::string state_reason_ GUARDED_BY(mutex_);
  bool only_rot_ GUARDED_BY(mutex_) =
      false;  // it has stopped because of rotten pages, and sums_ has the hashes of their bytes
  bool names_gone_ GUARDED_BY(mutex_) = false;  // dropped, but its files are still open
  bool stopping_ GUARDED_BY(mutex_) = false;
  bool closed_ GUARDED_BY(mutex_) = false;
  bool sync_failed_ GUARDED_BY(mutex_) = false;  // R13: a failed sync is never tried again
  FileUse files_ GUARDED_BY(mutex_);
  std::string loss_ GUARDED_BY(mutex_);  // for status: which file has lost its name
  base::Micros loss_at_ GUARDED_BY(mutex_) = 0;

  const std::shared_ptr<Outstanding> outstanding_ = std::make_shared<Outstanding>();
  Pipeline pipeline_ GUARDED_BY(mutex_);
  WalIndexHeader header_ GUARDED_BY(mutex_);            // of the state that applied_ names
  const char* committer_kind_ GUARDED_BY(mutex_) = "";  // for status: who joined the pipeline last
  std::vector<Committer*> committers_ GUARDED_BY(mutex_);
};

// While it exists, one thread opens or closes the files. If memory runs out in between, nobody uses the database any more: others would wait for
// ever (R2). The next start recovers it.
class DatabaseImpl::Move {
 public:
  explicit Move(DatabaseImpl& database) : database_(database) {}
  ~Move() {
    if (over_) return;
    const base::MutexLock lock(database_.mutex_);
    if (database_.files_.state() == Files::kMoving) database_.files_.end_move(Files::kOpen);
    database_.stopping_ = true;
    database_.changed_.notify_all();
  }
  Move(const Move&) = delete;
  Move& operator=(const Move&) = delete;
  void over() { over_ = true; }

 private:
  DatabaseImpl& database_;
  bool over_ = false;
};

}  // namespace vfs
