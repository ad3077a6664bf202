// What nodes tell each other about read leases (ARCHITECTURE 8), and the times on which they agree.
// docs/internals/formats.md, "Read leases", draws the bytes. Value type, any thread.
//
//   holder  -- kAsk ------>  leader  <-- kWatch ----  origin of a write
//           <- kGrant -----          --- kVisible ->
//           -- kPublished ->
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"

namespace node {

// A holder counts its lease from its request. The others wait longer, because clocks may run 9 % fast or slow.
constexpr base::Micros wait_for_lease(base::Micros time) { return time + time / 5; }
// The default belongs to format 3. A longer time needs the agreement of the cluster (node/read/lease_time.h).
inline constexpr base::Micros kReadLeaseTime = 50 * base::kMillisecond;
inline constexpr base::Micros kReadLeaseWait = wait_for_lease(kReadLeaseTime);
// The wait for it fits into the 5 s of a clean stop, and of a usual busy timeout.
inline constexpr base::Micros kReadLeaseTimeMax = 3 * base::kSecond;
// The leader tells an origin the visible index for so long after its kWatch.
inline constexpr base::Micros kWatchTime = 2 * base::kSecond;

struct ReadLeaseMessage {
  enum class Kind : std::uint8_t {
    kAsk = 1,        // `index`: what the sender has published
    kGrant = 2,      // the lease counts when the holder has published `index`
    kPublished = 3,  // every database of the sender has everything up to `index`
    kWatch = 4,      // the sender has begun a write
    kVisible = 5,    // no other node can read without what is committed up to `index`
  };
  Kind kind = Kind::kAsk;
  base::Term term;
  std::uint64_t request = 0;  // of kAsk, repeated in kGrant
  base::Index index;
  base::Micros time = kReadLeaseTime;  // of kGrant; whole milliseconds
  bool operator==(const ReadLeaseMessage&) const = default;
};

base::Bytes encode(const ReadLeaseMessage& message);
// kProtocol; hostile input (R18).
base::Result<ReadLeaseMessage> decode_read_lease_message(base::ByteView body);

}  // namespace node
