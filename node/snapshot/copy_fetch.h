// CopyFetch: takes databases from another node (node/snapshot/copy.h) into spools. Loop lane; files on the maintenance lane.
//
// It works in rounds. Each begins with the sender's newest catalogue, and fetches the databases that are not yet here in a state that new.
// In the first rounds each page is of any committed state, so the sender's -wal is not kept for long. The last round asks for fixed states.
// A round takes the databases in batches. The sender's views end with each batch.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "node/apply/databases.h"
#include "node/snapshot/database_fetch.h"

namespace node {

struct CopiedDatabase {
  CatalogueRow row;
  pages::Replacement state;          // without `read` and `file`
  std::shared_ptr<PageSpool> spool;  // shared with tasks; null: the local database has that state
  bool is_new = false;               // the spool has all pages
};
struct Copied {
  CopyPlan plan;
  std::deque<CopiedDatabase> databases;
  // The shared state of the plan's index.
  std::shared_ptr<cache::State> shared;
  // Databases of the plan that a later entry of the log drops. The sender no longer has their pages.
  std::vector<base::DatabaseId> dropped;
};

class CopyFetch {
 public:
  using Done = std::function<void(base::Result<Copied>)>;

  CopyFetch(Site& site, CopyLink& link, Databases& databases) : site_(site), link_(link), databases_(databases) {}

  // From `source`: all its databases, or only `only`, and then without the shared state. One at a time.
  void begin(base::NodeId source, std::optional<base::DatabaseId> only, Done done);
  // As begin() for all databases. First it reopens those that an interrupted installation has left.
  void resume(base::NodeId source, Done done);
  // Ends a running fetch with that error. The next one goes on with the spools, whoever sends.
  void fail(const base::Error& why);
  // Forgets and removes the spools of all other databases.
  void keep_spools(std::set<base::DatabaseId> keep);
  [[nodiscard]] bool running() const { return done_ != nullptr; }
  // No fetch may begin until this is over, also if the last one has failed.
  [[nodiscard]] bool reopening() const { return reopening_; }
  [[nodiscard]] CopyStatus progress() const;

 private:
  struct Held {
    std::shared_ptr<PageSpool> spool;  // shared with its pass
    std::uint32_t page_size = 0;
    std::optional<DatabaseFetch::Fetched> fetched;
    std::uint64_t attempt = 0;  // that has fetched it
  };
  struct Turn {
    std::size_t row = 0;  // of the plan
    int tries = 0;
  };
  void begin_round(CopyRound round);
  void reopen(CopyPlan plan);
  void take_plan(CopyPlan plan);
  // False: only the sender's present state will do.
  [[nodiscard]] bool row_suffices(const CatalogueRow& row) const;
  // Whether it needs no pass in this round.
  bool is_here(const CatalogueRow& row);
  void next_batch();
  void begin_pass(Turn turn, std::size_t window);
  void end_pass(Turn turn, DatabaseFetch::Outcome outcome);
  void count_done(const CatalogueRow& row);
  void round_done();
  void ask_shared(std::uint64_t offset);
  void succeed(std::shared_ptr<cache::State> shared);

  Site& site_;
  CopyLink& link_;
  Databases& databases_;
  std::map<base::DatabaseId, Held> held_;

  // The attempt.
  std::uint64_t attempt_ = 0;
  Done done_;
  std::optional<base::DatabaseId> only_;
  CopyStatus progress_;  // without the running passes
  std::size_t batch_max_ = 0;
  bool resumes_ = false;
  bool reopening_ = false;

  // The round.
  CopyRound round_ = CopyRound::kMoving;
  CopyPlan plan_;
  std::vector<base::DatabaseId> absent_;  // databases of this node that the sender has dropped
  std::uint64_t moved_ = 0;               // pages
  std::uint64_t moved_before_ = 0;        // in the round before
  std::deque<Turn> left_;
  std::map<base::DatabaseId, std::shared_ptr<DatabaseFetch>> batch_;  // shared with a step while it runs
  std::set<base::DatabaseId> dropped_;
};

}  // namespace node
