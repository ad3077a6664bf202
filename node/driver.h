// Driver: the only place that knows the order persist -> send -> apply (ARCHITECTURE 6.1). Owns the consensus core and the use of
// the log. Loop lane; the log itself is touched on the log lane only.
//
// One log batch is in flight while the next collects: everything that becomes ready meanwhile shares one write and one sync
// (group commit).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/env.h"
#include "base/lane.h"
#include "base/recent_times.h"
#include "raft/core.h"
#include "wal/log.h"

namespace node {

class Driver {
 public:
  struct Hooks {
    std::function<void(const raft::Message&)> send;
    std::function<void()> flush;                                    // what was sent leaves
    std::function<void(const std::vector<base::Entry>&)> appended;  // before this node acknowledges or counts them
    std::function<void(base::Entry)> committed;                     // in order, with payload
    std::function<void()> sent;  // the messages of one output of the core; what is sent now leaves with them
    std::function<void(const raft::ReadResult&)> read;
    std::function<void()> status_changed;
    std::function<void()> copy_needed;               // the leader's log no longer has what this node lacks
    std::function<void(const base::Error&)> failed;  // the log is poisoned, or cannot be read: the node is at its end
    std::function<void(bool full)> full_changed;     // the log refuses (disk full), or accepts again
    // Bytes for the next batch, which has one job at least. 0: it waits, and each pump() asks again.
    std::function<std::uint64_t()> batch_max;
  };
  // `sync_interval`: 0 = every batch is synced before it counts; else a batch counts when it is written, and is synced so long after.
  Driver(base::Env& env, base::Lane& loop, base::Lane& log_lane, wal::Log& log, base::Micros sync_interval,
         Hooks hooks);

  // The core; one at a time. Before it (an empty node) nothing ticks.
  void adopt(std::unique_ptr<raft::Core> core);
  // Forgets the core of a cluster that was being joined and of which no entry is held.
  void release();
  [[nodiscard]] bool has_core() const { return core_ != nullptr; }
  [[nodiscard]] raft::Core& core() { return *core_; }
  // Leader: the time of an entry that is proposed now, also between two ticks.
  base::Micros advance_clock();
  // Marks a tick of the node, and returns the time since the one before.
  base::Micros mark_tick();
  // Proposes a data entry with the time of this moment.
  base::Result<base::LogId> propose(base::SharedBytes payload, raft::Proposal nature = raft::Proposal::kWhole);
  // After every input to the core: takes what is ready. Not reentrant: an input given from within a hook is taken by the running call.
  void pump();

  // Entries first..last (fewer when over `bytes_max`) with payloads, from the log.
  void read_log(base::Index first, base::Index last, std::size_t bytes_max,
                std::function<void(base::Result<std::vector<base::Entry>>)> done);
  // Any other work with the log, on the log lane; `done` on the loop.
  void with_log(std::function<base::Status(wal::Log&)> work, std::function<void(base::Status)> done);

  // Calls `held` when everything that counts is on the disk; and so it stays until release_synced(): batches are synced before they count
  // meanwhile. What is made durable from applied entries needs it (R8): sync points, checkpoints, the catalogue. Nests. An error holds nothing.
  void hold_synced(std::function<void(base::Status)> held);
  void release_synced();
  // Writes the commit index, so that a restart knows it without a leader. `done` also runs when the log has no room for it.
  void record_commit(base::Task done);

  // No more inputs reach the core and no completion is passed on (stop, poison).
  void halt() { halted_ = true; }
  [[nodiscard]] bool halted() const { return halted_; }
  // The disk of the log has no room, or the process may open no more files: entries are refused.
  [[nodiscard]] bool full() const { return full_ || log_.full(); }
  // When the batch in flight was handed to the log lane; 0 when none is.
  [[nodiscard]] base::Micros in_flight_since() const { return in_flight_ ? in_flight_since_ : 0; }
  // How long the disk lately takes to write and sync a batch, or a MiB of a larger one; or how long the present batch has hung.
  // Nothing: the log was hardly synced lately.
  [[nodiscard]] std::optional<base::Micros> sync_time() const;
  [[nodiscard]] std::uint64_t appended_bytes() const { return appended_bytes_; }

 private:
  void take(raft::Ready ready);
  void flush();
  void write(std::shared_ptr<std::vector<wal::Append>> appends);
  void persisted(const base::Status& status);
  void sync_later();
  void note_sync(base::Micros took);
  void answer_recorded(base::Index recorded);
  void fail(const base::Error& why);
  void drain_committed();

  base::Env& env_;
  base::Lane& loop_;
  base::Lane& log_lane_;
  wal::Log& log_;
  const base::Micros sync_interval_;
  Hooks hooks_;
  std::unique_ptr<raft::Core> core_;
  bool pumping_ = false;
  bool pump_again_ = false;
  bool halted_ = false;
  base::Micros ticked_at_ = 0;
  bool full_ = false;
  std::vector<raft::PersistJob> pending_;  // collected while a batch is in flight
  std::vector<raft::PersistJob> writing_;
  std::shared_ptr<std::vector<wal::Append>> appends_;
  std::multimap<base::Index, base::Task> recording_;  // record_commit()
  bool in_flight_ = false;
  bool sync_due_ = false;  // its timer runs, or the sync itself
  int holds_ = 0;          // hold_synced() without release_synced()
  base::Micros in_flight_since_ = 0;
  std::uint64_t appended_bytes_ = 0;
  std::uint64_t timed_bytes_ = 0;  // appended_bytes_ at the last sync that was timed
  base::RecentTimes sync_times_;
  std::deque<base::Entry> committed_;
  bool draining_ = false;
  bool reading_committed_ = false;
};

}  // namespace node
