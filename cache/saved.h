// Saved: a copy of the whole state at one log index, which another
// lane writes to disk while the state goes on changing; and its file.
// docs/internals/formats.md, "Shared state", draws the bytes.
//
//   0       4      8        16                   every number little-endian
//   | HQLC | u32 1 | u64 index | block | block | ...
//   block: u32 crc32c of what follows | u32 stored length | u32 plain length | zstd
//   the plain bytes of all blocks in a row: what State::save() writes (u32 length before it), u64 count, count * entry
//   entry: text cache, text key, value, u64 expires, u64 number, u64 changed
#pragma once

#include <functional>
#include <string>

#include "base/env.h"
#include "cache/state.h"

namespace cache {

struct Saved {
  Index index;
  base::Bytes parts;  // State::save()
  Table::Snapshot entries;
};

// Loop lane. Takes about 0.1 ms, however many entries there are.
Saved save(const State& state, Index index);
// Any lane. Writes and syncs a file with another name, then renames
// it to `path`. So `path` is complete or not there. kIo, kFull.
base::Status write_file(base::Env& env, const std::string& path, const Saved& saved);
// Loads the file into an empty state. Returns the index at which it was saved.
// kNotFound, kCorrupt (names the place), kNewerFormat, kIo. Hostile input (R18).
base::Result<Index> read_file(base::Env& env, const std::string& path, State& state);
// Reads only the header. Errors: those of read_file().
base::Status check_header(base::Env& env, const std::string& path);
// For `hiqlite dump`: one line for each cache, counter, lock and topic in the file.
base::Status dump_file(base::Env& env, const std::string& path, const std::function<void(const std::string&)>& line);

}  // namespace cache
