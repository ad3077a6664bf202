// The entries about databases (payload of base::EntryKind::kData), and their format (docs/internals/formats.md, "Entries").
//
// The metadata of a transaction comes first and is not compressed. So the loop lane can decide
// whether the transaction is void, valid or absent without touching a page (R6). The body (request
// results and patches) is compressed with LZ4 when that saves enough, and the apply lane decodes it.
// Value types, any thread.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/ids.h"
#include "base/result.h"

namespace pages {

using base::DatabaseId;
using base::LogId;
using base::Origin;

using PageNo = std::uint32_t;  // 1-based, as in SQLite

enum class PatchKind : std::uint8_t {
  kRuns = 1,   // runs over the last committed image of the page
  kZeros = 2,  // runs over a page of zeros: the page did not exist before, and this is shorter than kFull
  kFull = 3,   // body is the whole page
};

// What a transaction did to one page. Runs overwrite bytes, so a patch can be applied twice with the same result (R14).
// The body of kRuns and kZeros: { varint gap since the end of the previous run, varint length (>= 1), bytes } ...
struct Patch {
  PageNo page = 0;
  PatchKind kind = PatchKind::kRuns;
  base::Bytes body;
};

// The small result of one forwarded request. The entry carries it, so that the
// node that sent the request can learn it from the log (ARCHITECTURE 5.3).
struct RequestRecord {
  Origin origin;
  base::Bytes result;  // exec/request.h; opaque here; at most kRequestResultMax
};
inline constexpr std::size_t kRequestResultMax = 1024;
inline constexpr std::size_t kJoinedBytesMax = std::size_t{4} << 20;  // TxHeader::joined

struct TxHeader {
  DatabaseId db;
  // The last effective transaction of `db`, on which this one was
  // computed. If there is none yet: its CreateDatabase entry.
  LogId parent;
  std::uint64_t digest_before = 0;
  std::uint64_t digest_after = 0;
  Origin origin;
  base::Term lease_term;  // R7
  base::LeaseId lease;
  std::uint32_t page_size = 0;
  PageNo size_after = 0;  // database size in pages after the commit
  std::uint32_t request_count = 0;
  std::uint32_t patch_count = 0;  // of the whole transaction, with all parts of a chain
  std::uint32_t part_count = 0;   // kTxPart entries before this final one (0: not a chain) (R15)
  // What it carries for the shared state (cache/joined.h); opaque here, and usually empty. At most kJoinedBytesMax.
  base::Bytes joined;
};

// The limit for all patches of one entry together (their bodies plus 16 bytes each). It leaves room for the header and
// the request records below base::kEntryPayloadMax, which encode() CHECKs. A larger transaction must become a chain.
inline constexpr std::size_t kTxPatchBytesMax = base::kEntryPayloadMax - (std::size_t{8} << 20);

struct Tx {
  TxHeader header;
  std::vector<RequestRecord> requests;
  std::vector<Patch> patches;
};

// One part of a chain. It has only patches, and takes effect only through the final Tx of the chain (R15).
struct TxPart {
  DatabaseId db;
  Origin origin;
  base::Term lease_term;
  base::LeaseId lease;
  std::uint32_t number = 0;  // 0.. within the chain
  std::vector<Patch> patches;
};
struct TxAbort {  // ends an open chain; the chain has no effect
  DatabaseId db;
  Origin origin;
  base::Term lease_term;
  base::LeaseId lease;
};

// Every node creates the same bytes. `first_page` is page 1 as SQLite
// on the creating node would write it (WAL mode, empty schema).
struct CreateDatabase {
  std::string name;  // validated: see valid_database_name()
  std::uint32_t page_size = 4096;
  Origin origin;
  std::vector<Patch> initial;  // kZeros/kFull images of pages 1..n (n > 1 for hql_import)
  PageNo size_after = 1;
  std::uint64_t digest_after = 0;
  // The log index that the asker had seen; there was no such database up to there.
  // If the log has a later drop (of any database), this entry is void. It may
  // repeat a creation that has happened, and whose database was then dropped.
  base::Index seen;
};
struct DropDatabase {
  DatabaseId db;
  std::string name;
  Origin origin;
};

enum class EntryType : std::uint8_t { kTx = 1, kTxPart = 2, kTxAbort = 3, kCreate = 4, kDrop = 5 };

base::Bytes encode(const Tx& tx);
base::Bytes encode(const TxPart& part);
base::Bytes encode(const TxAbort& abort);
base::Bytes encode(const CreateDatabase& create);
base::Bytes encode(const DropDatabase& drop);

// Everything below may read hostile input (R18). kCorrupt names
// what is wrong. Sizes are checked before memory is allocated.
base::Result<EntryType> entry_type(base::ByteView payload);
base::Result<TxHeader> decode_tx_header(base::ByteView payload);  // cheap: metadata only
base::Result<std::vector<RequestRecord>> decode_requests(base::ByteView payload);
base::Result<Tx> decode_tx(base::ByteView payload);
base::Result<TxPart> decode_tx_part(base::ByteView payload);
base::Result<TxPart> decode_tx_part_header(base::ByteView payload);  // patches left empty
base::Result<TxAbort> decode_tx_abort(base::ByteView payload);
base::Result<CreateDatabase> decode_create(base::ByteView payload);
base::Result<DropDatabase> decode_drop(base::ByteView payload);

// A name is 1..64 of [A-Za-z0-9._-], does not begin with '.' or '-', does not end in "-wal", "-shm", "-journal" or ".sums".
// kArgument naming the name and the rule it breaks.
base::Status valid_database_name(const std::string& name);

// --- patches (pages/patch.cc) -----------------------------------------------------------------------------------------
// Makes the patch that turns `before` into `after`. An empty `before` means that the page did not exist. Joins runs
// that are close together when that is shorter. When nothing changed: kRuns with an empty body.
Patch make_patch(PageNo page, base::ByteView before, base::ByteView after);
// Applies the patch to `image`, which has page_size bytes. For kRuns it must
// hold the old page. kCorrupt: a run leaves the page, or the body is malformed.
base::Status apply_patch(const Patch& patch, base::MutableByteView image);
// One patch that does what `older` and then `newer` do to a page. kCorrupt as above.
base::Result<Patch> merge_patches(const Patch& older, const Patch& newer, std::uint32_t page_size);

}  // namespace pages
