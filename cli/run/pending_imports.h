// How launchers keep their programs from starting on a database whose import is still to come (R25):
//
//   the launcher has a file    it holds the mark `importers`; its node announces that (node/apply/pending_data.h)
//   it has a quorum            announce_imports(): a counter for each database, which outlasts the launcher and its node
//   the file has gone          ready_to_start() on that machine removes the counter
//
// Any thread. After an error the launcher asks again.
#pragma once

#include <string>
#include <vector>

#include "base/ids.h"
#include "cli/run/mapped_path.h"

namespace cli {

base::Status announce_imports(const std::string& data_dir, const Names& databases);

struct StartRules {
  bool may_create = true;         // false: each single file waits for a database with data
  base::Micros others_until = 0;  // until then an absent database waits for the launchers of the other nodes
};
// existing_of(), if the program may start. kBusy: the error says what it waits for.
base::Result<Names> ready_to_start(const std::string& data_dir, const std::vector<MappedPath>& paths,
                                   const StartRules& rules);

}  // namespace cli
