// Converts the meta file and the log entries of format 1 into format 2 (docs/internals/formats.md, "Format 1").
// Callers: node/storage/migration.cc, dump and verify. No I/O; any thread. Everything here reads hostile input (R18).
//
// A conversion depends only on the bytes that it is given. So the logs of all nodes stay identical, whenever each migrates.
#pragma once

#include "base/entry.h"
#include "node/storage/meta.h"

namespace node {

// No slot is valid both here and for decode_meta_slot(). `others` is left false. Errors: kCorrupt.
base::Result<MetaSlot> decode_format1_meta_slot(base::ByteView bytes);

// Replaces the payload of a configuration or a transaction. All other entries have the same bytes in both formats.
// Errors: kCorrupt, naming the entry; it is then unchanged.
base::Status convert_format1_entry(base::Entry& entry);

}  // namespace node
