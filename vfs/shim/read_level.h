// ReadLevel: how fresh the reads of a connection are (ARCHITECTURE 8).
//   local          what this node has applied
//   bounded:<ms>   everything that was acknowledged anywhere more than so many milliseconds ago
//   linearizable   everything that was acknowledged anywhere before the read began
// Value type, any thread.
#pragma once

#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"

namespace vfs {

struct ReadLevel {
  bool local = true;
  base::Micros age_max = 0;  // 0: linearizable
  bool operator==(const ReadLevel&) const = default;
};
// kArgument: the text is no level.
base::Result<ReadLevel> parse_read_level(std::string_view text);
std::string to_string(const ReadLevel& level);

class ShimConnection;

// Before a snapshot begins: waits until this node has what the connection's level asks for. Returns a SQLite code: an error if no leader
// confirmed it in time. SQL threads, inside a NodeUse.
int freshen(ShimConnection& connection);
// Reports why a snapshot cannot begin, and returns the SQLite code.
int refuse_read(ShimConnection& connection, const base::Error& why, base::Micros asked_at);
// Before an explicit transaction that may write: waits until this node has published what other nodes have acknowledged. Then only
// a transaction that overlaps it can make its snapshot old. On an idle database this only reads memory.
void catch_up(ShimConnection& connection);

}  // namespace vfs
