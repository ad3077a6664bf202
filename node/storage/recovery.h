// Recovery: at start-up, joins what the log, the meta file and the databases say (ARCHITECTURE 7): finds each database's position by digest
// and prepares the ledger and the applier from there. Blocking, before the lanes run.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "node/apply/ledger.h"
#include "node/forward/earlier_commands.h"
#include "node/storage/ahead.h"
#include "node/storage/meta.h"
#include "pages/image.h"
#include "raft/core.h"
#include "wal/log.h"

namespace node {

struct OpenedDatabase {
  Ledger::Database database;
  std::unique_ptr<pages::DatabaseImage> image;       // null: it cannot be opened
  pages::ImageState state = pages::ImageState::kOk;  // else it has stopped, and `error` says why
  base::LogId applied;
  base::Error error;
};

struct RecoveredNode {
  raft::Restored restored;  // for the core; restored.applied is everything known to be committed
  Ledger ledger;            // at restored.applied
  base::Index shared_file;  // from which its shared state was read; 0: from none
  std::vector<OpenedDatabase> databases;
  std::vector<Decision> decisions;    // up to restored.applied, in order, for the applier
  EarlierCommands commands;           // likewise
  std::vector<std::string> warnings;  // databases that were ahead of the log, and what was done with them
};

// The shared state at the index of the catalogue, from its file; null: it cannot be read, and has been told.
using LoadShared = std::function<std::shared_ptr<cache::State>(base::Index)>;

// R12: what damage has taken from the log counts for the votes of the core that goes on, or begins, with what is left.
void limit_votes(const wal::Opened& opened, raft::Restored& restored);

// Errors: kCorrupt, kIo of the log. A database that cannot be opened is in the result with its error; the node starts without it.
// A database that is ahead of the log is treated by `ahead`; adopting appends to the log.
base::Result<RecoveredNode> recover_node(wal::Opened& opened, const Meta& meta, pages::ImageFactory& images,
                                         const AheadRule& ahead, const LoadShared& load_shared);

}  // namespace node
