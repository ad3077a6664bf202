// The pages of a snapshot, and who may begin on pending ones. The guard makes such a connection wait at a pending page
// that it must not see (R23; ARCHITECTURE 5.3; vfs/snapshot/snapshot.h).
#include <algorithm>
#include <cstring>

#include "vfs/shim/last_error.h"
#include "vfs/shim/other_databases.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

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
    // What has the write lock, or has seen a layer, cannot begin again. The layer has an outcome by its own deadline.
    // Anybody else reads what is committed after a stall, and a writer then gets SQLITE_BUSY.
    const bool must_know = connection.lock.is_writing() || snapshot.saw_pending;
    const base::Micros wait = must_know ? gate.commit_timeout() + kOutcomeGrace : kStall;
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

// Whether SQLite may have pending pages now.
bool may_see(const ShimConnection& connection) {
  return connection.view.admitted != Admitted::kNobody && (connection.lock.is_early() || connection.lock.is_writing());
}

int read_guarded(ShimConnection& connection, pages::PageNo page, base::MutableByteView out) {
  Snapshot& snapshot = connection.view;
  const std::size_t count = newest_with(snapshot, page);
  if (const int rc = assemble(connection, page, count, out); rc != SQLITE_OK) return rc;
  if (count <= snapshot.committed_layers) return SQLITE_OK;
  if (may_see(connection)) {
    snapshot.saw_pending = true;
    return SQLITE_OK;
  }
  if (await_layers(connection, count)) return SQLITE_OK;
  // Only a cursor that has outlived its transaction.
  if (snapshot.base_failed) return report(&connection, base_failure(connection));
  return assemble(connection, page, snapshot.layers.size(), out);
}

// A statement is about to read a page other than page 1.
int before_page(ShimConnection& connection) {
  connection.lock.drop_early();  // SQLite would have asked for its lock by now
  connection.activity.note_page_read();
  if (!connection.activity.is_cancelled()) return SQLITE_OK;
  // An error would end that transaction early, or leave half of a statement in it. Its commit fails instead.
  sqlite3* const db = connection.db;
  if (db != nullptr && sqlite3_get_autocommit(db) == 0 && sqlite3_txn_state(db, nullptr) == SQLITE_TXN_WRITE)
    return SQLITE_OK;
  return wal_code(connection, report_cancel(connection));
}

}  // namespace

base::Error broken_lock_error(const ShimConnection& connection) {
  return base::make_error(
      base::Code::kLeaseLost,
      "database " + connection.name +
          ": the transaction has lost its write lock, to another writer or to a read of this process that could not "
          "wait for the commit before it; nothing was written, run the transaction again");
}

base::Error base_failure(const ShimConnection& connection) {
  if (connection.view.lock_was_broken) return broken_lock_error(connection);
  return base::make_error(base::Code::kLeaseLost, "database " + connection.name +
                                                      ": a transaction before this one has failed; nothing was "
                                                      "written, run the transaction again");
}

int read_for_sqlite(ShimConnection& connection, void* out, int amount, sqlite3_int64 offset) {
  const auto page = static_cast<pages::PageNo>(offset / connection.page_size + 1);
  const auto inside = static_cast<int>(offset % connection.page_size);
  // A rollback reads page 1 again, and must not fail.
  if (const int rc = page != 1 ? before_page(connection) : SQLITE_OK; rc != SQLITE_OK) return rc;
  // With a rollback journal, the program also asks the main file for what it has committed on this snapshot.
  if (connection.replay != nullptr && connection.view.own_frames != 0)
    return read_base(connection, page, {static_cast<std::byte*>(out), static_cast<std::size_t>(amount)});
  if (newest_with(connection.view, page) == 0) return connection.pin.read(connection.wal, page, out, amount, inside);
  if (amount == static_cast<int>(connection.page_size))
    return read_guarded(connection, page, {static_cast<std::byte*>(out), connection.page_size});
  base::Bytes whole(connection.page_size);  // SQLITE_DIRECT_OVERFLOW_READ asks for a part
  const int rc = read_guarded(connection, page, whole);
  std::memcpy(out, whole.data() + inside, std::min<std::size_t>(amount, whole.size() - inside));
  return rc;
}

int fetch_for_sqlite(ShimConnection& connection, sqlite3_int64 offset, int amount, void** out) {
  const auto page = static_cast<pages::PageNo>(offset / connection.page_size + 1);
  if (const int rc = before_page(connection); rc != SQLITE_OK) return rc;  // SQLite never fetches page 1
  if (newest_with(connection.view, page) != 0 || !connection.pin.is_in_file(page)) return SQLITE_OK;
  return connection.map.fetch(offset, amount, out);
}

int read_base(ShimConnection& connection, pages::PageNo page, base::MutableByteView out) {
  const auto frame = connection.own.find(page, connection.view.own_frames);
  if (frame && *frame == 0) return assemble(connection, page, connection.view.layers.size(), out);
  const auto image = frame ? connection.own.image(*frame) : frame.error();
  if (!image) return SQLITE_IOERR_READ;
  std::copy(image->begin(), image->end(), out.begin());
  return SQLITE_OK;
}

// Another database of the transaction could commit before this one can refuse an empty commit.
bool is_fully_pipelined(const ShimConnection& connection) {
  return connection.tip.mode == PipelineMode::kFull && connection.db != nullptr &&
         !has_attached_database(connection.db);
}

void admit_to_layers(ShimConnection& connection) {
  Snapshot& snapshot = connection.view;
  if (snapshot.layers.empty()) return;
  if (connection.lock.is_early() && connection.classifier.is_self_contained(connection)) {
    snapshot.admitted = Admitted::kStatement;
  } else if (is_fully_pipelined(connection)) {
    snapshot.admitted = Admitted::kTransactions;
  }
  if (snapshot.admitted != Admitted::kNobody) return;
  connection.activity.enter(Phase::kWaits);
  const bool published = await_base(connection);
  connection.activity.enter(connection.lock.is_early() ? Phase::kWrites : Phase::kReads);
  if (published) return;
  snapshot.state.header = connection.pin.header();
  connection.own.show_new_state(connection.pin.header().page_count);
  connection.lock.drop_early();
}

bool await_base(ShimConnection& connection) { return await_layers(connection, connection.view.layers.size()); }

}  // namespace vfs
