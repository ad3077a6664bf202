// Copy: how one node takes databases from another: it asks for hashes, and then for the pages that differ. formats.md, "Snapshot transfer", draws the
// bytes. Value types, any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "node/node.h"
#include "node/storage/meta.h"
#include "pages/tx.h"
#include "raft/config.h"

namespace node {

inline constexpr std::size_t kCopyHashesMax = 65'536;                   // of one answer
inline constexpr std::size_t kCopyPageBytesMax = std::size_t{1} << 20;  // before compression
inline constexpr std::size_t kCopyFileBytesMax = std::size_t{1} << 20;
inline constexpr std::size_t kCopyBatchMax = 16;  // databases that a receiver asks for at a time

enum class CopyRound : std::uint8_t { kMoving, kFixed };  // CopyRequest::fixed

// Whether a sound sender may answer so: the database is busy, has become shorter, or is being dropped.
inline bool is_transient_in_copy(base::Code code) {
  return code == base::Code::kBusy || code == base::Code::kNotFound || code == base::Code::kStopped;
}

struct CopyRequest {
  enum class Kind : std::uint8_t {
    kPlan = 1,    // -> CopyPlan
    kHashes = 2,  // database, from page `first` on -> CopyHashes
    kPages = 3,   // database, `pages` -> their images, one after the other, as one zstd frame
    kShared = 4,  // the file of the shared state, from byte `first` on -> bytes; fewer than kCopyFileBytesMax: its end
    kEnd = 5,     // the sender's views end, and its plan stays; no answer
  };
  Kind kind = Kind::kPlan;
  std::uint64_t copy = 0;    // names the copy; drawn by who asks
  std::uint64_t number = 0;  // of the request; the answer repeats it
  // The pages of a database are those of one state until kEnd. Else they may be of any committed state each, and cost the sender less.
  bool fixed = false;
  base::DatabaseId db;
  std::uint64_t first = 0;
  std::vector<pages::PageNo> pages;
};
base::Bytes encode(const CopyRequest& request);
base::Result<CopyRequest> decode_copy_request(base::ByteView body);  // kProtocol; hostile input (R18)

// A progress report is request 0, for the hashes of database 0. So a sender of any release answers it at once.
CopyRequest report_of(const CopyStatus& progress);
inline bool is_report(const CopyRequest& request) { return request.kind == CopyRequest::Kind::kHashes && !request.db; }
CopyStatus reported_in(const CopyRequest& report);  // only the counts; round 0: the transfer is over
// "3 of 20 databases, 1.5 of 80.0 MiB"
std::string progress_text(const CopyStatus& progress);

struct CopyReply {
  std::uint64_t copy = 0;
  std::uint64_t number = 0;
  base::Result<base::Bytes> body = base::Bytes{};
};
base::Bytes encode(const CopyReply& reply);
base::Result<CopyReply> decode_copy_reply(base::ByteView body);

// Where the log of who copies will begin, and what holds there.
struct CopyPlan {
  Catalogue catalogue;
  Floor floor;  // of the same index as the catalogue
};
base::Bytes encode(const CopyPlan& plan);
base::Result<CopyPlan> decode_copy_plan(base::ByteView bytes);

struct CopyHashes {
  base::LogId at;  // the last transaction in this state of the database
  std::uint64_t digest = 0;
  pages::PageNo size = 0;             // of the database
  std::vector<std::uint64_t> hashes;  // pages/sums.h
};
base::Bytes encode(const CopyHashes& hashes);
base::Result<CopyHashes> decode_copy_hashes(base::ByteView bytes);

}  // namespace node
