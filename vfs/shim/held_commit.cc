// The held commit (R3): how the frames of the private WAL become a change for the pipeline, and what SQLite is told of its
// outcome. SQL thread, with the write lock. The write of the commit frame returns when the node has published the transaction.
//
//   frames -> last image of each page -> patch against the snapshot, hashes -> ShimDatabase::commit -> outcome
//                                                                          \-> parts of a large transaction (chain_writer.h)
//     committed      SQLITE_OK
//     absent         the lease, the leader or the owner of the node changed: the lock again, and once more from the patches on
//     not applied    a BUSY code (failed_commit.h)
//     unknown        IOERR|(n<<8)
//
// If another database of the transaction can still make SQLite's commit fail, ours is postponed (postponed_commit.h).
#include "vfs/shim/held_commit.h"

#include <algorithm>
#include <cstring>
#include <string>

#include "base/log.h"
#include "pages/sums.h"
#include "vfs/boundary.h"
#include "vfs/shim/chain_writer.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/other_databases.h"
#include "vfs/shim/postponed_commit.h"
#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"
#include "vfs/snapshot/confirmation.h"

namespace vfs {
namespace {

// So often a commit gets a new lease. Leaders that come and go faster are trouble that the application should see.
constexpr int kAttemptsMax = 8;
// A commit whose failure a program cannot handle goes on trying for so many times commit_timeout_ms, with this pause.
constexpr int kPersistentTimeouts = 6;
constexpr base::Micros kPersistentPause = 20 * base::kMillisecond;

base::Status check_first_page(const ShimConnection& connection, base::ByteView page) {
  const unsigned write_version = std::to_integer<unsigned>(page[18]);
  const unsigned read_version = std::to_integer<unsigned>(page[19]);
  unsigned size = std::to_integer<unsigned>(page[16]) << 8 | std::to_integer<unsigned>(page[17]);
  if (size == 1) size = 65536;
  if (write_version != 2 || read_version != 2)
    return base::make_error(base::Code::kRefused,
                            "database " + connection.name +
                                ": the transaction takes it out of WAL mode (page 1 says version " +
                                std::to_string(write_version) + "/" + std::to_string(read_version) +
                                "); a replicated database stays in WAL mode");
  if (size != connection.page_size)
    return base::make_error(base::Code::kRefused,
                            "database " + connection.name + ": the transaction changes the page size from " +
                                std::to_string(connection.page_size) + " to " + std::to_string(size) +
                                "; it is fixed at creation (URI parameter page_size=)");
  return base::ok();
}

// SQLite writes a frame for every page that it adds, except the lock-byte
// page. A new page without a frame would differ between the nodes.
base::Status check_growth(const ShimConnection& connection, const std::vector<Capture::Page>& pages,
                          pages::PageNo before, pages::PageNo after) {
  const pages::PageNo lock_byte = pages::lock_byte_page(connection.page_size);
  std::size_t at = 0;
  for (pages::PageNo page = before + 1; page <= after && page != 0; ++page) {
    if (page == lock_byte) continue;
    while (at < pages.size() && pages[at].number < page) ++at;
    if (at == pages.size() || pages[at].number != page)
      return base::make_error(base::Code::kInternal, "database " + connection.name + " grows to " +
                                                         std::to_string(after) + " pages, but page " +
                                                         std::to_string(page) + " was not written");
  }
  return base::ok();
}

// Whether page 1 changes in more than its counters, the size and the free list. Nothing may begin on a pending schema: if it
// failed, the next schema would get the same cookie.
bool changes_schema(base::ByteView before, base::ByteView after) {
  const auto differs = [&](std::size_t begin, std::size_t end) {
    return std::memcmp(&before[begin], &after[begin], end - begin) != 0;
  };
  return differs(0, 24) || differs(40, 92) || differs(100, after.size());
}

// Makes patches and hashes of all pages of the transaction. Of a large one, most patches leave through `chain` meanwhile.
base::Result<Change> make_change(ShimConnection& connection, ChainWriter& chain) {
  constexpr std::uint64_t kUnreadable = 1;  // as a hash: the node then looks at the page itself (R11)
  const Capture& capture = connection.capture;
  const Tip& tip = connection.tip;
  const pages::PageNo lock_byte = pages::lock_byte_page(connection.page_size);
  const auto all = capture.last_frames();
  HQL_TRY(check_growth(connection, all, tip.page_count, capture.size_after()));

  Change change;
  change.alone = tip.mode == PipelineMode::kOff || capture.size_after() < tip.page_count || !connection.joined.empty();
  base::Bytes before(connection.page_size);
  for (const Capture::Page& page : all) {
    if (page.number == lock_byte || page.number == 0) continue;
    base::ByteView old;
    std::uint64_t old_hash = page.number <= tip.page_count ? kUnreadable : 0;
    if (old_hash != 0 && read_base(connection, page.number, before) == SQLITE_OK) {
      old = before;
      old_hash = pages::page_hash(page.number, old);
    }
    HQL_ASSIGN(image, connection.own.image(page.frame));
    if (page.number == 1) {
      HQL_TRY(check_first_page(connection, image));
      change.alone = change.alone || changes_schema(before, image);
    }
    pages::Patch patch = pages::make_patch(page.number, old, image);
    if (patch.kind == pages::PatchKind::kRuns && patch.body.empty()) continue;
    change.changed.push_back({page.number, old_hash, pages::page_hash(page.number, image)});
    HQL_TRY(chain.add(std::move(patch)));
  }
  HQL_TRY(chain.finish(change.tx));
  pages::TxHeader& header = change.tx.header;
  header.db = connection.database_id;
  header.digest_before = tip.digest;
  header.page_size = connection.page_size;
  header.size_after = capture.size_after();
  header.joined = connection.fence ? with_fence(connection.joined, *connection.fence) : connection.joined;
  if (connection.mark != nullptr && connection.mark->requests) change.tx.requests = connection.mark->requests();
  header.request_count = static_cast<std::uint32_t>(change.tx.requests.size());
  change.of_executor = !change.tx.requests.empty();
  change.alone = change.alone || header.part_count > 0;
  return change;
}

// The transaction is committed. So its COMMIT must succeed, even if no memory is left for the report.
void report_failed_commands(ShimConnection& connection, const base::Error& error) {
  static_cast<void>(boundary(SQLITE_OK, [&] { return note(&connection, error, SQLITE_WARNING); }));
}

struct Committing {
  explicit Committing(ShimConnection& committer) : connection(committer) { connection.committing = true; }
  ~Committing() { connection.committing = false; }
  Committing(const Committing&) = delete;
  Committing& operator=(const Committing&) = delete;
  ShimConnection& connection;
};

base::Error unknown_error(const ShimConnection& connection, const Outcome& outcome) {
  if (outcome.error.code == base::Code::kUnknownOutcome) return outcome.error;
  return base::make_error(base::Code::kUnknownOutcome, "database " + connection.name + ": " + outcome.error.message);
}

Commit not_applied(const base::Error& why) { return {{OutcomeKind::kNotApplied, {}, why}}; }

// One attempt. The time that it takes to make the change is added to `deadline`: it grows with the size, and each part has a
// deadline of its own.
Commit attempt(ShimConnection& connection, base::Micros& deadline) {
  Gate& gate = connection.node->gate();
  if (!connection.view.state.digest) return not_applied(base_failure(connection));
  const base::Micros left = deadline - gate.now();
  ChainWriter chain(connection);
  auto change = make_change(connection, chain);
  deadline = gate.now() + left;
  if (connection.doomed()) return not_applied(connection.doom_reason());
  if (!change) {
    const bool lost = change.error().code == base::Code::kLeaseLost && connection.view.state.digest;  // under its parts
    return {{lost ? OutcomeKind::kAbsent : OutcomeKind::kNotApplied, {}, change.error()}};
  }
  change->deadline = deadline;
  connection.lock.pass_on();
  Commit commit =
      connection.database->commit(connection, std::move(*change), [&connection] { return connection.node->stopped(); });
  if (commit.outcome.kind == OutcomeKind::kCommitted) chain.committed();
  return commit;
}

// The driver ignores the result, or the mount cannot say BUSY; or a plain file would be rolled back while this part may still commit.
bool must_persist(const ShimConnection& connection) {
  if (connection.is_executor()) return false;
  return connection.replay != nullptr || driver_ignores_commit(connection.db) || changes_plain_file(connection.db);
}

// Whether the same change can still commit after this error, which says that it is not applied.
bool may_pass(const ShimConnection& connection, const base::Error& error) {
  return is_busy(error) && !connection.doomed() && connection.view.state.digest;
}

base::Status renew_persistently(ShimConnection& connection, base::Micros deadline) {
  for (;;) {
    base::Status renewed = connection.lock.renew(deadline);
    if (renewed || renewed.error().code == base::Code::kLeaseLost || !may_pass(connection, renewed.error()) ||
        connection.node->gate().now() >= deadline)
      return renewed;
    pause_for(kPersistentPause);
  }
}

// If the transaction is surely in no log and no other one came first, it is tried again, and the application notices nothing.
// Not that of the executor: its requests come again by themselves (R7).
Commit commit_until_decided(ShimConnection& connection) {
  Gate& gate = connection.node->gate();
  const bool persists = must_persist(connection);
  base::Micros deadline = gate.now() + gate.commit_timeout() * (persists ? kPersistentTimeouts : 1);
  for (int attempts = 1;; ++attempts) {
    Commit commit = attempt(connection, deadline);
    const Outcome& outcome = commit.outcome;
    const bool again = outcome.kind == OutcomeKind::kAbsent ||
                       (persists && outcome.kind == OutcomeKind::kNotApplied && may_pass(connection, outcome.error));
    if (!again || connection.is_executor()) return commit;
    if ((attempts == kAttemptsMax && !persists) || gate.now() >= deadline) return not_applied(outcome.error);
    const base::Status renewed = persists ? renew_persistently(connection, deadline) : connection.lock.renew(deadline);
    if (!renewed) {
      base::Error why = renewed.error();
      if (why.code == base::Code::kLeaseLost) why.message += ". Cause: " + outcome.error.message;
      if (persists && gate.now() >= deadline)
        why.message += ". The commit was tried for " + std::to_string(kPersistentTimeouts) + " times commit_timeout_ms";
      return not_applied(why);
    }
    if (attempts >= kAttemptsMax) pause_for(kPersistentPause);  // with the lock, so nobody overtakes it
  }
}

int commit_and_tell(ShimConnection& connection) {
  Capture& capture = connection.capture;
  const Commit commit = commit_until_decided(connection);
  const Outcome& outcome = commit.outcome;
  if (outcome.kind == OutcomeKind::kUnknown) return refuse_commit(connection, unknown_error(connection, outcome));
  if (outcome.kind != OutcomeKind::kCommitted)
    return refuse_commit(connection, connection.doomed() ? connection.doom_reason() : outcome.error);
  connection.last_commit = outcome.id;
  if (!commit.published)
    return refuse_commit(connection,
                         committed_error(connection, "this node cannot show it yet (" + outcome.error.message + ")"));
  if (capture.frame_count() * connection.page_size > connection.database->params().wal_file_max)
    connection.checkpoint.note_large_commit();
  if (connection.replay != nullptr) index_commit(connection);
  note_commit(connection, commit, capture.held_frame());
  capture.committed();
  if (!outcome.error.message.empty() && !connection.is_executor()) report_failed_commands(connection, outcome.error);
  return SQLITE_OK;
}

// After ROLLBACK TO the savepoint that began the transaction, SQLite still commits page 1, with new counters.
bool changes_nothing(ShimConnection& connection) {
  const auto all = connection.capture.last_frames();
  if (all.size() != 1 || all[0].number != 1 || !connection.joined.empty()) return false;
  base::Bytes before(connection.page_size);
  const auto after = read_base(connection, 1, before) == SQLITE_OK ? connection.own.image(all[0].frame)
                                                                   : base::make_error(base::Code::kIo, "");
  constexpr std::size_t kSizeAndFreeList = 28;
  return after && !changes_schema(before, *after) &&
         std::memcmp(&before[kSizeAndFreeList], &(*after)[kSizeAndFreeList], 40 - kSizeAndFreeList) == 0;
}

// The commit of this transaction has failed before, and SQLite has kept it open.
int commit_again(ShimConnection& connection, const base::Error& cause) {
  if (!writers_of(connection.db, &connection).empty() || !changes_nothing(connection))
    return refuse_repeated_commit(connection, cause);
  connection.view.state = {};  // SQLite's cache has those counters
  connection.capture.committed();
  return SQLITE_OK;
}

}  // namespace

int refuse_commit(ShimConnection& connection, const base::Error& error) {
  return report(&connection, error, base::extended_code(error.code));
}

base::Error committed_error(const ShimConnection& connection, const std::string& but) {
  return base::make_error(base::Code::kCommitted, "database " + connection.name +
                                                      ": the transaction was committed at index " +
                                                      std::to_string(connection.last_commit.index.value) + ", but " +
                                                      but + ". Do not repeat it");
}

int commit_now(ShimConnection& connection) {
  const Committing committing(connection);
  try {
    return commit_and_tell(connection);
  } catch (const std::bad_alloc&) {
    return connection.lock.is_passed_on() ? base::extended_code(base::Code::kUnknownOutcome) : SQLITE_IOERR_NOMEM;
  }
}

base::Status join(void* db, base::Bytes joined) {
  ShimConnection* const connection = connection_of(static_cast<sqlite3*>(db), "main");
  if (connection == nullptr || !connection->lock.is_writing()) {
    if (joined.empty()) return base::ok();
    return base::make_error(base::Code::kMisuse, "there is no open write transaction on a replicated database");
  }
  const std::size_t size = connection->fence ? with_fence(joined, *connection->fence).size() : joined.size();
  if (size > pages::kJoinedBytesMax)
    return base::make_error(base::Code::kTooLarge, "database " + connection->name +
                                                       ": what the transaction carries for caches, counters and "
                                                       "messages has " +
                                                       std::to_string(size) + " bytes; the limit is " +
                                                       std::to_string(pages::kJoinedBytesMax));
  connection->joined = std::move(joined);
  return base::ok();
}

int commit_held_frame(ShimConnection& connection) {
  // After the outcome nothing may fail because memory runs out. So allocate the region of the frame now.
  connection.own.region(WalIndex::region_of(connection.capture.held_frame()));
  if (!connection.activity.begin_commit()) return report_cancel(connection);
  if (connection.failure.cause) return commit_again(connection, *connection.failure.cause);
  const auto time = choose_commit_time(connection);
  if (!time) return refuse_commit(connection, time.error());
  if (connection.doomed()) return refuse_commit(connection, connection.doom_reason());
  if (*time == CommitTime::kNow) return commit_now(connection);
  postpone_commit(connection);
  return SQLITE_OK;
}

void end_transaction(ShimConnection& connection) {
  Snapshot& snapshot = connection.view;
  if (const std::uint32_t frame = connection.capture.committed_frame(); frame != 0) {
    if (connection.own.last_frame() >= frame) return;
    snapshot.state = {};
    snapshot.own_frames = 0;
    report(&connection, committed_error(connection, "SQLite could not finish it here"));
    return;
  }
  if (connection.postponed != Postponed::kNo) {
    // SQLite has these pages as committed ones, in its cache and under open cursors.
    snapshot.state = {};
    snapshot.own_commit_failed = true;
    return stop_open_readers(connection);
  }
  // SQLite refuses another page size by itself, with a text that names neither the cause nor the remedy.
  if (connection.backup_target && !connection.failure.told && !connection.is_executor())
    base::tell_once("hiqlite: database " + connection.name +
                    ": a backup into it has changed nothing. If SQLite calls the database read-only, the source has "
                    "another page size than " +
                    std::to_string(connection.page_size) + "; hql_import() into a new database takes any");
  confirm_result(connection);
}

int confirm_commit(ShimConnection& connection) {
  if (connection.postponed != Postponed::kUnlocked) return confirm_empty_commit(connection);
  const int rc = commit_postponed(connection);
  unlock_writer(connection);
  return rc;
}

}  // namespace vfs
