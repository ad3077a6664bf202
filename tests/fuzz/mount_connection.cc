// The mount's Connection on the real shim (cli/mount/connection.h). The input is a sequence of steps of two connections. Most steps are
// what SQLite does, with numbers from the input; the others are single calls with any offset and content. These must hold:
//  - Only a successful write of a commit frame, or a successful end of a journal with a new change counter, changes the log.
//  - After that call the log has the pages that the program wrote, and a new connection reads them.
//  - A snapshot has every commit before it and no foreign one after it.
//  - SQLite may keep its page cache while the header of the -shm stays, or with a journal while the counters of page 1 stay.
//  - No write-back of the -shm restores a header from before the mount's last one.
#include <array>
#include <cstring>
#include <filesystem>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/log.h"
#include "cli/mount/connection.h"
#include "pages/sums.h"
#include "tests/fuzz/fuzz.h"
#include "tests/vfs/shim_world.h"
#include "vfs/image/wal_index.h"
#include "vfs/shim/names.h"
#include "vfs/wal_frame.h"
// Last, because it takes macros away.
#include "tests/fuzz/system_sqlite.h"

// In place of database.cc, which asks a running node.
namespace cli::mount {
namespace {

bool g_is_creating = false;

base::Result<base::Connection> open_and_read(const std::string& uri, int flags) {
  sqlite3* handle = nullptr;
  const int rc = sqlite3_open_v2(uri.c_str(), &handle, flags | SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI, nullptr);
  base::Connection db(handle);
  sqlite3_busy_handler(handle, nullptr, nullptr);
  if (rc != SQLITE_OK || sqlite3_exec(handle, "PRAGMA schema_version", nullptr, nullptr, nullptr) != SQLITE_OK)
    return base::sqlite_error(handle);
  return db;
}

}  // namespace

MountedDatabase::MountedDatabase(MappedPath mapped, std::string data_dir, std::string parameters, vfs::ReadLevel level)
    : mapped_(std::move(mapped)), data_dir_(std::move(data_dir)), parameters_(std::move(parameters)), level_(level) {}
void MountedDatabase::tell(const std::string& text) const { base::tell_once(mapped_.name + ": " + text); }
std::string MountedDatabase::uri(const std::string& parameters) const {
  return "file:" + mapped_.name + "?vfs=hiqlite" + parameters;
}
base::Result<bool> MountedDatabase::exists(base::Micros) { return exists_.load(); }
base::Result<base::Connection> MountedDatabase::open(Reads) { return open_and_read(uri(parameters_), 0); }

base::Status MountedDatabase::create(std::uint32_t page_size) {
  HQL_TRY(open_and_read(uri("&page_size=" + std::to_string(page_size)), SQLITE_OPEN_CREATE));
  exists_ = true;
  return {};
}

MountedDatabase::CreationLock::CreationLock(base::Connection host, std::string key, std::string token)
    : host_(std::move(host)), key_(std::move(key)), token_(std::move(token)) {
  g_is_creating = true;
}
MountedDatabase::CreationLock::~CreationLock() { g_is_creating = false; }
std::unique_ptr<MountedDatabase::CreationLock> MountedDatabase::lock_creation() {
  return exists_ || g_is_creating ? nullptr : std::make_unique<CreationLock>(nullptr, lock_key(), "");
}

}  // namespace cli::mount

namespace fuzz {
namespace {

using cli::mount::Connection;
using cli::mount::File;
using cli::mount::FileLock;
using Mode = Connection::Mode;
using LockType = FileLock::Type;
using pages::PageNo;
using shim_test::PageArray;

constexpr char kName[] = "app.db";
constexpr int kStepsMax = 200;
constexpr PageNo kPagesMax = 64;
constexpr std::size_t kHeadersSize = 96;  // of the -shm; the count of checkpointed frames follows
constexpr std::size_t kHeadSize = 136;
constexpr std::int64_t kIndexUsedMax = 1 << 20;
constexpr std::size_t kCounterAt = 24;  // of page 1
constexpr std::size_t kCountersSize = 16;
constexpr std::size_t kPageCountAt = 28;
constexpr std::size_t kValidForAt = 92;
constexpr std::size_t kJournalHeaderSize = 28;
constexpr std::uint64_t kParent = 1;  // owners of locks
constexpr std::uint64_t kChild = 2;
constexpr std::uint8_t kWild = 240;  // from here on, a byte of the input chooses an unusual value

// The first byte of the input.
constexpr std::uint8_t kExists = 1;
constexpr std::uint8_t kPagesFirst = 2;  // as SQLite from 3.55 on
constexpr std::array<std::uint32_t, 4> kPageSizes = {512, 1024, 4096, 65536};

// The first byte of a step. The comments name the bytes that follow.
constexpr std::uint8_t kSecond = 128;  // the connection
enum Step : std::uint8_t {
  kBeginRead,
  kLockWriter,
  kFrame,       // page, count, frames to go back, content
  kSpillAgain,  // frame, content
  kUnlockWriter,
  kEndRead,
  kLeaveWal,
  kBeginJournal,  // page size
  kPage,          // page, count, content
  kEndJournal,    // journal mode
  kUnlockAll,
  kReadPage,   // page
  kWriteBack,  // age of the first header, of the second
  kRefuse,     // how
  kReopen,
  kCreateElsewhere,
  kAnyLock,
  kAnyRead,
  kAnyWrite,
  kAnyTruncate,
  kAnyName,
  kEndProcess,  // which
  kSteps,
};

// Where a connection stands. The fuzzer asks the connection, because it makes calls that SQLite never would.
struct State {
  bool is_locked = false;
  bool in_wal_mode = false;
  bool is_reading = false;
  bool has_read_lock = false;
  bool is_writing = false;
  std::uint32_t committed_frames = 0;
};

// What a call has committed if it succeeds.
struct Promise {
  std::map<PageNo, base::Bytes> written;
  PageNo count = 0;
};

struct Transaction {
  std::vector<std::pair<PageNo, base::Bytes>> frames;
  bool is_disordered = false;  // its frames have no defined content
  bool is_committed = false;
  std::map<PageNo, base::Bytes> written;  // with a journal
  std::uint32_t counter = 0;              // that page 1 had at the beginning
};

struct Program {
  std::vector<base::Bytes> heads;  // all that its -shm has had; the last is the present one
  std::size_t shown = 0;           // the last of them that the mount stored
  PageArray snapshot;
  PageArray cache;
  std::optional<std::size_t> cache_shown;
  base::Bytes counters;  // of page 1, as the program has last seen them
  PageArray counted;     // its snapshot then
  Transaction transaction;
  std::unique_ptr<Connection> connection;
};

State state_of(const Program& program) {
  Connection& connection = *program.connection;
  const base::MutexLock lock(connection.mutex_);
  cli::mount::Replayer& replayer = connection.replayer_;
  // With these, a connection never waits for the other one.
  replayer.is_contended_ = false;
  replayer.credit_ = base::kSecond;
  return {connection.mode_ != Mode::kUnlocked,
          connection.mode_ == Mode::kWal || connection.mode_ == Mode::kOpeningWal,
          replayer.is_reading(),
          connection.wal_.has_read_lock(),
          replayer.is_writing(),
          replayer.snapshot().committed_frames};
}

void open_connection(Program& program, cli::mount::MountedDatabase& database, cli::mount::LocalView& local) {
  if (program.connection != nullptr) program.connection->close();
  program = {};
  program.connection = std::make_unique<Connection>(
      database, local,
      [&program](std::size_t offset, base::ByteView bytes) {
        FUZZ_REQUIRE(offset + bytes.size() <= kHeadSize);
        base::Bytes head = program.heads.empty() ? base::Bytes(kHeadSize) : program.heads.back();
        std::copy(bytes.begin(), bytes.end(), &head[offset]);
        if (offset == 0) program.shown = program.heads.size();
        program.heads.push_back(std::move(head));
      },
      [](cli::mount::Need) { return true; });
}

// As walIndexWriteHdr() after a commit.
void write_commit_header(Program& program, std::uint32_t frames) {
  base::Bytes head = program.heads.back();
  const auto index = vfs::WalIndex::over([&head](std::size_t) -> base::Result<std::byte*> { return head.data(); });
  auto header = (*index)->header();
  if (!header) return;
  ++header->change;
  header->max_frame = frames;
  (*index)->publish(*header);
  program.heads.push_back(std::move(head));
}

void check_index(Program& program) {
  base::Bytes head(kHeadSize);
  FUZZ_REQUIRE(program.connection->read(File::kIndex, 0, head) == 0);
  const auto is_same = [&head](const base::Bytes& other) {
    return std::memcmp(head.data(), other.data(), kHeadersSize) == 0;
  };
  const auto since_shown = program.heads.begin() + static_cast<std::ptrdiff_t>(program.shown);
  FUZZ_REQUIRE(std::any_of(since_shown, program.heads.end(), is_same));
  FUZZ_REQUIRE(std::memcmp(&head[kHeadersSize], &program.heads.back()[kHeadersSize], sizeof(std::uint32_t)) == 0);
}

// As sqlite3PagerSharedLock().
void check_counters(Program& program, const State& state) {
  const std::byte* const real = &program.snapshot[0][kCounterAt];
  base::Bytes counters(real, real + kCountersSize);
  if (!state.in_wal_mode) {
    FUZZ_REQUIRE(program.connection->read(File::kDatabase, kCounterAt, counters) == 0);
    // SQLite raises the counter by one. A program that makes it jump can meet the mount's counter.
    if (!counters.empty() && counters == program.counters && std::memcmp(&program.counted[0][kCounterAt], real, 3) == 0)
      FUZZ_REQUIRE(program.counted == program.snapshot);
  }
  program.counters = counters;
  program.counted = program.snapshot;
}

// Without the bytes that the mount sets for a connection with a journal.
base::Bytes without_counters(base::Bytes first_page) {
  first_page[18] = first_page[19] = std::byte{0};
  base::store_be32(&first_page[kCounterAt], 0);
  base::store_be32(&first_page[kValidForAt], 0);
  return first_page;
}

// A program can commit a page 1 with which SQLite opens no connection.
bool can_be_opened(const PageArray& all) {
  const base::Bytes usual = vfs::make_first_page(static_cast<std::uint32_t>(all[0].size()), vfs::AutoVacuum::kNone);
  return std::memcmp(all[0].data(), usual.data(), kCounterAt) == 0 &&
         base::load_be32(&all[0][kPageCountAt]) <= all.size();
}

class Scene {
 public:
  Scene(shim_test::World& world, base::ByteView bytes)
      : gate_(world.gate()),
        input_(bytes),
        options_(input_.u8()),
        database_({.name = kName}, world.data_dir(), "", {}),
        local_(database_) {
    if ((options_ & kExists) != 0) create_elsewhere();
    for (Program& program : programs_) open_connection(program, database_, local_);
  }

  void play() {
    for (int steps = 0; steps < kStepsMax && !input_.empty(); ++steps) {
      const std::uint8_t choice = input_.u8();
      program_ = &programs_[choice / kSecond];
      take(static_cast<Step>(choice % kSecond % kSteps));
    }
    for (Program& program : programs_) program.connection->close();
    FUZZ_REQUIRE(read_log() == log_);
  }

 private:
  // --- values from the input ---
  [[nodiscard]] std::uint32_t page_size() const {
    return log_.empty() ? kPageSizes[options_ / 4 % kPageSizes.size()] : static_cast<std::uint32_t>(log_[0].size());
  }

  PageNo number() {
    const std::uint8_t choice = input_.u8();
    if (choice < kWild) return choice % 8;
    const PageNo lock_byte = pages::lock_byte_page(page_size());
    const std::array<PageNo, 6> unusual = {kPagesMax, lock_byte, lock_byte + 1, 0x80000000, UINT32_MAX - 1, UINT32_MAX};
    return unusual[choice % unusual.size()];
  }

  File any_file() { return static_cast<File>(input_.u8() % 4); }

  // The kernel passes no negative offset, and none whose end overflows.
  std::int64_t any_offset(File file) {
    const std::uint8_t choice = input_.u8();
    const std::int64_t unit = number();
    std::int64_t offset = unit * page_size();
    if (file == File::kWal) offset += vfs::kWalHeaderSize + (unit + choice % 2) * vfs::kFrameHeaderSize;
    if (choice >= kSecond) offset = choice < kWild ? choice - kSecond : static_cast<std::int64_t>(input_.u64() >> 2);
    // A program that fills its -shm gets the memory for that.
    const bool is_far = file == File::kIndex && offset < static_cast<std::int64_t>(cli::mount::SharedIndex::kSize);
    return is_far ? offset % kIndexUsedMax : offset;
  }

  std::size_t any_length() {
    const std::uint8_t choice = input_.u8();
    const std::array<std::size_t, 10> usual = {page_size(), 24, 1, 8, 16, kJournalHeaderSize, 32, 100, kHeadSize, 512};
    return choice < kWild ? usual[choice % usual.size()] : input_.u16();
  }

  // A page 1 with an even content byte has the counter of a rollback.
  base::Bytes image(PageNo page, PageNo count) {
    const std::uint8_t content = input_.u8();
    if (page != 1) {
      base::Bytes filled(page_size(), std::byte{content});
      return filled;
    }
    base::Bytes first = vfs::make_first_page(page_size(), vfs::AutoVacuum::kNone);
    first.back() = std::byte{content};
    if (!state_of(*program_).in_wal_mode && (content & 2) == 0) first[18] = first[19] = std::byte{1};
    base::store_be32(&first[kCounterAt], program_->transaction.counter + content % 2);
    base::store_be32(&first[kValidForAt], program_->transaction.counter + content % 2);
    base::store_be32(&first[kPageCountAt], count);
    if (content < kWild) return first;
    const std::uint8_t at = input_.u8();
    first[at] = std::byte{input_.u8()};
    return first;
  }

  // --- the oracle ---
  PageArray read_log() { return database_.exists_ ? gate_.replay(kName) : PageArray(); }

  void check_promise(const Promise& promise, const PageArray& now, const State& before) const {
    FUZZ_REQUIRE(now.size() == promise.count);
    const base::Bytes zeros(page_size());
    for (PageNo page = 1; page <= promise.count; ++page) {
      const auto found = promise.written.find(page);
      const base::Bytes& old = page <= log_.size() ? log_[page - 1] : zeros;
      const base::Bytes& wanted = found != promise.written.end() ? found->second : old;
      FUZZ_REQUIRE(page == 1 && !before.in_wal_mode ? without_counters(now[0]) == without_counters(wanted)
                                                    : now[page - 1] == wanted);
    }
    FUZZ_CANARY(now.size() < log_.size());
    accepted();
  }

  void check_new_connection() {
    if (!can_be_opened(log_)) return;
    Connection connection(
        database_, local_, [](std::size_t, base::ByteView) {}, [](cli::mount::Need) { return true; });
    FUZZ_REQUIRE(connection.lock(File::kDatabase, {LockType::kShared, FileLock::kSharedRange}) == 0);
    base::Bytes first(page_size());
    FUZZ_REQUIRE(connection.read(File::kDatabase, 0, first) == 0 && first == log_[0]);
    FUZZ_REQUIRE(connection.open(File::kWal) == 0 && connection.open(File::kIndex) == 0);
    for (const LockType type : {LockType::kShared, LockType::kUnlock, LockType::kShared})
      FUZZ_REQUIRE(connection.lock(File::kIndex, {type, FileLock::kFirstReader}) == 0);
    base::Bytes all((log_.size() + 1) * page_size());
    FUZZ_REQUIRE(connection.read(File::kDatabase, 0, all) == 0);
    FUZZ_REQUIRE(all == shim_test::joined(log_));
    cli::mount::FileCopy copy(database_, local_);
    base::Bytes copied(all.size() + 1);
    FUZZ_REQUIRE(copy.extent().size == std::ssize(all) && copy.read(0, copied) == 0 && copied == all);
  }

  // Keeps what the program knows up to date.
  void follow(const State& before, const State& after) {
    Program& program = *program_;
    const bool has_committed = before.is_writing && after.committed_frames > before.committed_frames;
    if (has_committed || !before.is_reading || (after.is_locked && !before.is_locked)) program.snapshot = log_;
    if (has_committed && after.in_wal_mode) {
      program.cache = log_;
      program.transaction.is_committed = true;
      write_commit_header(program, after.committed_frames);
    }
    if (after.has_read_lock && after.is_reading) {
      if (std::exchange(program.cache_shown, program.shown) != program.shown) program.cache = program.snapshot;
      FUZZ_REQUIRE(program.cache == program.snapshot);
    }
    if (after.is_reading && !after.is_writing) check_counters(program, after);
    if (!after.is_writing) program.transaction = {};
    if (!after.is_writing || before.is_writing || after.in_wal_mode) return;
    base::Bytes counter(sizeof(std::uint32_t));
    FUZZ_REQUIRE(program.connection->read(File::kDatabase, kCounterAt, counter) == 0);
    const base::MutexLock lock(program.connection->mutex_);
    program.transaction.counter = program.connection->journal_.is_empty_ ? 0 : base::load_be32(counter.data());
  }

  // Each call on a connection passes here.
  int call(const std::function<int(Connection&)>& work, const std::optional<Promise>& promise = {}) {
    const State before = state_of(*program_);
    const int proposals = gate_.proposals();
    const int error = work(*program_->connection);
    FUZZ_REQUIRE(error != EIO);
    if (log_.empty()) log_ = read_log();
    const PageArray now = gate_.proposals() != proposals ? read_log() : log_;
    if (promise && error == 0) check_promise(*promise, now, before);
    if (now != log_) {
      const Transaction& transaction = program_->transaction;
      FUZZ_REQUIRE(error == 0 && !transaction.is_committed && (promise || transaction.is_disordered));
      log_ = now;
      check_new_connection();
    }
    follow(before, state_of(*program_));
    check_index(*program_);
    return error;
  }

  // --- calls ---
  int lock(File file, LockType type, std::int64_t start, std::uint64_t owner = kParent) {
    // A write lock before the read lock would wait for the other connection.
    const bool is_taken = state_of(programs_[0]).is_writing || state_of(programs_[1]).is_writing;
    if (is_taken && start == FileLock::kWrite && type != LockType::kUnlock && !state_of(*program_).has_read_lock)
      return EAGAIN;
    const auto work = [&](Connection& connection) { return connection.lock(file, {type, start, owner, 0, 2}); };
    const bool downgrades = file == File::kDatabase && type == LockType::kShared && start == FileLock::kSharedRange;
    return downgrades && program_->connection->extent(File::kJournal).size != 0 ? end_journal(work) : call(work);
  }

  void read(File file, std::int64_t offset, std::size_t length) {
    base::Bytes out(length);
    const int error = call([&](Connection& connection) { return connection.read(file, offset, out); });
    FUZZ_REQUIRE(out.size() <= length);
    const std::int64_t page = offset / page_size() + 1;
    const State state = state_of(*program_);
    if (error != 0 || file != File::kDatabase || !state.is_reading || out.size() != page_size() ||
        offset % page_size() != 0 || (page == 1 && !state.in_wal_mode))
      return;
    const auto& written = program_->transaction.written;
    if (const auto found = written.find(static_cast<PageNo>(page)); found != written.end())
      FUZZ_REQUIRE(out == found->second);
    else if (page <= std::ssize(program_->snapshot))
      FUZZ_REQUIRE(out == program_->snapshot[page - 1]);
  }

  int write_wal(std::int64_t offset, base::ByteView bytes, const std::optional<Promise>& promise = {}) {
    const int error =
        call([&](Connection& connection) { return connection.write(File::kWal, offset, bytes); }, promise);
    if (error != 0) program_->transaction.is_disordered = state_of(*program_).is_writing;
    return error;
  }

  int end_journal(const std::function<int(Connection&)>& work) {
    const Transaction& transaction = program_->transaction;
    const auto first = transaction.written.find(1);
    std::optional<Promise> promise;
    if (first != transaction.written.end() && base::load_be32(&first->second[kCounterAt]) != transaction.counter)
      promise = Promise{transaction.written, base::load_be32(&first->second[kPageCountAt])};
    // A program that has written a distant page may commit a database of that size.
    if (promise && promise->count > kPagesMax && transaction.written.rbegin()->first >= promise->count - 1)
      return EAGAIN;
    return call(work, promise);
  }

  // The last page of a new database is its commit.
  std::optional<Promise> promise_without_journal(std::int64_t offset, const base::Bytes& bytes) const {
    if (bytes.size() != page_size() || offset % page_size() != 0) return std::nullopt;
    Promise promise{program_->transaction.written};
    const auto page = static_cast<PageNo>(offset / page_size() + 1);
    promise.written[page] = bytes;
    if (!promise.written.contains(1) ||
        base::load_be32(&promise.written[1][kCounterAt]) == program_->transaction.counter)
      return std::nullopt;
    promise.count = base::load_be32(&promise.written[1][kPageCountAt]);
    return promise.count == page ? std::optional(promise) : std::nullopt;
  }

  void write(File file, std::int64_t offset, const base::Bytes& bytes) {
    const auto work = [&](Connection& connection) { return connection.write(file, offset, bytes); };
    if (file == File::kDatabase && offset > std::int64_t{kPagesMax} * page_size() &&
        program_->connection->extent(File::kJournal).size == 0)
      return;  // it might commit so many pages
    if (file == File::kJournal && offset == 0 && bytes.size() == kJournalHeaderSize)
      return static_cast<void>(end_journal(work));
    const State state = state_of(*program_);
    if (file == File::kWal && state.in_wal_mode) program_->transaction.is_disordered = state.is_writing;
    const bool is_bare = file == File::kDatabase && program_->connection->extent(File::kJournal).size == 0;
    if (call(work, is_bare ? promise_without_journal(offset, bytes) : std::nullopt) == 0 && file == File::kDatabase &&
        bytes.size() == page_size() && state_of(*program_).is_writing)
      program_->transaction.written[static_cast<PageNo>(offset / page_size() + 1)] = bytes;
  }

  void truncate(File file, std::int64_t size) {
    const auto work = [&](Connection& connection) { return connection.truncate(file, size); };
    if (file == File::kJournal && size == 0) return static_cast<void>(end_journal(work));
    if (call(work) == 0 && file == File::kDatabase && size == 0) program_->transaction.written.erase(1);
  }

  void open(File file) {
    call([file](Connection& connection) { return connection.open(file); });
  }

  // --- steps ---
  void create_elsewhere() {
    if (!log_.empty()) return;
    const base::Status created = database_.create(page_size());
    FUZZ_REQUIRE_OK(created);
    log_ = read_log();
  }

  // walTryBeginRead()
  void begin_read() {
    if (!state_of(*program_).is_locked) lock(File::kDatabase, LockType::kShared, FileLock::kSharedRange);
    if (!state_of(*program_).is_reading) read(File::kDatabase, 0, page_size());
    open(File::kWal);
    open(File::kIndex);
    const std::size_t shown = program_->shown;
    if (lock(File::kIndex, LockType::kShared, FileLock::kFirstReader) != 0 || program_->shown == shown) return;
    lock(File::kIndex, LockType::kUnlock, FileLock::kFirstReader);
    lock(File::kIndex, LockType::kShared, FileLock::kFirstReader);
  }

  [[nodiscard]] std::int64_t offset_of_frame(std::size_t at) const {
    return vfs::frame_offset(static_cast<std::uint32_t>(state_of(*program_).committed_frames + at + 1), page_size());
  }

  // walWriteOneFrame(). It goes back after ROLLBACK TO.
  void write_frame() {
    const PageNo page = number();
    const PageNo count = number();
    Transaction& transaction = program_->transaction;
    const std::size_t at = transaction.frames.size() - input_.u8() % (transaction.frames.size() + 1);
    const base::Bytes content = image(page, count);
    transaction.frames.resize(at);
    transaction.frames.emplace_back(page, content);
    std::optional<Promise> promise;
    if (count != 0 && !transaction.is_disordered && !transaction.is_committed) {
      promise = Promise{{}, count};
      for (const auto& [written, bytes] : transaction.frames) promise->written[written] = bytes;
    }
    base::Bytes header(vfs::kFrameHeaderSize);
    base::store_be32(header.data(), page);
    base::store_be32(&header[4], count);
    const std::int64_t offset = offset_of_frame(at);
    if ((options_ & kPagesFirst) != 0) {
      if (write_wal(offset + vfs::kFrameHeaderSize, content) == 0) write_wal(offset, header, promise);
    } else if (write_wal(offset, header) == 0) {
      write_wal(offset + vfs::kFrameHeaderSize, content, promise);
    }
  }

  void spill_again() {
    auto& frames = program_->transaction.frames;
    if (frames.empty()) return;
    const std::size_t at = input_.u8() % frames.size();
    const base::Bytes content = frames[at].second = image(frames[at].first, 0);
    write_wal(offset_of_frame(at) + vfs::kFrameHeaderSize, content);
  }

  void begin_journal() {
    base::Bytes header(512);
    const std::uint8_t choice = input_.u8();
    base::store_be32(&header[24], choice < kWild ? page_size() : input_.u32());
    if (!state_of(*program_).is_locked) lock(File::kDatabase, LockType::kShared, FileLock::kSharedRange);
    read(File::kDatabase, kCounterAt, kCountersSize);
    if (lock(File::kDatabase, LockType::kExclusive, FileLock::kReservedByte) != 0) return;
    if (choice != 1) open(File::kJournal);  // 1: journal_mode=OFF
    if (choice != 1) write(File::kJournal, 0, header);
    lock(File::kDatabase, LockType::kExclusive, FileLock::kSharedRange);
  }

  void write_page() {
    const PageNo page = number();
    write(File::kDatabase, std::int64_t{page - 1} * page_size(), image(page, number()));
  }

  void end_journal_as_chosen() {
    const int mode = input_.u8() % 3;
    if (mode == 0) lock(File::kDatabase, LockType::kShared, FileLock::kSharedRange);
    if (mode == 1) truncate(File::kJournal, 0);
    if (mode == 2) write(File::kJournal, 0, base::Bytes(kJournalHeaderSize));
  }

  // The kernel has copied the page at some earlier time, perhaps while its header changed.
  void write_back() {
    const std::vector<base::Bytes>& heads = program_->heads;
    base::Bytes head = heads[heads.size() - 1 - input_.u8() % heads.size()];
    const base::Bytes& other = heads[heads.size() - 1 - input_.u8() % heads.size()];
    std::copy_n(&other[kHeadersSize / 2], kHeadersSize / 2, &head[kHeadersSize / 2]);
    head.resize(4096);
    write(File::kIndex, 0, head);
  }

  // After a BUSY code the shim would try again for a minute.
  void refuse_commits() {
    const int how = input_.u8() % 3;
    if (how == 0) return gate_.commit_all();
    gate_.fail_all(vfs::OutcomeKind::kNotApplied, how == 1 ? base::Code::kRefused : base::Code::kFull, "refused");
  }

  void any_lock() {
    const File file = input_.u8() % 2 == 0 ? File::kDatabase : File::kIndex;
    const auto type = static_cast<LockType>(input_.u8() % 3);
    const std::uint8_t place = input_.u8();
    const std::int64_t in_database = place % 4 == 0 ? 0 : FileLock::kSharedRange + 1 - place % 4;
    lock(file, type, file == File::kIndex ? FileLock::kWrite + place % 9 : in_database,
         place < kWild ? kParent : kChild);
  }

  void any_access(Step step) {
    const File file = any_file();
    const std::int64_t offset = any_offset(file);
    if (step == kAnyTruncate) return truncate(file, offset);
    if (step == kAnyRead) return read(file, offset, any_length());
    base::Bytes bytes(any_length());
    const base::ByteView start = input_.bytes(std::min<std::size_t>(bytes.size(), input_.u8() % 33));
    std::copy(start.begin(), start.end(), bytes.begin());
    write(file, offset, bytes);
  }

  void any_name() {
    const File file = any_file();
    if (input_.u8() % 2 == 0) return program_->connection->end_need_of_wal();
    open(file);
    FUZZ_REQUIRE(program_->connection->extent(file).size >= 0);
  }

  void end_process() {
    const std::uint64_t owner = input_.u8() % 2 == 0 ? kParent : kChild;
    call([owner](Connection& connection) { return connection.end_locks_of(owner), 0; });
  }

  void take(Step step) {
    switch (step) {
      case kBeginRead:
        return begin_read();
      case kLockWriter:
        return static_cast<void>(lock(File::kIndex, LockType::kExclusive, FileLock::kWrite));
      case kFrame:
        return write_frame();
      case kSpillAgain:
        return spill_again();
      case kUnlockWriter:
        return static_cast<void>(lock(File::kIndex, LockType::kUnlock, FileLock::kWrite));
      case kEndRead:
        return static_cast<void>(lock(File::kIndex, LockType::kUnlock, FileLock::kFirstReader));
      case kLeaveWal:
        return static_cast<void>(lock(File::kDatabase, LockType::kExclusive, FileLock::kSharedRange));
      case kBeginJournal:
        return begin_journal();
      case kPage:
        return write_page();
      case kEndJournal:
        return end_journal_as_chosen();
      case kUnlockAll:
        return static_cast<void>(lock(File::kDatabase, LockType::kUnlock, 0));
      case kReadPage:
        return read(File::kDatabase, std::int64_t{number() - 1} * page_size(), page_size());
      case kWriteBack:
        return write_back();
      case kRefuse:
        return refuse_commits();
      case kReopen:
        return open_connection(*program_, database_, local_);
      case kCreateElsewhere:
        return create_elsewhere();
      case kAnyLock:
        return any_lock();
      case kAnyName:
        return any_name();
      case kEndProcess:
        return end_process();
      default:
        return any_access(step);
    }
  }

  shim_test::TestGate& gate_;
  Input input_;
  const std::uint8_t options_;
  PageArray log_;  // the pages as the entries make them; empty: there is no database
  cli::mount::MountedDatabase database_;
  cli::mount::LocalView local_;
  std::array<Program, 2> programs_;
  Program* program_ = nullptr;  // whose step it is
};

using Steps = std::initializer_list<std::initializer_list<int>>;

Seed seed(const char* name, int options, std::initializer_list<Steps> parts) {
  base::Bytes bytes{static_cast<std::byte>(options)};
  for (const Steps& steps : parts)
    for (const auto& step : steps)
      for (const int value : step) bytes.push_back(static_cast<std::byte>(value));
  return {name, bytes};
}

}  // namespace

void run(base::ByteView input) {
  load_sqlite_api();
  base::set_level(base::Level::kOff);
  {
    const std::filesystem::path folder = std::filesystem::current_path();
    shim_test::World world;
    std::filesystem::current_path(folder);  // libFuzzer writes its findings there
    Scene(world, input).play();
  }
  FUZZ_REQUIRE(!testing::Test::HasFailure());  // in the World
}

std::vector<Seed> seeds() {
  const auto second = [](Step step) { return kSecond + static_cast<int>(step); };
  const Steps begin = {{kBeginRead}, {kLockWriter}};
  const Steps end = {{kUnlockWriter}, {kEndRead}};
  const Steps grow = {{kFrame, 1, 0, 0, 5}, {kFrame, 2, 0, 0, 6}, {kFrame, 3, 3, 0, 7}};
  const Steps change = {{kFrame, 2, 3, 0, 9}};
  const Steps spill = {{kFrame, 2, 0, 0, 1}, {kSpillAgain, 0, 2}, {kFrame, 3, 0, 0, 3}, {kFrame, 4, 4, 1, 4}};
  const Steps look = {{second(kBeginRead)}, {second(kReadPage), 2}};
  const Steps journal = {{kBeginJournal, 0}, {kPage, 3, 0, 8}, {kReadPage, 3}, {kPage, 1, 3, 1}};
  const Steps roll_back = {{kPage, 1, 3, 0}, {kEndJournal, 0}};
  const Steps write_backs = {{kWriteBack, 0, 0}, {kWriteBack, 1, 1}, {kWriteBack, 0, 2}, {kWriteBack, 3, 3}};
  const Steps single_calls = {{kAnyWrite, 1, 0, 0, 1, 8, 0, 0, 0, 2, 0, 0, 0, 3},
                              {kAnyWrite, 1, 1, 0, 0, 1, 7},
                              {kAnyRead, 1, 1, 0, 0},
                              {kAnyLock, 1, 1, 4},
                              {kAnyTruncate, 1, kSecond, 0},
                              {kAnyName, 3, 1}};
  return {
      seed("valid-wal", kExists, {begin, grow, end, begin, spill, end, look}),
      seed("valid-wal-pages-first", kExists | kPagesFirst | 8, {begin, grow, end, begin, spill, end, look}),
      seed("valid-wal-one-snapshot", kExists,
           {begin, grow, {{kUnlockWriter}, {kLockWriter}}, change, {{kReadPage, 2}}}),
      seed("valid-wal-stale", kExists,
           {begin, grow, end, look, begin, change, end, {{second(kLockWriter)}, {second(kEndRead)}}, look}),
      seed("valid-wal-cache", kExists, {begin, grow, end, look, {{second(kEndRead)}}, begin, change, end, look}),
      seed("valid-wal-refused", kExists, {begin, grow, end, {{kRefuse, 1}}, begin, change, end, {{kRefuse, 0}}, look}),
      seed("valid-write-back", kExists, {begin, grow, end, write_backs, {{kLeaveWal}}, write_backs}),
      seed("valid-single-calls", kExists, {begin, grow, end, begin, single_calls, end, look}),
      seed("valid-creation", 0, {journal, {{kEndJournal, 0}, {kUnlockAll}}, begin, change, end, look}),
      seed("valid-creation-lost", 0, {{{kBeginRead}, {kCreateElsewhere}}, journal, {{kReopen}}, begin, grow, end}),
      seed("valid-creation-without-journal", 0, {{{kBeginJournal, 1}, {kPage, 1, 2, 1}, {kPage, 2, 0, 8}}, look}),
      seed("valid-journal", 0, {journal, {{kEndJournal, 1}}, look, journal, {{kPage, 2, 0, 4}, {kEndJournal, 2}}}),
      seed("valid-creation-rolled-back", 0, {journal, roll_back, journal, {{kUnlockAll}}, begin, grow, end, look}),
      seed("valid-wal-write-lock-first", kExists,
           {{{kBeginRead}, {kEndRead}, {kLockWriter}, {kBeginRead}}, grow, end, begin, {{kEndProcess, 0}}, look}),
      seed("valid-journal-after-wal", 0,
           {journal,
            {{kEndJournal, 0}, {kUnlockAll}},
            {{kBeginRead}, {kEndRead}, {second(kBeginRead)}, {second(kLockWriter)}},
            {{second(kFrame), 2, 3, 0, 9}, {second(kUnlockWriter)}, {kLeaveWal}, {kReadPage, 1}}}),
      seed("canary", kExists, {begin, grow, end, begin, {{kFrame, 1, 2, 0, 0}}}),
  };
}

}  // namespace fuzz
