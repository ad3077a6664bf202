// Brings a data directory into the format of this release, before anything else reads it (docs/internals/formats.md, "Format 1").
// Caller: open_data_dir(), which owns the directory. Blocking, before the lanes run.
//
// Format 1 is migrated in three steps. After a crash in any of them, the next call goes on.
//   1. Stage    The log is copied into format 2, beside the old segments. The former release can still use the directory.
//   2. Commit   One rename replaces `meta` with its format 2.
//   3. Install  The records of the `.sums` files are written again. Then the copy replaces the old segments.
// The files of SQLite are not touched.
#pragma once

#include "base/env.h"
#include "node/config/config.h"

namespace node {

// Changes nothing in a directory that is empty, of format 2, or whose `meta` is damaged.
// Errors that leave the directory as it was: kNewerFormat (a file has a later version); kConfig (it is another
// node's); kCorrupt (the log of format 1 cannot be used). Errors after which the next call goes on: kFull, kIo.
base::Status migrate_data_dir(base::Env& env, const Config& config);

}  // namespace node
