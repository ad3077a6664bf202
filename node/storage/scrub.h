// Scrub: reads every page of every database again, slowly, and compares it with its hash (R11). So bytes that a disk has changed are found before
// somebody needs them. The database then stops, and is mended from the leader (node/snapshot/catchup.h). Loop lane;
// pages are read on the maintenance lane.
// The same happens to pages that a copy for another node has found.
//
// A restart goes on at the position in <data_dir>/scrub.position (docs/internals/formats.md).
//
// Pages that the system has in memory come from there, as for every reader: they are found when they have been read from the disk again.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "node/apply/databases.h"
#include "node/driver.h"
#include "node/site.h"
#include "node/snapshot/copy_server.h"
#include "node/storage/meta_store.h"

namespace node {

class Scrub {
 public:
  Scrub(Site& site, Driver& driver, const MetaStore& meta, Databases& databases, CopyServer& copies);

  void tick();

 private:
  using View = std::shared_ptr<pages::PageView>;
  void read(const View& view, std::uint32_t page_size);
  void read_some(pages::PageNo count, const base::Result<std::vector<pages::PageNo>>& suspects, pages::PageNo size);
  void found(base::DatabaseId db, const std::vector<pages::PageNo>& pages);
  // True: nothing is to be done about suspects any more.
  bool settle();
  void recheck();
  void next_database();
  void save_position();
  [[nodiscard]] base::Micros pause(std::uint64_t bytes) const;

  Site& site_;
  Driver& driver_;
  const MetaStore& meta_;
  Databases& databases_;
  CopyServer& copies_;      // it may find some too
  base::DatabaseId db_;     // being read
  pages::PageNo next_ = 1;  // its next page
  pages::PageNo last_ = 0;  // its size when this pass began
  base::Bytes saved_;       // these three, as the file has them
  bool save_failed_ = false;
  bool reading_ = false;
  base::Micros not_before_ = 0;
  struct Found {
    base::DatabaseId db;
    std::vector<pages::PageNo> pages;  // whose bytes are not those of their hashes, as it seems
    bool sure = false;                 // the database is to be stopped
  };
  std::optional<Found> found_;
};

}  // namespace node
