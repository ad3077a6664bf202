// Pipeline: the write transactions of one database on this node, from the write lock to their publication (ARCHITECTURE 5.3).
//
//   lock() --> the write lock --> join() --> open group --> proposed --> committed --> published --> its members are answered
//                    ^              |
//                    +--------------+   the next transaction runs on the pending pages
//
// One entry is in flight. The group behind it is proposed when that one is published, so a failure leaves its
// successors surely not applied. The pipeline uses the lease for all of them. The answers may still have to wait for the holders
// of read leases (R24), but nothing else waits with them.
//
// It neither waits nor locks. Its owner calls every method under one mutex, then advance(), and runs what that returns
// outside the mutex.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/gathering.h"
#include "base/lane.h"
#include "vfs/pipeline/group.h"
#include "vfs/pipeline/write_lock.h"

namespace vfs {

class Pipeline {
 public:
  using Client = WriteLock::Client;
  using Calls = std::vector<base::Task>;
  using HashOf = std::function<std::uint64_t(pages::PageNo)>;  // of a published page

  // What the files of the database show.
  struct Files {
    base::LogId published;
    std::uint64_t digest = 0;
    pages::PageNo page_count = 0;
    WalIndexHeader header;
    bool held = false;    // somebody has WRITER
    bool wanted = false;  // a checkpoint waits for the pipeline to drain
    bool lent = false;    // an attached library that writes the -wal itself has WRITER
    base::Status usable;
  };
  struct Parts {
    base::DatabaseId db;
    std::string name;
    std::uint32_t page_size = 0;
    OwnerGate* gate = nullptr;
    base::Lane* loop = nullptr;
    // Runs a task under the owner's mutex, then advance(). Any thread. Does nothing once the pipeline is gone.
    std::function<void(const base::Task&)> enter;
  };

  // Group numbers begin after `first_number`. It must be higher than every number of an earlier owner of the node.
  Pipeline(Parts parts, std::uint64_t first_number)
      : parts_(std::move(parts)), numbered_(first_number), failed_through_(first_number) {}

  // --- connections ---
  // Asks for the write lock, or for a reservation. Errors: kBusy, kTimeout, kNoQuorum, and those of the lease.
  void lock(Client who, LockRequest request, const Files& files, WriteLock::Done done);
  // Ends the lock of `who` without a change, or its reservation, or its wait. Idempotent.
  void unlock(Client who) { lock_.release(who); }
  void note_work(base::Micros time) { lock_.note_work(time); }
  // kBusy: nothing can begin on what is pending.
  [[nodiscard]] base::Result<Tip> tip(const Files& files) const;
  // A page whose patch was made on other bytes than the page has (R11).
  [[nodiscard]] std::optional<pages::PageNo> damaged_page(const Change& change, const Files& files,
                                                          const HashOf& hash_of) const;
  // Ends the lock of `who` with its commit. `done` is called once. kAbsent only for a chain and for the executor.
  void join(Client who, Change change, const Files& files, const HashOf& hash_of, Group::Done done);
  // Calls `done` when the group is published or has failed. Until then it waits for no further member.
  void watch(std::uint64_t group, std::function<void(bool published)> done);

  // --- the files ---
  [[nodiscard]] const WriteLock& write_lock() const { return lock_; }
  // Who has the write lock. Null also during a reservation.
  [[nodiscard]] Client writer() const { return lock_.state() == WriteLock::State::kLocked ? lock_.holder() : nullptr; }
  [[nodiscard]] bool is_idle() const { return lock_.is_free() && groups_.empty(); }
  // Members of a published group wait for their answers, and keep their snapshots until then.
  [[nodiscard]] bool owes_answers() const { return unanswered_ > 0; }
  [[nodiscard]] std::size_t pending_frames() const;
  [[nodiscard]] std::uint64_t commit_waits() const { return commit_waits_; }  // watch() found its group pending
  [[nodiscard]] bool is_own(const pages::TxHeader& header) const;
  // Something else is about to be published. What is not proposed yet can never commit, and a reservation ends.
  void overtaken(const base::Error& why);
  // The entry in flight is committed, but could not be published. The node tries again later.
  void not_published(const base::Error& why);

  Calls advance(const Files& files);
  // CHECKs what holds after each advance(). The simulator calls it.
  void check_invariants() const;

 private:
  enum class Lease : std::uint8_t { kUnused, kAsked, kAwaited /* not given at once */, kInUse, kReleasing };

  [[nodiscard]] base::Error error(base::Code code, const std::string& text) const;
  [[nodiscard]] std::uint64_t hash_at_tip(pages::PageNo page, const Files& files, const HashOf& hash_of) const;
  [[nodiscard]] std::uint64_t tip_digest(const Files& files) const;
  [[nodiscard]] pages::PageNo tip_size(const Files& files) const;
  [[nodiscard]] bool admits(const Files& files) const;
  [[nodiscard]] bool needs_lease() const;
  void settle_first(const Files& files);

  // pipeline_lock.cc
  void serve_waiters(const Files& files);
  bool prepare_grant(const Files& files);
  void grant(WriteLock::Waiter waiter, const Files& files);
  void end_overdue_waits(const Files& files);
  [[nodiscard]] base::Error overdue_error(const Files& files, bool busy_elsewhere) const;
  void refuse(std::vector<WriteLock::Waiter> waiters, const base::Error& why);
  [[nodiscard]] bool is_behind(const Files& files) const { return files.published.index < grant_.apply_through.index; }

  [[nodiscard]] base::Micros proposal_due(const Group& group) const;
  void propose_first(const Files& files);
  void expire_successors();
  void decided(std::uint64_t group, Outcome outcome);
  void answer(Group& group, const Commit& commit, std::uint64_t digest_of_files);
  void acknowledge(Group& group, const Files& files);
  void fail_from(std::size_t first, const base::Error& why);
  void use_lease();
  void leased(const base::Result<Grant>& grant);
  void release_lease();
  void advance_at(base::Micros time);

  const Parts parts_;
  Calls calls_;
  WriteLock lock_;
  std::deque<Group> groups_;  // the first one may be in flight
  std::uint64_t numbered_;
  std::uint64_t failed_through_;  // no group up to this one counts as published
  std::uint64_t commit_waits_ = 0;
  std::size_t unanswered_ = 0;  // groups
  base::Gathering gathering_;
  Lease lease_ = Lease::kUnused;
  Grant grant_;
  bool lease_is_lost_ = false;   // grant_ will not do for the next proposal
  bool lease_is_spent_ = false;  // a transaction has begun under it. Leases decides whether another one may
  bool wrote_ = false;           // the last user of the lease did
  bool lent_ = false;            // Files::lent
  base::Micros leased_at_ = 0;
  base::Micros resend_until_ = 0;  // the free lock waits for the writer of an absent chain; 0: it does not
  bool just_published_ = false;
  std::set<base::Micros> timers_;
};

}  // namespace vfs
