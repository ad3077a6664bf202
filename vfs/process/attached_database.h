// AttachedDatabase: a database of another process's node, as the shim of this process sees it (vfs/process/attached.h). SQL threads.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "vfs/process/attached.h"

namespace vfs {

class AttachedDatabase final : public ShimDatabase {
 public:
  AttachedDatabase(Owner& owner, DatabaseParams params) : owner_(owner), params_(std::move(params)) {}

  // --- ShimDatabase ---
  const DatabaseParams& params() const override { return params_; }
  std::string file_path() const override { return params_.dir + "/" + params_.name; }
  base::Status attach(Connection& connection) override;
  void detach(Connection& connection) override;
  base::Status run_checkpoint(CheckpointMode mode, base::Micros deadline) override {
    return owner_.checkpoint(params_.name, mode, deadline);
  }
  base::Result<Tip> lock(Connection& connection, const LockRequest& request, const LockWait& wait) override;
  base::Result<Tip> tip(Connection& connection, const GiveUp& give_up) override;
  void unlock(Connection& connection) override;
  // The owner answers these two in time, so `give_up` is not asked.
  bool await_group(Connection& connection, std::uint64_t group, base::Micros deadline, const GiveUp& give_up) override;
  Commit commit(Connection& connection, Change change, const GiveUp& give_up) override;
  base::Origin new_origin(Connection& connection) override;
  void submit_part(Connection& connection, pages::TxPart part, base::Micros deadline,
                   std::function<void(base::Status)> done) override;
  void abort_chain(Connection& connection, const pages::TxAbort& chain) override;
  bool is_attached() const override { return true; }

 private:
  // For use outside the mutex: no other connection can take this line then.
  OwnerLine& line_of(const Connection& connection);

  Owner& owner_;
  const DatabaseParams params_;
  base::Mutex mutex_;
  std::map<const Connection*, std::unique_ptr<OwnerLine>> lines_ GUARDED_BY(mutex_);
  // In a single-threaded process: the reader whose line has a reservation. That line is not in use.
  const Connection* reader_ GUARDED_BY(mutex_) = nullptr;
};

}  // namespace vfs
