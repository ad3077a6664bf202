// Catalogue: the databases of a node at one log index (ARCHITECTURE 7). The meta file, snapshots and backups store it
// (docs/internals/formats.md, "Meta"). Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "pages/tx.h"

namespace node {

// An open chain of part entries (R15) is never part of a catalogue: one is only taken where no chain is open.
struct CatalogueRow {
  base::DatabaseId id;
  base::Term created;  // term of its CreateDatabase entry; the index is the id
  std::string name;
  std::uint32_t page_size = 4096;
  base::LogId last;  // last effective transaction
  std::uint64_t digest = 0;
  pages::PageNo size = 0;
};
struct Catalogue {
  base::LogId at;         // everything up to here is decided in `rows`
  base::Micros time = 0;  // of that entry (R17)
  bool formed = false;    // all initial members held the first entry (ARCHITECTURE 6.2)
  base::Index last_drop;
  base::Index shared;  // names the file of the shared state (node/storage/shared_file.h); 0: nothing was in it
  std::vector<CatalogueRow> rows;
};

// Reading: kCorrupt; hostile input (R18).
void write_catalogue(base::Writer& out, const Catalogue& catalogue);
base::Result<Catalogue> read_catalogue(base::Reader& in);

}  // namespace node
