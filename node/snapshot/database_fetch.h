// DatabaseFetch: one pass over one database of a snapshot. It asks for the sender's hashes, and then for the pages that neither the
// local database nor the spool has. Loop lane; the spool works on the maintenance lane. Destroying it cancels the pass.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/apply/apply_queue.h"
#include "node/snapshot/copy_link.h"
#include "node/snapshot/page_spool.h"

namespace node {

// Its callbacks hold weak pointers to it.
class DatabaseFetch : public std::enable_shared_from_this<DatabaseFetch> {
 public:
  // A state of the sender that the local database and the spool make up together.
  struct Fetched {
    pages::Replacement state;                   // without `read`; without `pages` if there is no local database
    std::optional<std::uint64_t> local_digest;  // of the local database
  };
  // Nothing: the database has changed during the pass.
  using Outcome = base::Result<std::optional<Fetched>>;
  struct Params {
    CatalogueRow row;
    SharedImage local;                 // null: the database is new here
    std::shared_ptr<PageSpool> spool;  // shared with tasks and with later passes
    bool row_suffices = false;         // the state of `row` is new enough
    std::size_t window = 1;            // requests for pages at a time
    std::function<void(std::size_t pages)> stored;
    std::function<void(Outcome)> done;  // never inside start(); it destroys the pass
  };

  DatabaseFetch(Site& site, CopyLink& link, Params params)
      : site_(site), link_(link), params_(std::move(params)), local_(params_.row.page_size) {}
  void start();
  // Received or found here; at most the size in the catalogue.
  [[nodiscard]] std::uint64_t bytes_done() const;

 private:
  // Wraps the next step: it runs if the pass still exists, and an error ends the pass instead.
  template <typename Step>
  auto then(Step step);
  template <typename Work, typename Step>
  void with_spool(Work work, Step step);
  void ask_hashes();
  void take_hashes(const CopyHashes& hashes);
  void check_spool();
  void ask_pages();
  void store(const std::vector<WantedPage>& asked, base::Bytes compressed);

  Site& site_;
  CopyLink& link_;
  const Params params_;
  pages::PageSums local_;
  Fetched fetched_;
  bool is_one_state_ = true;
  std::uint64_t next_hash_ = 1;       // the first page whose hash has not come
  std::deque<WantedPage> differing_;  // from the local database; the spool may have them
  std::deque<WantedPage> wanted_;
  std::size_t unstored_ = 0;  // requests for pages, until their pages are in the spool
  std::uint64_t pages_done_ = 0;
};

}  // namespace node
