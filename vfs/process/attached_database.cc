// Writing in a process that is attached to a node.
#include "vfs/process/attached_database.h"

#include <algorithm>
#include <utility>

#include "pages/sums.h"
#include "vfs/image/wal_index.h"

namespace vfs {
namespace {

constexpr std::uint64_t kWalStep = std::uint64_t{256} << 10;  // the -wal grows by at least this

base::Error ended() {
  return base::make_error(base::Code::kLeaseLost, "this process has no open write transaction; nothing was written");
}

}  // namespace

base::Status AttachedDatabase::attach(Connection& connection) {
  auto line = owner_.line(params_.name);
  const base::MutexLock lock(mutex_);
  lines_[&connection] = std::move(line);
  return base::ok();
}

void AttachedDatabase::detach(Connection& connection) {
  unlock_writer(connection);
  std::unique_ptr<OwnerLine> closed;  // outside the mutex
  const base::MutexLock lock(mutex_);
  if (expected_ == &connection) expected_ = nullptr;
  const auto it = lines_.find(&connection);
  if (it == lines_.end()) return;
  closed = std::move(it->second);
  lines_.erase(it);
}

base::Status AttachedDatabase::try_lock_writer(Connection& connection) {
  OwnerLine* line = nullptr;
  {
    const base::MutexLock lock(mutex_);
    if (taken_) {
      if (write_.connection == &connection) return base::ok();
      return base::make_error(base::Code::kBusy, "another transaction writes to " + params_.name);
    }
    taken_ = true;
    // A reader on this thread cannot go on while the writer waits. So the writer takes its line, and with it the reservation.
    const Connection* const reader = std::exchange(expected_, nullptr);
    if (reader != nullptr && expected_thread_ == std::this_thread::get_id())
      lines_.at(&connection).swap(lines_.at(reader));
    line = lines_.at(&connection).get();
  }
  auto& writer = static_cast<ShimConnection&>(connection);  // the shim has no other connections
  auto begun = line->begin_write(params_.id, answer_deadline(writer) - writer.node->gate().now());
  if (!begun) {
    writer.busy_at_owner = begun.error().code == base::Code::kBusy;
    const base::MutexLock lock(mutex_);
    taken_ = false;
    return begun.error();
  }
  const base::MutexLock lock(mutex_);
  write_.connection = &writer;
  write_.line = line;
  write_.thread = std::this_thread::get_id();
  write_.begun = *begun;
  wal_size_ = 0;  // the owner may have made the -wal shorter
  return base::ok();
}

OwnerLine& AttachedDatabase::line_of(const Connection& connection) {
  const base::MutexLock lock(mutex_);
  if (expected_ == &connection) expected_ = nullptr;
  return *lines_.at(&connection);
}

bool AttachedDatabase::expect_write(Connection& connection, base::Micros patience) {
  if (!line_of(connection).expect_write(params_.id, patience)) return false;
  const base::MutexLock lock(mutex_);
  expected_ = &connection;
  expected_thread_ = std::this_thread::get_id();
  return true;
}

void AttachedDatabase::only_read(Connection& connection) { line_of(connection).only_read(); }

// Only PRAGMA wal_checkpoint asks for it: the lease comes with WRITER.
base::Status AttachedDatabase::lock_writer_after(Connection& connection, base::LogId, base::Micros deadline) {
  auto locked = try_lock_writer(connection);
  if (locked || locked.error().code != base::Code::kBusy) return locked;
  const base::Micros now = static_cast<ShimConnection&>(connection).node->gate().now();
  return expect_write(connection, deadline - now) ? try_lock_writer(connection) : locked;
}

void AttachedDatabase::unlock_writer(Connection& connection) {
  {
    const base::MutexLock lock(mutex_);
    if (!taken_ || write_.connection != &connection) return;
  }
  write_.line->end_write(write_.committed);
  const base::MutexLock lock(mutex_);
  write_ = {};
  taken_ = false;
}

// Also the first question of a commit, which may run on another thread than the beginning of its transaction.
CommittedState AttachedDatabase::committed_state() {
  const base::MutexLock lock(mutex_);
  write_.thread = std::this_thread::get_id();
  return write_.begun.state;
}

base::Status AttachedDatabase::committed_page(pages::PageNo page, base::MutableByteView out) {
  if (write_.connection == nullptr) return ended();
  sqlite3_file* const main = write_.connection->lower;
  const auto region = [main](std::size_t number) -> base::Result<std::byte*> {
    volatile void* mapped = nullptr;
    constexpr int kRegionBytes = 32768;
    if (main->pMethods->xShmMap(main, static_cast<int>(number), kRegionBytes, 1, &mapped) != SQLITE_OK || !mapped)
      return base::make_error(base::Code::kIo, "the wal-index cannot be mapped");
    return static_cast<std::byte*>(const_cast<void*>(mapped));
  };
  HQL_ASSIGN(index, WalIndex::over(region));
  HQL_ASSIGN(header, index->header());
  HQL_ASSIGN(frame, index->find(page, header.max_frame));
  sqlite3_file* const file = frame != 0 ? write_.connection->wal : main;
  const std::int64_t offset = frame != 0 ? frame_offset(frame, params_.page_size) + kFrameHeaderSize
                                         : std::int64_t{page - 1} * params_.page_size;
  const int rc =
      file == nullptr ? SQLITE_IOERR : file->pMethods->xRead(file, out.data(), static_cast<int>(out.size()), offset);
  if (rc != SQLITE_OK)
    return base::make_error(base::Code::kIo, "page " + std::to_string(page) + " of " + params_.name +
                                                 " cannot be read (SQLite code " + std::to_string(rc) + ")");
  write_.before[page] = pages::page_hash(page, out);
  return base::ok();
}

// The owner has the hashes of all pages, so the digest is his.
std::uint64_t AttachedDatabase::digest_with(const std::vector<std::pair<pages::PageNo, std::uint64_t>>& changed,
                                            pages::PageNo) {
  write_.changed.clear();
  for (const auto& [page, hash] : changed) {
    const auto before = write_.before.find(page);
    write_.changed.push_back({page, before == write_.before.end() ? 0 : before->second, hash});
  }
  return 0;
}

void AttachedDatabase::commit_allowed(Connection&, base::LogId, std::uint64_t, pages::PageNo,
                                      std::vector<std::pair<pages::PageNo, std::uint64_t>>) {
  write_.committed = true;
}

base::Status AttachedDatabase::wal_restarted(std::uint32_t salt1, std::uint32_t salt2) {
  if (write_.line == nullptr) return ended();
  return write_.line->new_wal(salt1, salt2);
}

base::Status AttachedDatabase::reserve_wal(std::uint64_t end) {
  if (end <= wal_size_ || write_.connection == nullptr || write_.connection->wal == nullptr) return base::ok();
  sqlite3_file* const wal = write_.connection->wal;
  sqlite3_int64 size = 0;
  if (wal->pMethods->xFileSize(wal, &size) != SQLITE_OK)
    return base::make_error(base::Code::kIo, "the length of the -wal is not known");
  wal_size_ = static_cast<std::uint64_t>(size);
  const std::uint64_t wanted = end + kWalStep;
  const std::vector<std::byte> zeros(std::size_t{64} << 10);
  while (wal_size_ < end) {  // the last step may be longer than needed
    const std::uint64_t step = std::min<std::uint64_t>(zeros.size(), wanted - wal_size_);
    const int rc =
        wal->pMethods->xWrite(wal, zeros.data(), static_cast<int>(step), static_cast<sqlite3_int64>(wal_size_));
    if (rc != SQLITE_OK)
      return base::make_error((rc & 0xff) == SQLITE_FULL ? base::Code::kFull : base::Code::kIo, "grow the WAL");
    wal_size_ += step;
  }
  return base::ok();
}

base::Result<Grant> AttachedDatabase::lease() {
  {
    // A connection that only prepares to write asks too (fetch_lease()), while another thread may be in the middle of its transaction.
    const base::MutexLock lock(mutex_);
    if (write_.connection == nullptr || write_.thread != std::this_thread::get_id())
      return base::make_error(base::Code::kBusy, "the owner of the node gives the lease with the write lock");
  }
  if (std::exchange(write_.lease_taken, true)) {
    HQL_ASSIGN(renewed, write_.line->renew_lease(write_.connection->node->gate().commit_timeout()));
    write_.begun.grant = renewed;
  }
  return write_.begun.grant;
}

Outcome AttachedDatabase::commit(const Submission& submission) {
  if (write_.line == nullptr) return {OutcomeKind::kNotApplied, {}, ended()};
  return write_.line->commit(submission, write_.changed);
}

OwnerLine* AttachedDatabase::writing_line() { return write_.line; }

}  // namespace vfs
