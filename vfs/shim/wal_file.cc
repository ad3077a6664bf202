// The WAL file of a connection to a replicated database. Its frames go into the private WAL, and the write of the
// commit frame waits for the outcome (R3; docs/internals/sqlite.md, "Commit interception"). Nothing is written to the real
// -wal here. Offset and length tell what a write is: 32 bytes at 0 are a new WAL header, 24 bytes are a frame header, a
// whole page is the page of a frame. SQL threads.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>

#include "vfs/boundary.h"
#include "vfs/process/moved_file.h"
#include "vfs/shim/held_commit.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"
#include "vfs/wal_frame.h"

namespace vfs {
namespace {

ShimConnection& of(sqlite3_file* file) { return *reinterpret_cast<WalFile*>(file)->connection; }

base::Error unexpected(const ShimConnection& connection, int amount, sqlite3_int64 offset) {
  return base::make_error(base::Code::kInternal, "database " + connection.name + ": an unexpected WAL write of " +
                                                     std::to_string(amount) + " bytes at " + std::to_string(offset));
}

// R4: what a doomed transaction is told, and where. An overtaken one must get a BUSY code. But after BUSY in the middle
// of a statement SQLite keeps an explicit transaction open, with half of that statement in its page cache. So an
// overtaken transaction goes on with its snapshot, which nobody can change. An explicit transaction
// fails at its commit frame, and an autocommit statement at its first write.
enum class Access : std::uint8_t { kRead, kWrite };

bool in_explicit_transaction(const ShimConnection& connection) {
  if (connection.db == nullptr) return false;
  return sqlite3_get_autocommit(connection.db) == 0 || running_commit_statement(connection.db) != CommitCaller::kOther;
}

// SQLITE_OK: the transaction goes on. The executor reads the reason itself, and IOERR ends its batch at once.
int doomed_code(ShimConnection& connection, Access access) {
  if (connection.activity.is_cancelled())
    return access == Access::kRead || in_explicit_transaction(connection) ? SQLITE_OK : report_cancel(connection);
  if (!connection.doomed() || connection.lock.is_passed_on()) return SQLITE_OK;
  const base::Error reason = connection.doom_reason();
  if (!is_busy(reason) || connection.is_executor())
    return report(&connection, reason, SQLITE_IOERR | (base::code_info(reason.code).number << 8));
  if (access == Access::kRead || in_explicit_transaction(connection)) return SQLITE_OK;
  return report(&connection, reason);
}

// Where an offset of the WAL is.
struct Place {
  std::uint32_t frame = 0;  // 0: in the WAL header
  std::int64_t inside = 0;
};
Place place_of(const ShimConnection& connection, sqlite3_int64 offset) {
  if (offset < kWalHeaderSize) return {};
  const std::int64_t frame_size = std::int64_t{connection.page_size} + kFrameHeaderSize;
  return {static_cast<std::uint32_t>((offset - kWalHeaderSize) / frame_size + 1),
          (offset - kWalHeaderSize) % frame_size};
}

int refuse_file(ShimConnection& connection, const base::Error& error) {
  if (error.code == base::Code::kFull) connection.node->gate().met_full_disk();
  return report(&connection,
                base::make_error(error.code, "database " + connection.name +
                                                 ": the transaction does not fit into memory, and could not " +
                                                 error.message + "; nothing was written"));
}

// The commit frame is complete when both its header and its page have arrived. SQLite may write either of them last.
int write_frame_header(ShimConnection& connection, std::uint32_t frame, const std::byte* header) {
  Capture& capture = connection.capture;
  const pages::PageNo page = base::load_be32(header);
  const pages::PageNo size_after = base::load_be32(header + 4);
  const base::Status added = size_after == 0 ? capture.add_header(frame, page) : capture.hold(frame, page, size_after);
  if (!added) return report(&connection, added.error());
  return capture.holds() && capture.pages_first() ? commit_held_frame(connection) : SQLITE_OK;
}

int write_page(ShimConnection& connection, std::uint32_t frame, const std::byte* page) {
  Capture& capture = connection.capture;
  connection.activity.work().note_page();
  const bool commits = capture.holds() && frame == capture.held_frame();
  if (!commits)
    if (auto added = capture.add_page(frame); !added) return report(&connection, added.error());
  if (auto written = connection.own.write(frame, {page, connection.page_size}); !written)
    return refuse_file(connection, written.error());
  return commits ? commit_held_frame(connection) : SQLITE_OK;
}

int write_wal(ShimConnection& connection, const std::byte* data, int amount, sqlite3_int64 offset) {
  if (const int rc = doomed_code(connection, Access::kWrite); rc != SQLITE_OK) return rc;
  if (!connection.lock.is_writing()) return report(&connection, unexpected(connection, amount, offset));
  if (offset == 0 && amount == kWalHeaderSize) return SQLITE_OK;
  const Place at = place_of(connection, offset);
  if (connection.replay != nullptr && !may_write_frame(connection, at.frame))
    return report(&connection, unexpected(connection, amount, offset));
  if (at.frame != 0 && at.inside == 0 && amount == kFrameHeaderSize)
    return write_frame_header(connection, at.frame, data);
  if (at.frame != 0 && at.inside == kFrameHeaderSize && amount == static_cast<int>(connection.page_size))
    return write_page(connection, at.frame, data);
  return report(&connection, unexpected(connection, amount, offset));
}

int x_close(sqlite3_file* file) noexcept {
  if (of(file).node->inherited()) return SQLITE_OK;
  of(file).wal = nullptr;
  sqlite3_file* const lower = lower_of(file);
  return lower->pMethods->xClose(lower);
}

// Headers and checksums are not kept, because nothing is ever recovered from this WAL. SQLite reads them only to compute others.
int x_read(sqlite3_file* file, void* out, int amount, sqlite3_int64 offset) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    if (connection.node->inherited()) return report(&connection, forked_error());
    const Place at = place_of(connection, offset);
    if (at.inside != kFrameHeaderSize) {
      std::memset(out, 0, static_cast<std::size_t>(amount));
      return SQLITE_OK;
    }
    if (connection.replay != nullptr && !has_frame(connection, at.frame)) return SQLITE_IOERR_READ;
    if (connection.view.own_commit_failed && at.frame > connection.view.own_frames) return SQLITE_ABORT_ROLLBACK;
    if (connection.lock.is_writing())
      if (const int rc = doomed_code(connection, Access::kRead); rc != SQLITE_OK) return wal_code(connection, rc);
    connection.activity.work().note_page();
    const auto image = connection.own.image(at.frame);
    if (!image) return wal_code(connection, report(&connection, image.error()));
    std::memcpy(out, image->data(), std::min<std::size_t>(amount, image->size()));
    return SQLITE_OK;
  });
}

int x_write(sqlite3_file* file, const void* data, int amount, sqlite3_int64 offset) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    // walRewriteChecksums()
    if (connection.capture.committed_frame() != 0 || connection.postponed != Postponed::kNo) return SQLITE_OK;
    const NodeUse use(*connection.node);
    return wal_code(connection, use ? write_wal(connection, static_cast<const std::byte*>(data), amount, offset)
                                    : report(&connection, connection.usable().error()));
  });
}

int x_truncate(sqlite3_file*, sqlite3_int64) noexcept {
  return SQLITE_OK;
}  // only the node makes the real -wal shorter
int x_sync(sqlite3_file*, int) noexcept { return SQLITE_OK; }  // the sync of a commit is the Raft log's job

int x_file_size(sqlite3_file*, sqlite3_int64* size) noexcept {
  *size = 0;
  return SQLITE_OK;
}

int x_lock(sqlite3_file*, int) noexcept { return SQLITE_OK; }  // SQLite never locks a WAL file
int x_unlock(sqlite3_file*, int) noexcept { return SQLITE_OK; }
int x_check_reserved_lock(sqlite3_file*, int* reserved) noexcept {
  *reserved = 0;
  return SQLITE_OK;
}

int x_file_control(sqlite3_file* file, int operation, void* argument) noexcept {
  if (operation == SQLITE_FCNTL_SIZE_HINT || operation == SQLITE_FCNTL_CHUNK_SIZE) return SQLITE_OK;
  sqlite3_file* const lower = lower_of(file);
  return lower->pMethods->xFileControl(lower, operation, argument);
}

int x_sector_size(sqlite3_file* file) noexcept {
  sqlite3_file* const lower = lower_of(file);
  return lower->pMethods->xSectorSize(lower);
}

int x_device_characteristics(sqlite3_file* file) noexcept {
  sqlite3_file* const lower = lower_of(file);
  return lower->pMethods->xDeviceCharacteristics(lower) | SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

constexpr sqlite3_io_methods kMethods = {1,
                                         x_close,
                                         x_read,
                                         x_write,
                                         x_truncate,
                                         x_sync,
                                         x_file_size,
                                         x_lock,
                                         x_unlock,
                                         x_check_reserved_lock,
                                         x_file_control,
                                         x_sector_size,
                                         x_device_characteristics,
                                         nullptr,
                                         nullptr,
                                         nullptr,
                                         nullptr,
                                         nullptr,
                                         nullptr};

}  // namespace

int open_wal_file(sqlite3_vfs* lower, const char* filename, sqlite3_file* file, int flags, int* out_flags,
                  ShimConnection& connection) {
  file->pMethods = nullptr;
  const NodeUse use(*connection.node);
  // The file is opened by name. If our database was dropped, that name may belong to the next one.
  if (auto usable = connection.usable(); !usable) return report(&connection, usable.error());
  sqlite3_file* const lower_file = lower_of(file);
  const base::Status opened = open_with_repair(*connection.database, connection.node->gate(), filename, [&] {
    std::memset(lower_file, 0, static_cast<std::size_t>(lower->szOsFile));
    const int rc = lower->xOpen(lower, filename, lower_file, flags, out_flags);
    if (rc != SQLITE_OK && lower_file->pMethods != nullptr) lower_file->pMethods->xClose(lower_file);
    return rc;
  });
  if (!opened) return report(&connection, opened.error());
  auto* const wal = reinterpret_cast<WalFile*>(file);
  wal->connection = &connection;
  connection.wal = lower_file;
  connection.wal_opening = {lower, filename, flags};
  wal->base.pMethods = &kMethods;
  return SQLITE_OK;
}

}  // namespace vfs
