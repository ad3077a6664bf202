// Entries of the log as backups keep them: a packed file (packed.h) of committed entries, one after the other without gaps. The plain bytes:
//
//   0     4       8            16                    24
//   | HQLG | u32 1 | u64 cluster | i64 clock            | entry | entry | ...
//   clock: what is to be added to the time of an entry to get its wall clock time, microseconds since 1970
//   entry: u64 index, u64 term, i64 time, u8 kind, blob payload
//
// One thread, blocking.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/entry.h"
#include "server/backup/packed.h"

namespace backup {

struct EntriesHead {
  std::uint64_t cluster = 0;
  base::Micros clock = 0;
};

class EntriesWriter {
 public:
  static base::Result<std::unique_ptr<EntriesWriter>> create(base::Env& env, const std::string& path, const Keys& keys,
                                                             const EntriesHead& head);
  explicit EntriesWriter(std::unique_ptr<PackedOutput> out) : out_(std::move(out)) {}
  base::Status add(const base::Entry& entry);
  base::Status finish();

 private:
  std::unique_ptr<PackedOutput> out_;
};

// Calls `each` for every entry of the file, until it returns false. kCorrupt, kConfig (the key is not known), and errors of `each`.
using EachEntry = std::function<base::Result<bool>(const EntriesHead& head, const base::Entry& entry)>;
base::Status read_entries(Input& from, const Keys& keys, const EachEntry& each);

}  // namespace backup
