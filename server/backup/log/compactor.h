// Compactor: joins the small pieces of a stored log, so that a restore fetches few objects. It goes by the listing alone, so a new leader
// also joins what an earlier one has left. One thread, blocking.
//
//   1000-1004   1005-1009   1010-1012  ...    one piece a second
//   1000-1299                                 one for 60 of them
//
// A joined piece is joined again once those after it are as large. So an entry is rewritten only a few times.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "server/backup/store/catalog.h"

namespace backup {

// The consecutive pieces that are due to be joined; empty: none are. No run goes across `seams`: first entries of pieces. Pure.
std::vector<LogObject> run_to_join(const std::vector<LogObject>& log, const std::set<base::Index>& seams);

class Compactor {
 public:
  Compactor(base::Env& env, Catalog& catalog, std::string folder)
      : env_(env), catalog_(catalog), folder_(std::move(folder)) {}

  // Joins one run, if one is due, and returns whether one was. Small pieces go only after the joined one was read back (R20).
  // kNotFound: a piece has expired, or another node has joined it. kCorrupt: the catalog knows now that a piece is damaged.
  base::Result<bool> compact(std::uint64_t cluster, const History& history);

 private:
  // Writes the pieces into one file, up to the first whose clock differs. Returns how many these are.
  base::Result<std::size_t> write_joined(const std::vector<LogObject>& run, const std::string& path);
  base::Status store(const LogObject& joined, const std::string& path);

  base::Env& env_;
  Catalog& catalog_;
  const std::string folder_;
  std::set<base::Index>
      seams_;  // where the clock changes: a piece has one clock, and the time of an entry never changes
};

}  // namespace backup
