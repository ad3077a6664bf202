// ChainRoom: keeps large transactions from filling the volumes (R15). The log cannot be compacted inside a chain. So a log that a chain
// has filled could take neither the abort nor any later entry.
//
// Each node knows its *credit*: how many more bytes of parts it can store and publish. A voter with little credit tells the leader.
// The leader refuses a part that it or a majority has no credit for. A follower without credit takes no part that the others commit
// without it. It asks for a snapshot instead, which does not have the chain. Loop lane.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/apply/databases.h"
#include "node/cluster/peers.h"
#include "node/site.h"
#include "node/write/lease_frames.h"

namespace node {

class ChainRoom {
 public:
  struct Volume {
    std::uint64_t bytes = UINT64_MAX;  // free, or of the log
    std::uint64_t reserve = 0;         // of these: for an abort and a sync point
    std::uint64_t segment_size = 0;
    std::map<base::DatabaseId, std::uint64_t> wals;  // sizes of -wal files
  };
  // `log`: as the start has found it. `fell_behind`: this node needs a snapshot.
  ChainRoom(Site& site, Driver& driver, Peers& peers, const Databases& databases, DiskRoom& disk,
            const wal::Recovered& log, base::Task fell_behind);

  // Entries that the core has added to the log.
  void appended(const std::vector<base::Entry>& entries);
  // The paths of the -wal files whose sizes matter for the next measurement.
  [[nodiscard]] std::map<base::DatabaseId, std::string> wals_to_measure(
      const std::vector<base::DatabaseId>& open) const;
  void measured(Volume volume) { volume_ = std::move(volume); }
  // The file of that database has this many pages now.
  void checkpointed(base::DatabaseId db, pages::PageNo pages);
  // After each decided entry, and at each tick. The log can be compacted up to `compactable`, and begins after `floor`.
  void update(base::Index compactable, base::Index floor);

  // The applier waits for room, so no sync point can end and the log cannot shrink.
  [[nodiscard]] bool cannot_publish() const;
  // Open chains keep more log from compaction than the log's budget.
  [[nodiscard]] bool is_over_budget() const;

  // Leader: a voter has told its credit.
  void heard(base::NodeId from, const LeaseWord& word);
  // Leader: whether a part of this size may go into the log. kFull.
  base::Status admit(std::uint64_t bytes);
  // Follower: false means that the message counts as lost.
  bool takes(const raft::Message& message);
  // This follower has been refusing parts for a while.
  [[nodiscard]] bool has_given_up() const { return has_given_up_; }

 private:
  struct Credit {
    base::Index after;  // it counts the entries after this one
    std::uint64_t bytes = 0;
    base::Term term;
    base::Micros at = 0;
  };
  void add(base::Index index, std::uint64_t size);
  [[nodiscard]] std::uint64_t bytes_after(base::Index index) const;
  [[nodiscard]] Credit own_credit() const;
  [[nodiscard]] bool covers(const Credit& credit, std::uint64_t bytes) const;
  void report();

  Site& site_;
  Driver& driver_;
  Peers& peers_;
  const Databases& databases_;
  DiskRoom& disk_;
  const base::Task fell_behind_;
  Volume volume_;
  base::Index compactable_;
  std::uint64_t total_ = 0;                                   // bytes of all entries so far
  std::deque<std::pair<base::Index, std::uint64_t>> totals_;  // total_ at an index, now and then; never empty
  std::map<base::DatabaseId, pages::PageNo>
      file_pages_;  // of databases that a chain may have made longer than their file
  std::map<base::NodeId, Credit> credits_;
  std::optional<Credit> told_;
  std::optional<base::Micros> refused_since_;
  base::Micros snapshot_not_before_ = 0;
  bool has_given_up_ = false;
};

}  // namespace node
