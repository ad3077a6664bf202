// A fence for every transaction of a connection: the URI parameter fence=<token>:<lock>. It travels as those of hql_fence() do, in
// pages::TxHeader::joined, whose bytes cache/joined.cc describes. Value type, any thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/checksum.h"

namespace vfs {

struct Fence {
  std::string lock;
  std::uint64_t token = 0;
  bool operator==(const Fence&) const = default;
};
inline constexpr std::size_t kFenceLockSizeMax = 1024;

// `joined` with one more fence.
inline base::Bytes with_fence(base::ByteView joined, const Fence& fence) {
  base::Reader in(joined);
  base::Writer out;
  out.varint((joined.empty() ? 0 : in.varint()) + 1);
  out.text(fence.lock);
  out.u64(fence.token);
  if (joined.empty()) out.varint(0);  // commands
  out.raw(in.raw(in.remaining()));
  return out.take();
}

// Tells one fence from another in a LockRequest. 0: `joined` is empty.
inline std::uint64_t fence_id(base::ByteView joined) { return joined.empty() ? 0 : base::xxh3(joined) | 1; }

// Whether `joined` has more than one fence. Transactions that have no more can share an entry, if their fence is the same.
inline bool has_more_than_fence(base::ByteView joined) {
  if (joined.empty()) return false;
  base::Reader in(joined);
  if (in.varint() != 1) return true;
  static_cast<void>(in.text());
  static_cast<void>(in.u64());
  return in.varint() != 0 || !in.at_end();
}

}  // namespace vfs
