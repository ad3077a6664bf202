// The held commit (R3): how captured frames become an entry, get an outcome, and then the commit frame is written into
// the WAL. SQL thread, with WRITER and a lease. No reader sees anything before the outcome, because SQLite publishes a
// transaction in the wal-index only after the write of this frame has returned SQLITE_OK.
//
//   frames -> last image of each page -> patch against the committed image, hash -> Tx -> Gate::submit -> outcome
//                                                                                 \-> parts of a large transaction (chain_writer.h)
//     committed      Database::commit_allowed, the frame is written, SQLITE_OK
//     absent         the lease or the leader changed: a new lease, and once more from the patches on
//     not applied    BUSY|(n<<8)
//     unknown        IOERR|(n<<8)
//
// The code is never plain SQLITE_BUSY: after an explicit COMMIT, SQLite would keep
// the transaction open, and with it WRITER (docs/internals/sqlite.md, "Result codes").
#include <algorithm>
#include <cstring>
#include <string>

#include "base/entry.h"
#include "base/future.h"
#include "pages/sums.h"
#include "vfs/boundary.h"
#include "vfs/shim/chain_writer.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// So often a commit gets a new lease. Leaders that come and go faster are trouble that the application should see.
constexpr int kAttemptsMax = 8;

struct Prepared {
  pages::Tx tx;
  std::vector<std::pair<pages::PageNo, std::uint64_t>> changed;
  bool re_encoded = false;
  std::uint64_t digest_after = 0;
  pages::PageNo size_after = 0;
};

int commit_code(const base::Error& error) { return base::extended_code(error.code); }

int refuse(ShimConnection& connection, const base::Error& error) {
  return report(&connection, error, commit_code(error));
}

// Why an operation on the WAL has failed: the error that was reported with it, or else SQLite's own code.
base::Error cause_of(ShimConnection& connection, int code) {
  constexpr int kFirstOfOurs = 64;  // SQLite's own extended codes have smaller numbers
  if (code >> 8 >= kFirstOfOurs) return connection.last_error();
  return base::make_error((code & 0xff) == SQLITE_FULL ? base::Code::kFull : base::Code::kIo,
                          "database " + connection.name + ": its WAL " + connection.path +
                              "-wal cannot be written or read (SQLite code " + std::to_string(code) +
                              "); nothing was written");
}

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

// Makes patches and hashes of all pages of the transaction. Of a large one, most patches leave through `chain` meanwhile.
base::Result<Prepared> make_transaction(ShimConnection& connection, sqlite3_file* wal, base::ByteView held_page,
                                        ChainWriter& chain) {
  ShimDatabase& database = *connection.database;
  Capture& capture = connection.capture;
  const std::uint32_t page_size = connection.page_size;
  const pages::PageNo held_number = base::load_be32(&capture.held_header()[0]);
  const pages::PageNo size_after = base::load_be32(&capture.held_header()[4]);
  const pages::PageNo lock_byte = pages::lock_byte_page(page_size);
  const CommittedState state = database.committed_state();
  const auto all = capture.last_frames(held_number, size_after);
  HQL_TRY(check_growth(connection, all, state.page_count, size_after));

  Prepared prepared;
  base::Bytes scratch;
  base::Bytes before(page_size);
  for (const Capture::Page& page : all) {
    if (page.number == lock_byte || page.number == 0) continue;
    base::ByteView image = held_page;
    if (page.frame != capture.held_frame()) {
      HQL_ASSIGN(kept, capture.image(page.frame, wal, scratch, page_size));
      image = kept;
    }
    if (page.number == 1) HQL_TRY(check_first_page(connection, image));
    base::ByteView old;
    if (page.number <= state.page_count) {
      HQL_TRY(database.committed_page(page.number, before));
      old = before;
    }
    pages::Patch patch = pages::make_patch(page.number, old, image);
    if (patch.kind == pages::PatchKind::kRuns && patch.body.empty()) continue;
    prepared.changed.emplace_back(page.number, pages::page_hash(page.number, image));
    HQL_TRY(chain.add(std::move(patch)));
  }
  HQL_TRY(chain.finish(prepared.tx));
  pages::TxHeader& header = prepared.tx.header;
  header.db = connection.database_id;
  header.parent = state.last;
  header.digest_before = state.digest;
  header.digest_after = database.digest_with(prepared.changed, size_after);
  header.lease_term = connection.grant.term;
  header.lease = connection.grant.lease;
  header.page_size = page_size;
  header.size_after = size_after;
  if (connection.mark != nullptr && connection.mark->requests) prepared.tx.requests = connection.mark->requests();
  header.request_count = static_cast<std::uint32_t>(prepared.tx.requests.size());
  header.joined = connection.joined;
  return prepared;
}

// After the commit is allowed, SQLite needs the wal-index region of the frame. So map it now, before the proposal.
base::Status map_index_of(const ShimConnection& connection, std::uint32_t frame) {
  constexpr std::uint32_t kEntriesPerRegion = 4096;
  constexpr std::uint32_t kHeaderEntries = 34;  // the first region holds 4062 (walFramePage)
  constexpr int kRegionBytes = 32768;
  const auto region = static_cast<int>((frame + kHeaderEntries - 1) / kEntriesPerRegion);
  volatile void* mapped = nullptr;
  const int rc = connection.lower->pMethods->xShmMap(connection.lower, region, kRegionBytes, 1, &mapped);
  if (rc == SQLITE_OK && mapped != nullptr) return base::ok();
  return base::make_error(base::Code::kIo, "database " + connection.name + ": wal-index region " +
                                               std::to_string(region) + " cannot be mapped (SQLite code " +
                                               std::to_string(rc) + "); nothing was written");
}

// What the WAL still needs of the held frame: its header, and also its page unless the page came first.
base::Bytes missing_part(const Capture& capture, base::ByteView page) {
  const FrameHeader& header = capture.held_header();
  base::Bytes missing;
  missing.reserve(header.size() + page.size());
  missing.insert(missing.end(), header.begin(), header.end());
  if (!capture.pages_first()) missing.insert(missing.end(), page.begin(), page.end());
  return missing;
}

int refuse_doomed(ShimConnection& connection) { return refuse(connection, connection.doom_reason()); }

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

base::Status before_proposal(ShimConnection& connection) {
  HQL_TRY(check_single_database(connection));
  return map_index_of(connection, connection.capture.held_frame());
}

Outcome propose(ShimConnection& connection, pages::Tx tx, base::Micros deadline) {
  Gate& gate = connection.node->gate();
  auto slot = std::make_shared<base::Future<Outcome>>();
  Submission submission;
  submission.transactions = tx.requests.empty() ? 1 : 0;
  submission.tx = std::move(tx);
  submission.deadline = deadline;
  gate.submit(std::move(submission), [slot](Outcome outcome) { slot->set(std::move(outcome)); });
  auto outcome = slot->wait(
      deadline + kOutcomeGrace, [&gate] { return gate.now(); }, [&connection] { return connection.node->stopped(); });
  if (outcome) return std::move(*outcome);
  Outcome unknown;
  unknown.error = base::make_error(base::Code::kUnknownOutcome,
                                   "database " + connection.name + ": " +
                                       (connection.node->stopped() ? "the node was stopped" : "the deadline passed") +
                                       " while the outcome was not known; the transaction may still be committed");
  return unknown;
}

base::Error unknown_error(const ShimConnection& connection, const Outcome& outcome) {
  if (outcome.error.code == base::Code::kUnknownOutcome) return outcome.error;
  return base::make_error(base::Code::kUnknownOutcome, "database " + connection.name + ": " + outcome.error.message);
}

// One attempt: makes the transaction and proposes it. `prepared` gets what the commit needs afterwards.
// The time that it takes to make the transaction is added to `deadline`: it grows with the size, and each part has a deadline of its own.
Outcome attempt(ShimConnection& connection, sqlite3_file* wal, base::ByteView page, base::Micros& deadline,
                Prepared& prepared) {
  Capture& capture = connection.capture;
  Gate& gate = connection.node->gate();
  const base::Micros left = deadline - gate.now();
  ChainWriter chain(connection);
  auto made = make_transaction(connection, wal, page, chain);
  deadline = gate.now() + left;
  // The last check before the proposal. A snapshot, a drop or another node's transaction can still doom it, but then the log decides.
  if (connection.doomed()) return {OutcomeKind::kNotApplied, {}, connection.doom_reason()};
  if (!made) {
    const bool lost = made.error().code == base::Code::kLeaseLost;  // while its parts were on their way
    return {lost ? OutcomeKind::kAbsent : OutcomeKind::kNotApplied, {}, made.error()};
  }
  made->re_encoded = prepared.re_encoded;
  prepared = std::move(*made);
  if (announces_rechecksum(capture.held_header())) {
    const base::Status done =
        rechecksum(wal, connection.page_size, capture.first_frame(), capture.held_frame(), capture.held_header(), page);
    if (!done) return {OutcomeKind::kNotApplied, {}, done.error()};
    prepared.re_encoded = true;
    deadline = gate.now() + left;
  }
  prepared.digest_after = prepared.tx.header.digest_after;
  prepared.size_after = prepared.tx.header.size_after;
  Outcome outcome = propose(connection, std::move(prepared.tx), deadline);
  if (outcome.kind == OutcomeKind::kCommitted) chain.committed();
  return outcome;
}

// The leader may change between the first statement of a transaction and its commit, or while the commit waits. If the transaction is surely in no
// log and no other one came first, it gets a new lease and is proposed anew, and the application notices nothing. Not that of the executor:
// its requests come again by themselves (R7).
Outcome propose_until_decided(ShimConnection& connection, sqlite3_file* wal, base::ByteView page, Prepared& prepared) {
  Gate& gate = connection.node->gate();
  base::Micros deadline = gate.now() + gate.commit_timeout();
  for (int attempts = 1;; ++attempts) {
    Outcome outcome = attempt(connection, wal, page, deadline, prepared);
    if (outcome.kind != OutcomeKind::kAbsent || connection.is_executor()) return outcome;
    if (attempts == kAttemptsMax || gate.now() >= deadline) return {OutcomeKind::kNotApplied, {}, outcome.error};
    if (const base::Status renewed = renew_lease(connection, deadline); !renewed)
      return {OutcomeKind::kNotApplied, {}, renewed.error()};
  }
}

}  // namespace

base::Status join(void* db, base::Bytes joined) {
  ShimConnection* const connection = connection_of(static_cast<sqlite3*>(db), "main");
  if (connection == nullptr || connection->writer != WriterHold::kLeased) {
    if (joined.empty()) return base::ok();
    return base::make_error(base::Code::kMisuse, "there is no open write transaction on a replicated database");
  }
  if (joined.size() > pages::kJoinedBytesMax)
    return base::make_error(base::Code::kTooLarge, "database " + connection->name +
                                                       ": what the transaction carries for caches, counters and "
                                                       "messages has " +
                                                       std::to_string(joined.size()) + " bytes; the limit is " +
                                                       std::to_string(pages::kJoinedBytesMax));
  connection->joined = std::move(joined);
  return base::ok();
}

base::Status make_room(const ShimConnection& connection, std::uint32_t frame) {
  const std::int64_t end = frame_offset(frame + 1, connection.page_size);
  const base::Status made = connection.database->reserve_wal(static_cast<std::uint64_t>(end));
  if (made) return base::ok();
  return base::make_error(made.error().code, "database " + connection.name + ": its WAL " + connection.path +
                                                 "-wal cannot grow (" + made.error().message +
                                                 "); nothing was written");
}

int commit_held_frame(ShimConnection& connection, sqlite3_file* wal, base::ByteView page) {
  Capture& capture = connection.capture;
  if (connection.doomed()) return refuse_doomed(connection);
  if (auto ready = before_proposal(connection); !ready) return refuse(connection, ready.error());
  // The disk may be full. So make room for the commit frame before the proposal.
  if (auto room = make_room(connection, capture.held_frame()); !room) return refuse(connection, room.error());
  const Committing committing(connection);
  const std::int64_t offset = frame_offset(capture.held_frame(), connection.page_size);
  // After the outcome nothing may fail because memory runs out. So allocate now.
  base::Bytes missing = missing_part(capture, page);
  Prepared prepared;
  const Outcome outcome = propose_until_decided(connection, wal, page, prepared);
  connection.outcome_unknown = outcome.kind == OutcomeKind::kUnknown;
  if (connection.outcome_unknown) return refuse(connection, unknown_error(connection, outcome));
  if (outcome.kind != OutcomeKind::kCommitted)
    return connection.doomed() ? refuse_doomed(connection) : refuse(connection, outcome.error);
  std::copy(capture.held_header().begin(), capture.held_header().end(), missing.begin());  // rechecksum() changes it

  connection.database->commit_allowed(connection, outcome.id, prepared.digest_after, prepared.size_after,
                                      std::move(prepared.changed));
  connection.committed_in_hold = outcome.id;
  connection.last_commit = outcome.id;
  connection.clear_doom();  // a doom that came after the outcome is too late
  connection.committed_much = capture.frame_count() * connection.page_size > connection.database->params().wal_file_max;
  capture.committed(prepared.re_encoded);
  connection.wal_header_synced = false;
  const int written = wal->pMethods->xWrite(wal, missing.data(), static_cast<int>(missing.size()), offset);
  if (!outcome.error.message.empty() && !connection.is_executor()) report_failed_commands(connection, outcome.error);
  return wal_code(connection, written);
}

int wal_code(ShimConnection& connection, int code) {
  if (code == SQLITE_OK || connection.writer != WriterHold::kLeased) return code;
  // check_published() reports the text when SQLite has given up.
  if (connection.capture.committed_frame() != 0) return base::extended_code(base::Code::kCommitted);
  if (connection.db != nullptr && commit_in_reset(connection.db)) {
    connection.lost_write = true;
    connection.lost_write_cause = cause_of(connection, code);
  }
  return code;
}

void check_published(ShimConnection& connection) {
  const std::uint32_t frame = connection.capture.committed_frame();
  if (frame == 0 || connection.wal_index == nullptr || !connection.usable()) return;
  // WalIndexHdr.mxFrame, in native byte order. This connection has WRITER, so nobody changes it.
  std::uint32_t last_frame = 0;
  const auto* const header = static_cast<const volatile std::byte*>(connection.wal_index);
  std::byte bytes[4];
  for (std::size_t at = 0; at < sizeof bytes; ++at) bytes[at] = header[16 + at];
  std::memcpy(&last_frame, bytes, sizeof last_frame);
  if (last_frame >= frame) return;
  report(&connection,
         base::make_error(base::Code::kCommitted,
                          "database " + connection.name + ": the transaction was committed at index " +
                              std::to_string(connection.committed_in_hold.index.value) +
                              ", but SQLite could not finish it here; the node publishes it. Do not repeat it"));
}

}  // namespace vfs
