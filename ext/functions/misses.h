// Misses: the keys that a connection has looked up in vain lately, and how new the data was that it could read then. Its next put
// of such a key probably stores what it has read since. The put then carries that log index, so that it does nothing if the key
// was changed or removed later (cache::Put::seen). Thread of the connection.
//
// The time is limited: a put that comes much later is an ordinary one. The number of keys is limited too. Of further misses
// only the range of their indexes is kept, and any put may then belong to one of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

#include "base/ids.h"

namespace ext {

class Misses {
 public:
  static constexpr std::size_t kKeysMax = 32'768;  // of one period: under 2 MiB
  static constexpr base::Micros kKept = 60 * base::kSecond;

  void add(std::string_view cache, std::string_view key, base::Index seen, base::Micros now);
  // Forgets the key. {}: it is none of these.
  base::Index take(std::string_view cache, std::string_view key, base::Micros now);
  // The misses that found no room. Both {}: there were none lately.
  struct Overflow {
    base::Index oldest;
    base::Index newest;
  };
  [[nodiscard]] Overflow overflow(base::Micros now) const;
  // The connection has written: what it puts next may be what it wrote, and not what it read.
  void clear() { *this = Misses(); }

 private:
  struct Miss {
    base::Index seen;
    base::Micros at = 0;
  };
  // The misses of at most kKept. They are dropped together, when all are too old.
  struct Period {
    base::Micros begin = 0;
    std::unordered_map<std::uint64_t, Miss> keys;  // by hash
    Overflow overflow;
    base::Micros overflow_at = 0;  // the last time
  };
  Period current_;
  Period previous_;
};

}  // namespace ext
