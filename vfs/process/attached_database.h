// AttachedDatabase: a database of another process's node, as the shim of this process sees it (vfs/process/attached.h). SQL threads.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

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
  base::Status try_lock_writer(Connection& connection) override;
  bool let_checkpoint_end() override { return false; }  // the owner waits for it
  base::Status lock_writer_after(Connection& connection, base::LogId through, base::Micros deadline) override;
  void unlock_writer(Connection& connection) override;
  base::Status run_checkpoint(base::Micros deadline) override { return owner_.checkpoint(params_.name, deadline); }
  CommittedState committed_state() override;
  base::Status committed_page(pages::PageNo page, base::MutableByteView out) override;
  std::uint64_t digest_with(const std::vector<std::pair<pages::PageNo, std::uint64_t>>& changed,
                            pages::PageNo size_after) override;
  void commit_allowed(Connection& connection, base::LogId id, std::uint64_t digest_after, pages::PageNo size_after,
                      std::vector<std::pair<pages::PageNo, std::uint64_t>> changed) override;
  base::Status wal_restarted(std::uint32_t salt1, std::uint32_t salt2) override;
  base::Status reserve_wal(std::uint64_t end) override;
  void wrote_wal(Writeback&, std::uint64_t, std::uint64_t) override {}
  void cut_wal() override {}  // the owner does it when it checkpoints
  // Only the owner makes the file shorter: it would not notice.
  bool may_truncate_wal() override { return false; }
  bool is_attached() const override { return true; }
  bool expect_write(Connection& connection, base::Micros patience) override;
  void only_read(Connection& connection) override;

  // --- the part of the Gate that belongs to the open write transaction ---
  base::Result<Grant> lease();
  Outcome commit(const Submission& submission);
  OwnerLine* writing_line();

 private:
  // For use outside the mutex: no other connection can take this line then.
  OwnerLine& line_of(const Connection& connection);
  // The one write transaction that this process has open.
  struct Write {
    ShimConnection* connection = nullptr;
    OwnerLine* line = nullptr;
    std::thread::id thread;
    WriteBegun begun;
    bool lease_taken = false;  // the shim has asked for it once
    bool committed = false;
    std::map<pages::PageNo, std::uint64_t> before;  // hashes of the images that committed_page() has given
    std::vector<ChangedPage> changed;
  };

  Owner& owner_;
  const DatabaseParams params_;
  base::Mutex mutex_;
  std::map<const Connection*, std::unique_ptr<OwnerLine>> lines_ GUARDED_BY(mutex_);
  // The reader for whose line the owner has reserved WRITER. That line is not in use.
  const Connection* expected_ GUARDED_BY(mutex_) = nullptr;
  std::thread::id expected_thread_ GUARDED_BY(mutex_);
  // Set and reset under the mutex; in between it belongs to the thread that writes.
  Write write_;
  bool taken_ GUARDED_BY(mutex_) = false;
  std::uint64_t wal_size_ = 0;  // the -wal is at least this long; of the writer
};

}  // namespace vfs
