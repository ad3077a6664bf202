// The -wal file of a connection to a replicated database. Frames pass; the
// commit frame is held (R3; docs/internals/sqlite.md, "Commit interception").
// Offset and length tell what a write is: 32 bytes at 0 are a new WAL
// header, 24 bytes are a frame header, a whole page is the page of a frame.
// SQL threads. Every write needs WRITER.
#include <cstdint>
#include <cstring>
#include <string>

#include "vfs/boundary.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/rechecksum.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

ShimConnection& of(sqlite3_file* file) { return *reinterpret_cast<WalFile*>(file)->connection; }

base::Error unexpected(const ShimConnection& connection, int amount, sqlite3_int64 offset) {
  return base::make_error(base::Code::kInternal, "database " + connection.name + ": an unexpected WAL write of " +
                                                     std::to_string(amount) + " bytes at " + std::to_string(offset));
}

// R4: what a doomed transaction is told, and where. An overtaken one must get a BUSY code. But after BUSY in the middle
// of a statement SQLite keeps an explicit transaction open, with half of that statement in its page cache. So an
// overtaken transaction goes on with its snapshot, which nobody can change while it has WRITER. It fails at the first
// write after which SQLite rolls back: in autocommit mode, which a COMMIT has restored already.
enum class Access : std::uint8_t { kRead, kWrite };

bool is_busy(const base::Error& error) { return base::code_info(error.code).sqlite == SQLITE_BUSY; }

bool in_explicit_transaction(const ShimConnection& connection) {
  return connection.db != nullptr && sqlite3_get_autocommit(connection.db) == 0;
}

// SQLITE_OK: the transaction goes on. The executor reads the reason itself, and IOERR ends its batch at once.
int doomed_code(ShimConnection& connection, Access access) {
  if (!connection.doomed() || connection.outcome_unknown) return SQLITE_OK;
  const base::Error reason = connection.doom_reason();
  if (!is_busy(reason) || connection.is_executor())
    return report(&connection, reason, SQLITE_IOERR | (base::code_info(reason.code).number << 8));
  if (access == Access::kRead || in_explicit_transaction(connection)) return SQLITE_OK;
  return report(&connection, reason);
}

// The owner of the node has refused a new WAL, so this transaction can write no frame and never commits.
// After plain BUSY SQLite keeps the page that it wanted to spill in memory, and goes on.
int refuse_wal_header(ShimConnection& connection, const base::Error& why) {
  if (!is_busy(why) || !in_explicit_transaction(connection)) return report(&connection, why);
  connection.doom(why);
  return SQLITE_BUSY;
}

// A new WAL begins. Record its salts and sync its header before the first frame is written (ARCHITECTURE 7), whatever
// `synchronous` says. SQLite's own sync of the header then has nothing to do.
int write_wal_header(ShimConnection& connection, sqlite3_file* lower, const void* data, int amount) {
  const auto* const bytes = static_cast<const std::byte*>(data);
  if (connection.doomed() && connection.database->is_attached())
    return refuse_wal_header(connection, connection.doom_reason());
  if (auto recorded = connection.database->wal_restarted(base::load_be32(bytes + 16), base::load_be32(bytes + 20));
      !recorded)
    return refuse_wal_header(connection, recorded.error());
  if (const int rc = lower->pMethods->xWrite(lower, data, amount, 0); rc != SQLITE_OK) return rc;
  if (const int rc = lower->pMethods->xSync(lower, SQLITE_SYNC_NORMAL); rc != SQLITE_OK) return rc;
  connection.wal_header_synced = true;
  return SQLITE_OK;
}

// The commit frame is complete when both its header and its page have arrived. SQLite may write either of them last.
int hold_commit_frame(ShimConnection& connection, sqlite3_file* lower, std::uint32_t frame, const FrameHeader& header) {
  Capture& capture = connection.capture;
  if (auto holding = capture.hold(frame, header); !holding) return report(&connection, holding.error());
  if (!capture.pages_first()) return SQLITE_OK;
  base::Bytes scratch;
  const auto page = capture.image(frame, lower, scratch, connection.page_size);
  if (!page) return report(&connection, page.error());
  return commit_held_frame(connection, lower, *page);
}

int write_frame_header(ShimConnection& connection, sqlite3_file* lower, std::uint32_t frame, const void* data,
                       sqlite3_int64 offset) {
  Capture& capture = connection.capture;
  FrameHeader header;
  std::memcpy(header.data(), data, header.size());
  // After the commit frame, only walRewriteChecksums() writes headers, and only of frames that exist.
  const bool rewrites = capture.committed_frame() != 0;
  if (rewrites && frame > capture.committed_frame())
    return report(&connection, unexpected(connection, kFrameHeaderSize, offset));
  if (!rewrites && base::load_be32(&header[4]) != 0) return hold_commit_frame(connection, lower, frame, header);
  if (!rewrites)
    if (auto added = capture.add_header(frame, base::load_be32(&header[0])); !added)
      return report(&connection, added.error());
  return lower->pMethods->xWrite(lower, data, static_cast<int>(header.size()), offset);
}

int write_page(ShimConnection& connection, sqlite3_file* lower, std::uint32_t frame, const void* data,
               sqlite3_int64 offset) {
  Capture& capture = connection.capture;
  const base::ByteView page(static_cast<const std::byte*>(data), connection.page_size);
  if (capture.holds() && frame == capture.held_frame()) return commit_held_frame(connection, lower, page);
  // A page that comes before its header would extend the file by one
  // page at each small commit. So make room in larger steps first.
  if (capture.empty())
    if (auto room = make_room(connection, frame); !room) return report(&connection, room.error());
  if (auto added = capture.add_page(frame, page); !added) return report(&connection, added.error());
  const int rc = lower->pMethods->xWrite(lower, data, static_cast<int>(page.size()), offset);
  if (rc == SQLITE_OK)
    connection.database->wrote_wal(connection.writeback, static_cast<std::uint64_t>(offset), page.size());
  return rc;
}

int write_wal(ShimConnection& connection, sqlite3_file* lower, const void* data, int amount, sqlite3_int64 offset) {
  if (const int rc = doomed_code(connection, Access::kWrite); rc != SQLITE_OK) return rc;
  if (connection.writer != WriterHold::kLeased) return report(&connection, unexpected(connection, amount, offset));
  if (offset == 0 && amount == kWalHeaderSize) return write_wal_header(connection, lower, data, amount);

  connection.wal_header_synced = false;
  const std::int64_t frame_size = std::int64_t{connection.page_size} + kFrameHeaderSize;
  const std::int64_t inside = (offset - kWalHeaderSize) % frame_size;
  const auto frame = static_cast<std::uint32_t>((offset - kWalHeaderSize) / frame_size + 1);
  if (offset >= kWalHeaderSize && inside == 0 && amount == kFrameHeaderSize)
    return write_frame_header(connection, lower, frame, data, offset);
  if (offset >= kWalHeaderSize && inside == kFrameHeaderSize && amount == static_cast<int>(connection.page_size))
    return write_page(connection, lower, frame, data, offset);
  return report(&connection, unexpected(connection, amount, offset));
}

int x_close(sqlite3_file* file) noexcept {
  if (of(file).node->inherited()) return SQLITE_OK;
  of(file).wal = nullptr;
  sqlite3_file* const lower = lower_of(file);
  return lower->pMethods->xClose(lower);
}

int x_read(sqlite3_file* file, void* out, int amount, sqlite3_int64 offset) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    if (connection.node->inherited()) return report(&connection, forked_error());
    if (connection.writer == WriterHold::kLeased) {
      if (const int rc = doomed_code(connection, Access::kRead); rc != SQLITE_OK) return wal_code(connection, rc);
      const std::int64_t frame_size = std::int64_t{connection.page_size} + kFrameHeaderSize;
      const std::int64_t inside = (offset - kWalHeaderSize) % frame_size;
      if (amount == 8 && offset > kWalHeaderSize && inside == 16) {
        const auto frame = static_cast<std::uint32_t>((offset - kWalHeaderSize) / frame_size + 1);
        if (connection.capture.answers_checksum_of(frame)) {
          std::memcpy(out, connection.capture.committed_checksum().data(), 8);
          return SQLITE_OK;
        }
      }
    }
    sqlite3_file* const lower = lower_of(file);
    return wal_code(connection, lower->pMethods->xRead(lower, out, amount, offset));
  });
}

int x_write(sqlite3_file* file, const void* data, int amount, sqlite3_int64 offset) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    const NodeUse use(*connection.node);
    const int rc = use ? write_wal(connection, lower_of(file), data, amount, offset)
                       : report(&connection, connection.usable().error());
    if (use && (rc & 0xff) == SQLITE_FULL) connection.node->gate().met_full_disk();
    return wal_code(connection, rc);
  });
}

// For journal_size_limit. Only the writer may do it, after its commit. SQLite ignores the answer to anybody else.
int x_truncate(sqlite3_file* file, sqlite3_int64 size) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    const NodeUse use(*connection.node);
    const std::uint32_t committed = connection.capture.committed_frame();
    if (!use || connection.writer != WriterHold::kLeased || committed == 0) return SQLITE_BUSY;
    if (size < frame_offset(committed + 1, connection.page_size)) return SQLITE_BUSY;
    if (!connection.database->may_truncate_wal()) return SQLITE_BUSY;
    sqlite3_file* const lower = lower_of(file);
    return lower->pMethods->xTruncate(lower, size);
  });
}

// The sync of a commit is the Raft log's job, so nothing happens here. Every other sync is done.
int x_sync(sqlite3_file* file, int flags) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    const bool commits = connection.writer == WriterHold::kLeased && connection.capture.committed_frame() != 0;
    if (commits || connection.wal_header_synced) return SQLITE_OK;
    sqlite3_file* const lower = lower_of(file);
    return lower->pMethods->xSync(lower, flags);
  });
}

int x_file_size(sqlite3_file* file, sqlite3_int64* size) noexcept {
  sqlite3_file* const lower = lower_of(file);
  return lower->pMethods->xFileSize(lower, size);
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
  // The file is opened by name. If our database was dropped, that name may belong to the next one.
  if (auto usable = connection.usable(); !usable) return report(&connection, usable.error());
  sqlite3_file* const lower_file = lower_of(file);
  std::memset(lower_file, 0, static_cast<std::size_t>(lower->szOsFile));
  const int rc = lower->xOpen(lower, filename, lower_file, flags, out_flags);
  if (rc != SQLITE_OK) {
    if (lower_file->pMethods != nullptr) lower_file->pMethods->xClose(lower_file);
    return rc;
  }
  auto* const wal = reinterpret_cast<WalFile*>(file);
  wal->connection = &connection;
  connection.wal = lower_file;
  wal->base.pMethods = &kMethods;
  return SQLITE_OK;
}

}  // namespace vfs
