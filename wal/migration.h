// Copies a log of format 1 into format 2 (docs/internals/formats.md, "Format 1"). Caller: node/storage/migration.cc, before the lanes run.
//
// The copy is staged in the log's own directory, which may be a disk of its own, as `<sequence>.seg.migrated`. No
// release reads such a file. The caller stages, commits by a step of its own, and then installs.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/env.h"
#include "wal/log.h"

namespace wal {

// Turns the payload of an entry into format 2. Called for each entry, in order.
using ConvertEntry = std::function<base::Status(base::Entry& entry)>;

// Copies floor, hard state and entries, and reads the copy back. It is durable on return. The old segments are only read.
// Returns the damage of the old log. The copy then reports damage too, until it has more entries than it begins with.
// Errors: those of Log::open() and of `convert`; kNotFound (no segment). Call discard_staged() after an error.
base::Result<std::optional<Damage>> stage_format1(base::Env& env, const Options& options, const ConvertEntry& convert);

// Removes the staged files, durably. Errors: kIo.
base::Status discard_staged(base::Env& env, const std::string& dir);

// Whether `dir` exists and has a staged segment. Errors: kIo.
base::Result<bool> has_staged(base::Env& env, const std::string& dir);

// Removes the old segments and gives the staged ones their live names. The segments of a damaged log are not removed,
// but renamed to `<name>.aside-format1`. After an error or a crash, call it again: it does the rest. Errors: kIo.
base::Status install_staged(base::Env& env, const std::string& dir);

}  // namespace wal
