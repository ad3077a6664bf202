// The write transaction of one line, for the files of AttachedWriters. Loop lane; doom() and the questions of vfs::Connection on any thread.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "server/service/attached_writers.h"

namespace server {

// Somebody else has WRITER or the lease: look again after this time.
inline constexpr base::Micros kLookAgain = base::kMillisecond;

inline base::Error no_write() {
  return base::make_error(base::Code::kLeaseLost,
                          "the owner of the node knows of no open write transaction on this connection; it was not "
                          "applied, run it again");
}

inline base::Error busy(const vfs::Database& database) {
  return base::make_error(base::Code::kBusy, "another transaction writes to " + database.params().name);
}

// The name of a line in the queue of its database is the address of its place. A writer keeps it until its end.
struct AttachedWriters::Place {
  std::shared_ptr<vfs::WriterQueue> queue;
};

class AttachedWriters::Writer final : public vfs::Connection {
 public:
  Writer(std::uint64_t of_line, vfs::Database& of, std::shared_ptr<Place> at)
      : line(of_line), database(of), place(std::move(at)) {}
  void doom(const base::Error& reason) override {
    const base::MutexLock lock(mutex_);
    if (!doomed_) doomed_ = reason;
  }
  bool is_executor() const override { return false; }
  bool is_committing() const override { return committing.load(); }
  bool others_wait() override { return place->queue->is_waited_for(); }
  const char* kind() const override { return "attached process"; }
  std::optional<base::Error> doomed() {
    const base::MutexLock lock(mutex_);
    return doomed_;
  }

  std::uint64_t line;  // 0: it is held for a commit in doubt
  vfs::Database& database;
  const std::shared_ptr<Place> place;
  std::optional<vfs::TurnWish> wish;  // empty: its library writes the -wal itself
  base::Origin ticket;
  std::optional<pages::TxAbort> chain;  // what ends the parts that it has sent (R15)
  unsigned rounds = 0;                  // of take_turn()
  bool in_turn = false;                 // the others of the queue wait until it ends
  bool locked = false;                  // it has the turn, or WRITER
  bool gone = false;                    // the line was closed
  std::atomic<bool> committing{false};

  // --- of a library that writes the -wal itself ---
  vfs::Grant grant;
  base::LogId committed;
  std::atomic<bool> heard{false};  // the node has answered about the lease
  std::uint64_t digest_after = 0;  // of the commit that is under way
  pages::PageNo size_after = 0;
  std::vector<std::pair<pages::PageNo, std::uint64_t>> changed;
  Answered answer;

 private:
  base::Mutex mutex_;
  std::optional<base::Error> doomed_ GUARDED_BY(mutex_);
};

}  // namespace server
