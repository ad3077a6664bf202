// CopyFetch: takes databases from another node (node/snapshot/copy.h): only pages whose hashes differ from those here. Loop lane; files on the
// maintenance lane.
//
// It works in rounds. In the first ones each page is of any committed state: the sender goes on writing, and its -wal is not kept for long. A round
// moves what has changed since the one before, so each is shorter. The last round asks for one fixed state of each database.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/apply/databases.h"
#include "node/cluster/peers.h"
#include "node/snapshot/copy.h"
#include "node/snapshot/page_spool.h"

namespace node {

struct CopiedDatabase {
  CatalogueRow row;
  pages::Replacement state;  // its `read` keeps the spooled pages
};
struct Copied {
  CopyPlan plan;
  std::vector<CopiedDatabase> databases;
  // The shared state of the plan's index.
  std::shared_ptr<cache::State> shared;
  // Databases of the plan that a later entry of the log drops. The sender no longer has their pages.
  std::vector<base::DatabaseId> dropped;
};

class CopyFetch {
 public:
  using Done = std::function<void(base::Result<Copied>)>;
  struct Progress {
    base::NodeId from;
    std::string database;
    int round = 0;
    std::uint64_t pages_done = 0;   // in this round
    std::uint64_t pages_moved = 0;  // in all rounds
  };

  CopyFetch(Site& site, Peers& peers, Databases& databases) : site_(site), peers_(peers), databases_(databases) {}

  // From `source`, which is connected: all its databases, or only `only`, and then without the shared state. One at a time.
  void begin(base::NodeId source, std::optional<base::DatabaseId> only, Done done);
  void on_reply(const Peer& from, const Frame& frame);
  void tick();  // repeats what is unanswered; gives up after a while
  void cancel();
  void peer_down(base::NodeId peer);
  [[nodiscard]] bool running() const { return done_ != nullptr; }
  [[nodiscard]] const Progress& progress() const { return progress_; }

 private:
  using OnBody = std::function<void(const base::Bytes&)>;
  struct Wanted {
    pages::PageNo page = 0;
    std::uint64_t hash = 0;
  };
  struct Received {
    std::vector<Wanted> pages;
    base::Bytes compressed;
  };
  void ask(CopyRequest request, OnBody on_body);
  void begin_round(bool fixed);
  void next_database();
  void ask_hashes(std::uint64_t first);
  void take_hashes(std::uint64_t first, const CopyHashes& hashes);
  void ask_pages();
  void store_next();
  void database_done();
  void database_dropped();
  void round_done();
  void ask_shared();
  // Null: no page of it has come.
  [[nodiscard]] std::shared_ptr<PageSpool> spool_of(base::DatabaseId db) const;
  void finish(base::Result<Copied> result);

  Site& site_;
  Peers& peers_;
  Databases& databases_;
  Done done_;
  base::NodeId source_;
  std::optional<base::DatabaseId> only_;
  Progress progress_;

  // The round.
  std::uint64_t copy_ = 0;
  bool fixed_ = false;
  CopyPlan plan_;
  std::uint64_t moved_ = 0;  // pages
  std::deque<CatalogueRow> left_;

  // The database.
  pages::PageSums local_{4096};
  pages::Replacement state_;
  std::uint64_t next_hash_ = 0;  // the page from which on hashes are still to be asked for; 0: none
  std::deque<Wanted> wanted_;
  std::size_t unstored_ = 0;       // requests for pages, from their sending until their pages are in the spool
  std::deque<Received> received_;  // their replies; one is stored at a time
  bool storing_ = false;
  std::map<base::DatabaseId, std::shared_ptr<PageSpool>> spools_;  // shared with tasks, and with the result

  std::vector<CopiedDatabase> copied_;
  std::vector<base::DatabaseId> dropped_;
  std::uint64_t shared_bytes_ = 0;

  struct Asked {
    CopyRequest request;
    OnBody on_body;
  };
  std::map<std::uint64_t, Asked> asked_;  // by number: the requests that are not answered yet
  base::Micros silent_since_ = 0;         // the last reply, or the request that came after all replies
  base::Micros repeated_at_ = 0;
  std::uint64_t last_number_ = 0;
};

}  // namespace node
