// The write transaction of one line, for the files of AttachedWriters. Loop lane; doom() and the questions of vfs::Connection on any thread.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "base/os/posix_env.h"
#include "server/service/attached_writers.h"
#include "vfs/activity/client.h"

namespace server {

// For what nothing announces: the end of the last transaction at a stop, and the outcome of a commit in doubt.
inline constexpr base::Micros kLookAgain = base::kMillisecond;

inline base::Error no_write() {
  return base::make_error(base::Code::kLeaseLost,
                          "the owner of the node knows of no open write transaction on this connection; it was not "
                          "applied, run it again");
}

class AttachedWriters::Writer final : public vfs::Connection {
 public:
  enum class State : std::uint8_t {
    kAsking,
    kReserved,
    kLocked,  // it has got the write lock. A doomed transaction has lost it since
  };
  // Of a library that writes the -wal itself.
  struct OldLibrary {
    vfs::Grant grant;
    bool owns_lease = false;  // else the pipeline has the lease for it
    // Another transaction came first while this one waited, and this one has not tried to commit.
    bool found_old_snapshot = false;
    base::LogId committed;
    std::uint64_t digest_after = 0;  // of the commit that is under way
    pages::PageNo size_after = 0;
    vfs::ChangedPages changed;
    Answered answer;
  };

  Writer(std::uint64_t of_line, std::shared_ptr<vfs::Database> of)
      : line(of_line), database(*of), held_(std::move(of)) {}
  void doom(const base::Error& reason) override {
    const base::MutexLock lock(mutex_);
    if (!doomed_) doomed_ = reason;
  }
  bool is_executor() const override { return false; }
  bool is_committing() const override { return committing.load() || base::now() < next_part_by.load(); }
  const char* kind() const override { return "attached process"; }
  vfs::HolderName holder_name() const override { return {vfs::activity_id(ticket), line}; }
  std::optional<base::Error> doomed() {
    const base::MutexLock lock(mutex_);
    return doomed_;
  }

  std::uint64_t line;  // 0: it is held for a commit in doubt
  vfs::Database& database;
  State state = State::kAsking;
  base::Origin ticket;
  std::optional<pages::TxAbort> chain;  // what ends the parts that it has sent (R15)
  bool gone = false;                    // the line was closed
  std::atomic<bool> committing{false};
  std::atomic<Micros> next_part_by{0};  // until then its chain counts as a commit that runs
  vfs::LockRequest request;             // the last one
  Answered refused;                     // set while that request is queued
  std::unique_ptr<OldLibrary> old;

 private:
  const std::shared_ptr<vfs::Database> held_;  // keeps `database` alive after a drop
  base::Mutex mutex_;
  std::optional<base::Error> doomed_ GUARDED_BY(mutex_);
};

}  // namespace server
