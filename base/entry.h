// A Raft log entry as the core, the log, the transport and the applier pass it on: metadata and a shared, immutable payload.
#pragma once

#include "base/bytes.h"
#include "base/ids.h"

namespace base {

// What kind of entry this is, for the consensus core. The folder that makes an entry knows the format of its payload.
enum class EntryKind : std::uint8_t {
  kNoop = 1,    // the first entry of a leader's term
  kConfig = 2,  // raft::Configuration; active on append
  kData = 3,    // pages::Entry, or an entry of the node itself (node/apply/ledger.h)
};

struct Entry {
  LogId id;
  EntryKind kind = EntryKind::kNoop;
  SharedBytes payload;  // never null for kConfig and kData
  Micros time =
      0;  // since the cluster was formed, by the clocks of its leaders (R17); never less than that of the entry before
  [[nodiscard]] std::size_t size() const { return payload ? payload->size() : 0; }
};

// The longest payload of one entry. A transaction over 1 MiB is split into a chain of parts (R15).
inline constexpr std::size_t kEntryPayloadMax = std::size_t{64} << 20;

}  // namespace base
