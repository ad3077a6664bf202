// LogBudget: how much log a node keeps, by log_keep and by the space of its volume, and whom that decides against. Also for which members a
// snapshot is cheaper than the log. Caller: Upkeep. Loop lane.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "node/apply/databases.h"
#include "node/cluster/peers.h"
#include "node/driver.h"
#include "node/site.h"

namespace node {

class LogBudget {
 public:
  LogBudget(Site& site, Driver& driver, const Peers& peers, const Databases& databases)
      : site_(site), driver_(driver), peers_(peers), databases_(databases) {}

  // The node starts with this log, which has so many bytes: they count like those that are written from now on.
  void begin(const raft::Restored& log, std::uint64_t bytes);
  // The log has come as far as this entry.
  void passed(base::Index index);
  // The volume has `free` bytes left beside a log of `log_bytes`. An event says when it cannot hold log_keep.
  void measured(std::uint64_t free, std::uint64_t log_bytes);
  // Bytes that the log may take of its volume: a third of what it has and what is free.
  [[nodiscard]] std::uint64_t volume_share() const;
  // Bytes of log that are kept for other members, backups and streams of changes.
  [[nodiscard]] std::uint64_t keep() const { return std::min(site_.config.log_keep, volume_share()); }
  // Bytes that the log may grow by before its volume is looked at again.
  [[nodiscard]] std::uint64_t step() const { return volume_share() / 8; }
  // For wal::Log::resize_segments(). Segments grow with what is written, and are a small part of the volume.
  [[nodiscard]] std::uint64_t segment_size() const { return segment_size_; }
  // Whether a stream of changes or the webhook reads the log (server/changes/followed.h).
  [[nodiscard]] bool followed() const;
  // For whom a snapshot of this catalogue is cheaper than the log. `shared_bytes`: the size of its shared state.
  [[nodiscard]] raft::SnapshotOffer snapshot_offer(const Catalogue& catalogue, std::uint64_t shared_bytes) const;
  // The last entry that the log may forget while keep() bytes are left; none after `last`. 0: nothing.
  [[nodiscard]] base::Index forgettable(base::Index last) const;
  // How far the floor moves at once, from `now` towards `wanted`. Appends wait while its segments are removed.
  [[nodiscard]] base::Index next_floor(base::Index now, base::Index wanted) const;
  // The log is about to forget everything up to `next`; so far it began after `now`. An event tells of each connected node, and of each database here
  // that has stopped, which could have gone on with what is forgotten.
  void forget(base::Index now, base::Index next);

 private:
  [[nodiscard]] std::uint64_t written() const { return at_start_ + driver_.appended_bytes(); }
  // A log that ends before the result lacks at least `gap_min` bytes up to `at`, and their replay costs at least `cost`.
  [[nodiscard]] base::Index replay_costs(base::Index at, std::uint64_t cost, std::uint64_t gap_min) const;
  // How much was written since, for people.
  [[nodiscard]] std::string behind(base::Index index) const;

  Site& site_;
  Driver& driver_;
  const Peers& peers_;
  const Databases& databases_;
  std::uint64_t at_start_ = 0;
  std::uint64_t room_ = UINT64_MAX;        // free bytes and those of the log
  std::uint64_t told_share_ = UINT64_MAX;  // in the last event
  std::uint64_t segment_size_ = wal::kFirstSegmentSize;
  // Bytes of the log at an index, now and then: the oldest first.
  std::deque<std::pair<base::Index, std::uint64_t>> lengths_;
};

}  // namespace node
