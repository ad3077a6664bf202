// Shipper: stores the log in one store while it grows, so that a restore can go to any moment since the last backup. The writer (target.h) calls it
// once a second, and each call stores one piece: more only for a backlog. compactor.h joins the pieces.
//
// Two writers that do it for a moment both write what is committed, so their pieces agree. One thread, blocking.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/backup/log/clock_marks.h"
#include "server/backup/log/coverage.h"
#include "server/backup/log/entries.h"
#include "server/backup/source.h"
#include "server/backup/store/catalog.h"

namespace backup {

class Shipper {
 public:
  // `folder`: for a piece on its way. `coverage` hears what is stored.
  Shipper(Source& source, Catalog& catalog, Coverage& coverage, std::string folder)
      : source_(source), catalog_(catalog), coverage_(coverage), folder_(std::move(folder)) {}

  // On every node, about once a second.
  void sample_clock(const node::NodeStatus& status);
  // Stores what is committed and not stored yet. Returns whether there was something. Call it again after an error.
  // When the node's log no longer goes back to where the store ends, it goes on with the newest entries, and `coverage` shows a gap.
  base::Result<bool> ship();
  // Another node will store more: look into the store before the next piece.
  void forget();
  // The next piece begins after this entry; nothing: not known.
  [[nodiscard]] std::optional<base::Index> position() const { return position_; }

 private:
  base::Result<base::Index> resume(base::Index floor);
  base::Result<std::vector<base::Entry>> read_next();
  base::Status store(std::vector<base::Entry> entries, base::Index goal);
  [[nodiscard]] base::Micros clock_of(const base::Entry& entry, base::Micros fallback) const;

  Source& source_;
  Catalog& catalog_;
  Coverage& coverage_;
  const std::string folder_;
  ClockMarks marks_;
  std::optional<base::Index> position_;
};

}  // namespace backup
