// The pages of a snapshot, and the guard: who may not see uncommitted data waits at a pending page for its outcome
// (ARCHITECTURE 5.3; vfs/snapshot/snapshot.h).
#include <algorithm>
#include <cstring>

#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"
#include "vfs/snapshot/blind_statements.h"

namespace vfs {
namespace {

// A transaction that was only expected to write waits no longer. Then it reads what is committed.
constexpr base::Micros kReaderWaitMax = 250 * base::kMillisecond;

// In page 1.
constexpr std::size_t kSizeOffset = 28;
constexpr std::size_t kFreeListOffset = 32;
constexpr std::size_t kFreeListEnd = 40;
constexpr std::size_t kAutoVacuumOffset = 52;
// The first byte of a page.
constexpr std::byte kInteriorIndexPage{2};
constexpr std::byte kLeafIndexPage{10};

// The number of the newest layer that has the page, from 1. 0: none.
std::size_t newest_with(const Snapshot& snapshot, pages::PageNo page) {
  std::size_t count = snapshot.layers.size();
  while (count > 0 && snapshot.layers[count - 1]->find(page) == nullptr) --count;
  return count;
}

// The page with the first `count` layers.
int assemble(ShimConnection& connection, pages::PageNo page, std::size_t count, base::MutableByteView out) {
  const int rc = connection.pin.read(connection.wal, page, out.data(), static_cast<int>(out.size()), 0);
  if (rc != SQLITE_OK && rc != SQLITE_IOERR_SHORT_READ) return rc;  // a new page is zeros
  for (std::size_t at = 0; at < count; ++at) {
    const Layer::Page* const pending = connection.view.layers[at]->find(page);
    if (pending != nullptr && !pages::apply_patch(*pending->patch, out)) return SQLITE_CORRUPT;
  }
  return SQLITE_OK;
}

// After a failure the snapshot has no name, so nothing commits on it. If SQLite has seen nothing of the failed layers,
// they are dropped, and the transaction goes on with what is committed, as one does that another node has overtaken.
bool await_layers(ShimConnection& connection, std::size_t count) {
  Snapshot& snapshot = connection.view;
  if (count <= snapshot.committed_layers) return true;
  if (const NodeUse use(*connection.node); use && !snapshot.base_failed) {
    Gate& gate = connection.node->gate();
    const base::Micros wait =
        connection.writer == WriterHold::kLeased ? gate.commit_timeout() + kOutcomeGrace : kReaderWaitMax;
    if (connection.database->await_group(connection, snapshot.layers[count - 1]->group, gate.now() + wait,
                                         [&connection] { return connection.node->stopped(); })) {
      snapshot.committed_layers = count;
      return true;
    }
  }
  snapshot.state = {};
  snapshot.base_failed = snapshot.saw_pending;
  if (!snapshot.saw_pending) snapshot.layers.resize(snapshot.committed_layers);
  return false;
}

// Whether SQLite may have the pending page now.
bool may_see(ShimConnection& connection, pages::PageNo page, base::ByteView image) {
  if (connection.writer == WriterHold::kNone) return false;
  // Another main database would commit before this one can refuse an empty commit.
  if (connection.turn.mode == PipelineMode::kFull && connection_of(connection.db, "main") == &connection) return true;
  Snapshot& snapshot = connection.view;
  if (!snapshot.blindness) snapshot.blindness = blindness_of_running(connection);
  if (*snapshot.blindness != Blindness::kButForKeys) return *snapshot.blindness == Blindness::kWhole;
  return page == 1 || (image[0] != kInteriorIndexPage && image[0] != kLeafIndexPage);
}

// Every transaction reads page 1. If only its counters and the size are pending, it fits the committed pages too.
// The size only for a writer: after a failure a reader would count, check and copy pages that belong to nothing.
bool is_harmless_first_page(ShimConnection& connection, base::ByteView image) {
  base::Bytes committed(image.size());
  const std::size_t begin = connection.writer == WriterHold::kNone ? kSizeOffset : kFreeListOffset;
  return base::load_be32(&image[kAutoVacuumOffset]) == 0 &&
         assemble(connection, 1, connection.view.committed_layers, committed) == SQLITE_OK &&
         std::memcmp(&image[begin], &committed[begin], kFreeListEnd - begin) == 0;
}

int read_guarded(ShimConnection& connection, pages::PageNo page, base::MutableByteView out) {
  Snapshot& snapshot = connection.view;
  const std::size_t count = newest_with(snapshot, page);
  if (const int rc = assemble(connection, page, count, out); rc != SQLITE_OK) return rc;
  if (count <= snapshot.committed_layers || (page == 1 && is_harmless_first_page(connection, out))) return SQLITE_OK;
  if (may_see(connection, page, out)) {
    snapshot.saw_pending = true;
    return SQLITE_OK;
  }
  if (await_layers(connection, count)) return SQLITE_OK;
  // Only a blind insert, which SQLite rolls back, or a cursor that has outlived its transaction.
  if (snapshot.base_failed) return report(&connection, base_failure(connection));
  return assemble(connection, page, snapshot.layers.size(), out);
}

}  // namespace

base::Error base_failure(const ShimConnection& connection) {
  return base::make_error(base::Code::kLeaseLost, "database " + connection.name +
                                                      ": a transaction before this one has failed; nothing was "
                                                      "written, run the transaction again");
}

int read_for_sqlite(ShimConnection& connection, void* out, int amount, sqlite3_int64 offset) {
  const auto page = static_cast<pages::PageNo>(offset / connection.page_size + 1);
  const auto inside = static_cast<int>(offset % connection.page_size);
  if (page != 1) drop_early_turn(connection);  // SQLite would have asked for its lock by now
  if (newest_with(connection.view, page) == 0) return connection.pin.read(connection.wal, page, out, amount, inside);
  if (amount == static_cast<int>(connection.page_size))
    return read_guarded(connection, page, {static_cast<std::byte*>(out), connection.page_size});
  base::Bytes whole(connection.page_size);  // SQLITE_DIRECT_OVERFLOW_READ asks for a part
  const int rc = read_guarded(connection, page, whole);
  std::memcpy(out, whole.data() + inside, std::min<std::size_t>(amount, whole.size() - inside));
  return rc;
}

int read_base(ShimConnection& connection, pages::PageNo page, base::MutableByteView out) {
  const auto frame = connection.own.find(page, connection.view.own_frames);
  if (frame && *frame == 0) return assemble(connection, page, connection.view.layers.size(), out);
  const auto image = frame ? connection.own.image(*frame) : frame.error();
  if (!image) return SQLITE_IOERR_READ;
  std::copy(image->begin(), image->end(), out.begin());
  return SQLITE_OK;
}

bool await_base(ShimConnection& connection) { return await_layers(connection, connection.view.layers.size()); }

}  // namespace vfs
