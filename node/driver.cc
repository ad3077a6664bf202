// The order persist -> send -> apply.
#include "node/driver.h"

#include <algorithm>
#include <utility>

#include "base/fault.h"
#include "base/planted_bug.h"

namespace node {
namespace {

using base::Code;
using base::Entry;
using base::Index;
using base::Result;
using base::Status;

constexpr std::size_t kCommittedReadMax = std::size_t{4} << 20;  // payload bytes of one read for the applier
constexpr Index kAnyIndex{UINT64_MAX};
constexpr base::Micros kFullRetry = 200 * base::kMillisecond;  // a full log is asked again this often
constexpr base::Micros kHung = base::kSecond;                  // a batch that takes longer is reported before it ends
constexpr std::uint64_t kTimedBytes = std::uint64_t{1} << 20;  // a sound disk needs longer for more

wal::Append to_append(const raft::PersistJob& job) {
  wal::Append append;
  if (job.hard) append.hard_state = raft::encode(*job.hard);
  append.truncate_from = job.truncate_from;
  append.entries = job.entries;
  return append;
}

}  // namespace

Driver::Driver(base::Env& env, base::Lane& loop, base::Lane& log_lane, wal::Log& log, base::Micros sync_interval,
               Hooks hooks)
    : env_(env), loop_(loop), log_lane_(log_lane), log_(log), sync_interval_(sync_interval), hooks_(std::move(hooks)) {}

void Driver::adopt(std::unique_ptr<raft::Core> core) {
  CHECK(!core_);
  core_ = std::move(core);
}

void Driver::release() {
  core_.reset();
  pending_.clear();
  writing_.clear();
  committed_.clear();
  answer_recorded(kAnyIndex);
}

void Driver::pump() {
  if (!core_ || halted_) return;
  if (pumping_) {
    pump_again_ = true;
    return;
  }
  pumping_ = true;
  do {
    pump_again_ = false;
    while (!halted_ && core_ && core_->has_ready()) take(core_->take_ready());
    flush();
    drain_committed();
  } while (pump_again_ && !halted_);
  pumping_ = false;
}

base::Micros Driver::mark_tick() {
  const base::Micros before = std::exchange(ticked_at_, env_.now());
  return ticked_at_ - before;
}

base::Micros Driver::advance_clock() {
  core_->between_ticks(env_.now() - ticked_at_);
  return core_->clock();
}

Result<base::LogId> Driver::propose(base::SharedBytes payload, raft::Proposal nature) {
  advance_clock();
  return core_->propose(base::EntryKind::kData, std::move(payload), nature);
}

void Driver::take(raft::Ready ready) {
  for (const raft::Message& message : ready.messages) hooks_.send(message);
  if (hooks_.sent) hooks_.sent();
  static_cast<void>(HQL_FAULT_POINT("driver.take"));
  if (ready.persist) {
    hooks_.appended(ready.persist->entries);
    if (PLANTED_BUG("answer_before_sync"))
      for (const raft::Message& message : ready.persist->then_send) hooks_.send(message);
    pending_.push_back(std::move(*ready.persist));
  }
  for (Entry& entry : ready.committed) committed_.push_back(std::move(entry));
  for (const raft::ReadResult& result : ready.reads) hooks_.read(result);
  for (const raft::LogRead& read : ready.log_reads) {
    read_log(read.first, read.last, read.bytes_max, [this, token = read.token](Result<std::vector<Entry>> entries) {
      if (halted_ || !core_) return;
      // What cannot be read is never reported as gone: the follower stays unserved, and the error is the node's (R12).
      if (!entries && entries.error().code != Code::kNotFound) {
        hooks_.failed(entries.error());
        return;
      }
      core_->log_read_done(token, entries ? std::move(*entries) : std::vector<Entry>());
      pump();
    });
  }
  if (!ready.snapshots_wanted.empty()) hooks_.copy_needed();
  if (ready.status_changed) hooks_.status_changed();
}

void Driver::flush() {
  if (in_flight_ || pending_.empty() || halted_) return;
  const std::uint64_t bytes_max = hooks_.batch_max();
  if (bytes_max == 0) return answer_recorded(kAnyIndex);
  auto appends = std::make_shared<std::vector<wal::Append>>();
  std::uint64_t bytes = 0;
  for (raft::PersistJob& job : pending_) {
    if (bytes >= bytes_max) break;
    for (const Entry& entry : job.entries) bytes += entry.size();
    // A job without content only orders its messages behind the sync of those before it.
    if (job.hard || job.truncate_from || !job.entries.empty()) appends->push_back(to_append(job));
    writing_.push_back(std::move(job));
  }
  pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(writing_.size()));
  if (!appends->empty())
    appended_bytes_ += (bytes / wal::kBlockSize + 1) * wal::kBlockSize;  // a batch takes whole blocks
  // The followers' work and this node's own write go on side by side, theirs first: it takes longer.
  hooks_.flush();
  in_flight_ = true;
  in_flight_since_ = env_.now();
  write(std::move(appends));
}

void Driver::write(std::shared_ptr<std::vector<wal::Append>> appends) {
  appends_ = std::move(appends);
  if (appends_->empty()) {
    loop_.post([this] { persisted(base::ok()); });
    return;
  }
  const bool later = sync_interval_ > 0 && holds_ == 0;
  const wal::Durability wanted = later ? wal::Durability::kWritten : wal::Durability::kSynced;
  log_lane_.post([this, batch = appends_, wanted] {
    const base::Micros began = env_.now();
    Status status = log_.append_batch(*batch, wanted);
    const base::Micros took = env_.now() - began;
    // The log's thread has nothing to do until its next batch: it may look after this one's consequences itself.
    loop_.post_and_help([this, wanted, took, status = std::move(status)] {
      if (status && wanted == wal::Durability::kSynced) note_sync(took);
      persisted(status);
    });
  });
}

void Driver::persisted(const Status& status) {
  if (halted_) return;
  if (!status && status.error().code == Code::kFull) {
    if (!std::exchange(full_, true)) hooks_.full_changed(true);
    answer_recorded(kAnyIndex);
    // Nothing was remembered: the same batch again, until there is space. Nothing later may overtake it.
    loop_.post_at(env_.now() + kFullRetry, [this] {
      if (!halted_) write(appends_);
    });
    return;
  }
  if (!status) return fail(status.error());
  if (std::exchange(full_, false)) hooks_.full_changed(false);
  sync_later();
  in_flight_ = false;
  appends_.reset();
  const std::vector<raft::PersistJob> done = std::exchange(writing_, {});
  if (!core_) return;
  for (const raft::PersistJob& job : done) {
    core_->persisted(job.sequence);
    for (const raft::Message& message : job.then_send) hooks_.send(message);
  }
  answer_recorded(core_->recorded_commit());
  pump();
}

// R13: nothing goes on with a log whose write or sync failed.
void Driver::fail(const base::Error& why) {
  halted_ = true;
  hooks_.failed(why);
}

void Driver::sync_later() {
  if (sync_due_ || log_.synced()) return;
  sync_due_ = true;
  loop_.post_at(env_.now() + sync_interval_, [this] {
    if (halted_) return;
    log_lane_.post([this] {
      const base::Micros began = env_.now();
      Status status = log_.sync();
      loop_.post([this, took = env_.now() - began, status = std::move(status)] {
        sync_due_ = false;
        if (halted_) return;
        if (!status) return fail(status.error());
        note_sync(took);
        sync_later();
      });
    });
  });
}

void Driver::note_sync(base::Micros took) {
  const std::uint64_t bytes = appended_bytes_ - std::exchange(timed_bytes_, appended_bytes_);
  sync_times_.add(env_.now(), took / static_cast<base::Micros>(std::max<std::uint64_t>(1, bytes / kTimedBytes)));
}

std::optional<base::Micros> Driver::sync_time() const {
  const base::Micros now = env_.now();
  const std::optional<base::Micros> usual = sync_times_.median(now);
  const base::Micros waited = in_flight_ && !full_ && !halted_ ? now - in_flight_since_ : 0;
  if (waited > std::max(kHung, usual.value_or(0))) return waited;
  return usual;
}

void Driver::hold_synced(std::function<void(Status)> held) {
  ++holds_;
  if (sync_interval_ == 0) {
    held(base::ok());
    return;
  }
  // Behind the batch in flight, which may be one that is only written; the next one sees the hold.
  with_log([](wal::Log& log) { return log.sync(); },
           [this, held = std::move(held)](const Status& status) {
             if (!status) --holds_;
             if (!status && !halted_) fail(status.error());
             held(status);
           });
}

void Driver::record_commit(base::Task done) {
  if (!core_ || full_) return done();
  recording_.emplace(core_->record_commit(), std::move(done));
  answer_recorded(core_->recorded_commit());
  loop_.post([this] { pump(); });
}

void Driver::answer_recorded(Index recorded) {
  while (!recording_.empty() && recording_.begin()->first <= recorded)
    loop_.post(std::move(recording_.extract(recording_.begin()).mapped()));
}

void Driver::release_synced() {
  CHECK(holds_ > 0);
  --holds_;
}

// Entries whose payload the core no longer had are read back, in order, before anything after them is passed on.
void Driver::drain_committed() {
  if (draining_) return;
  draining_ = true;
  while (!committed_.empty() && !reading_committed_ && !halted_) {
    if (committed_.front().kind == base::EntryKind::kNoop || committed_.front().payload) {
      Entry entry = std::move(committed_.front());
      committed_.pop_front();
      hooks_.committed(std::move(entry));
      continue;
    }
    reading_committed_ = true;
    const Index first = committed_.front().id.index;
    Index last = first;
    for (const Entry& entry : committed_) {
      if (entry.payload) break;
      last = entry.id.index;
    }
    read_log(first, last, kCommittedReadMax, [this](Result<std::vector<Entry>> entries) {
      reading_committed_ = false;
      if (halted_) return;
      if (!entries) {
        hooks_.failed(entries.error());
        return;
      }
      std::size_t i = 0;
      for (Entry& entry : *entries) {
        if (i >= committed_.size() || committed_[i].id != entry.id) break;
        committed_[i++].payload = std::move(entry.payload);
      }
      if (i == 0) {
        hooks_.failed(base::make_error(Code::kCorrupt, "the log does not return the committed entry " +
                                                           std::to_string(committed_.front().id.index.value)));
        return;
      }
      pump();
    });
  }
  draining_ = false;
}

void Driver::read_log(Index first, Index last, std::size_t bytes_max,
                      std::function<void(Result<std::vector<Entry>>)> done) {
  log_lane_.post([this, first, last, bytes_max, done = std::move(done)]() mutable {
    auto entries = std::make_shared<Result<std::vector<Entry>>>(log_.read(first, last, bytes_max));
    loop_.post([entries, done = std::move(done)] { done(std::move(*entries)); });
  });
}

void Driver::with_log(std::function<Status(wal::Log&)> work, std::function<void(Status)> done) {
  log_lane_.post([this, work = std::move(work), done = std::move(done)]() mutable {
    Status status = work(log_);
    loop_.post([status = std::move(status), done = std::move(done)] { done(status); });
  });
}

}  // namespace node
