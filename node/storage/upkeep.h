// Upkeep: sync points, checkpoints, seals, segments made ahead, the log's floor (ARCHITECTURE 7). Loop lane; the work itself runs on the log,
// apply and maintenance lanes.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "node/apply/databases.h"
#include "node/apply/reads.h"
#include "node/cluster/members.h"
#include "node/hub.h"
#include "node/snapshot/copy_server.h"
#include "node/storage/log_budget.h"
#include "node/storage/meta_store.h"
#include "node/storage/shared_file.h"
#include "node/write/chain_room.h"
#include "wal/log.h"

namespace node {

class Upkeep {
 public:
  using IndexDone = std::function<void(base::Result<base::Index>)>;
  Upkeep(Site& site, Hub& hub, Driver& driver, MetaStore& meta, Members& members, Databases& databases, Reads& reads,
         SharedFile& shared_file, CopyServer& copies, LogBudget& budget, ChainRoom& room, wal::Log& log)
      : site_(site),
        hub_(hub),
        driver_(driver),
        meta_(meta),
        members_(members),
        databases_(databases),
        reads_(reads),
        shared_file_(shared_file),
        copies_(copies),
        budget_(budget),
        room_(room),
        log_(log) {}

  void start();
  void tick();
  // An entry was decided: what waited for the end of a chain may be done.
  void decided();
  // For Driver::Hooks. Entries can come faster than they are applied and synced. So appends wait while an outgrown log is made shorter.
  // They do not wait for an applier that has no room: one of them may be the drop that frees it.
  [[nodiscard]] std::uint64_t batch_max() const {
    return outgrown() && (trimming_ || (syncing_ && !room_.cannot_publish())) ? 0 : budget_.step();
  }

  // Syncs every database; the index up to which SQLite's own files are durable. Calls that come while a round runs share the next one.
  // `record`: what the next start may begin with is written as well; kCheaply: not when that is large and little has happened since.
  enum class Record : std::uint8_t { kAlways, kCheaply };
  void sync(IndexDone done, Record record = Record::kAlways);
  // As Node::compact().
  void compact(std::uint64_t keep, base::Index read, IndexDone done);
  // Those who wait for a round that has not begun.
  void abandon(const base::Error& why);

 private:
  void seal_when_idle(base::Micros idle);
  void record_when_possible();
  void checkpoint(base::DatabaseId db, base::Micros idle);
  [[nodiscard]] bool shared_is_saved() const;
  [[nodiscard]] bool recording_is_cheap() const;
  void save_shared(Catalogue catalogue);
  void sync_from(const Catalogue& catalogue);
  void sync_databases(Catalogue catalogue);
  void sync_finished(const base::Status& status, const Catalogue& catalogue);
  void round_over(const base::Status& status, base::Index index);
  void recorded(const Catalogue& catalogue);
  void measure_volume();
  void update_room();
  void offer_snapshot();
  // The log takes more than half of its space.
  [[nodiscard]] bool outgrown() const { return log_.bytes() / 3 > budget_.volume_share() / 2; }
  // Moves the floor as far as the budget says. It does not wait for a sync point, which may need the space that it frees.
  void trim();
  // The highest floor that leaves what a restart, a running snapshot transfer and a running backup need.
  [[nodiscard]] base::Index floor_max() const;
  // Whether the files hold everything up to the recorded catalogue. After a start they may be in the middle of a rebuild from the log.
  [[nodiscard]] bool files_hold_catalogue() const;
  // The last entry that every member has.
  [[nodiscard]] base::Index held_by_all() const;
  void move_floor(base::Index index, std::function<void(base::Status)> done);
  void compact_in_steps(base::Index wanted, const IndexDone& done);
  void prepare_segments();
  void prepare_slice();

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  MetaStore& meta_;
  Members& members_;
  Databases& databases_;
  Reads& reads_;
  SharedFile& shared_file_;
  CopyServer& copies_;
  LogBudget& budget_;
  ChainRoom& room_;
  wal::Log& log_;

  // The floor.
  bool trimming_ = false;
  base::Micros trim_at_ = 0;   // the next step is not before this time
  bool has_recorded_ = false;  // a catalogue, since the start
  base::Index shared_loaded_;  // the file from which the start read the shared state; 0: none
  bool measuring_ = false;
  std::size_t measured_chains_ = 0;  // how many were open at the last measurement
  base::Micros measure_at_ = 0;
  std::uint64_t measured_bytes_ = 0;  // Driver::appended_bytes() at the last measurement
  raft::SnapshotOffer offer_;

  // Sync points.
  bool syncing_ = false;
  bool due_ = false;                // one is due
  bool wished_ = false;             // and somebody needs a new catalogue
  std::vector<IndexDone> waiting_;  // for the round that runs
  std::vector<IndexDone> next_;     // for the one after it
  std::uint64_t synced_bytes_ = 0;  // Driver::appended_bytes() at the last round
  std::uint64_t synced_published_ = 0;
  base::Index synced_index_;
  base::Micros synced_at_ = 0;
  std::uint64_t saved_bytes_ = 0;     // the same when the shared state was saved last
  std::uint64_t recorded_bytes_ = 0;  // the same for the catalogue

  // When the log last grew.
  std::uint64_t seen_bytes_ = 0;
  base::Micros changed_at_ = 0;
  bool sealed_ = true;
  // When a transaction was last published.
  std::uint64_t seen_published_ = 0;
  base::Micros published_at_ = 0;

  struct Wal {
    std::uint64_t bytes = 0;  // since the last checkpoint
    bool checkpointing = false;
    base::Micros again_at = INT64_MAX;  // also if nothing is written until then
  };
  std::map<base::DatabaseId, Wal> wals_;

  // Segments made ahead.
  bool preparing_ = false;
  std::uint64_t prepared_for_ = UINT64_MAX;
  base::Micros prepared_at_ = 0;
};

}  // namespace node
