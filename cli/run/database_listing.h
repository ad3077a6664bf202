// Asks the node which databases of the mapped paths exist; the others are absent (R25). An error: that is not known yet. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/run/mapped_path.h"
#include "vfs/presence.h"

namespace cli {

// The id of a database is the log index of its creation. So new ones come behind `index`, and a drop shows in `count`.
struct ListingCursor {
  std::string cluster = {};  // empty: nothing was listed yet
  std::uint64_t index = 0;
  std::size_t count = 0;  // of all databases up to `index`
};

struct DatabaseListing {
  Names names = {};
  // False: no database was dropped since the cursor, and of the patterns `names` has only the new databases.
  bool is_complete = true;
  ListingCursor cursor = {};  // for the next call
};

base::Result<DatabaseListing> list_databases(const std::string& data_dir, const std::vector<MappedPath>& paths,
                                             const ListingCursor& since, vfs::Purpose purpose = vfs::Purpose::kUse);
// The names of a complete listing.
base::Result<Names> existing_of(const std::string& data_dir, const std::vector<MappedPath>& paths,
                                vfs::Purpose purpose = vfs::Purpose::kUse);

}  // namespace cli
