// What a snapshot waits for, by the read level of its connection (vfs/read_level.h, ARCHITECTURE 8).
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "vfs/read_level.h"

namespace vfs {

class ShimConnection;

// Before a snapshot begins: waits until this node has what the connection's level asks for. Returns a SQLite code: an error if no leader
// confirmed it in time. SQL threads, inside a NodeUse.
int freshen(ShimConnection& connection);
// The same for another level, and without a report. False: this node may lack what the level asks for.
bool reaches_level(ShimConnection& connection, const ReadLevel& level, base::Micros patience);
// Reports why a snapshot cannot begin, and returns the SQLite code.
int refuse_read(ShimConnection& connection, const base::Error& why, base::Micros asked_at);
// Before an explicit transaction that may write: waits until this node has published what other nodes have acknowledged. Then only
// a transaction that overlaps it can make its snapshot old. With a read lease this only reads the clock.
void catch_up(ShimConnection& connection);

}  // namespace vfs
