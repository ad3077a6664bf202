// AttachedDatabase: a database of another process's node, as the shim of this process sees it (vfs/process/attached.h). SQL threads.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <thread>

#include "base/mutex.h"
#include "vfs/process/attached.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {

class AttachedDatabase final : public ShimDatabase {
 public:
  AttachedDatabase(Owner& owner, DatabaseParams params) : owner_(owner), params_(std::move(params)) {}

  // --- ShimDatabase ---
  const DatabaseParams& params() const override { return params_; }
  std::string file_path() const override { return params_.dir + "/" + params_.name; }
  base::Status attach(Connection& connection) override;
  void detach(Connection& connection) override;
  void let_checkpoint_end() override {}  // the owner waits for it
  base::Status run_checkpoint(base::Micros deadline) override { return owner_.checkpoint(params_.name, deadline); }
  // The owner answers in time, so `give_up` is not asked.
  base::Result<Tip> take_turn(Connection& connection, const TurnWish& wish, const GiveUp& give_up) override;
  base::Result<Tip> tip(Connection& connection) override;
  void end_turn(Connection& connection) override;
  bool await_group(Connection& connection, std::uint64_t group, base::Micros deadline, const GiveUp& give_up) override;
  Commit commit(Connection& connection, Change change, const base::Task& pass_on, const GiveUp& give_up) override;
  bool is_attached() const override { return true; }

  // For the parts of a chain: the line of the connection that has the turn, or null.
  OwnerLine* writing_line();

 private:
  // For use outside the mutex: no other connection can take this line then.
  OwnerLine& line_of(const Connection& connection);

  Owner& owner_;
  const DatabaseParams params_;
  base::Mutex mutex_;
  std::map<const Connection*, std::unique_ptr<OwnerLine>> lines_ GUARDED_BY(mutex_);
  // The reader for whose line the owner has reserved the turn. That line is not in use.
  const Connection* expected_ GUARDED_BY(mutex_) = nullptr;
  std::thread::id expected_thread_ GUARDED_BY(mutex_);
  const Connection* writer_ GUARDED_BY(mutex_) = nullptr;  // the last one that got the turn
};

}  // namespace vfs
