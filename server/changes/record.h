// Records: the values of a row as SQLite stores them (sqlite.org/fileformat2.html, "Record Format"). Pure; any thread.
#pragma once

#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/value.h"

namespace changes {

// The values of a record, in the order in which they are stored; texts in UTF-8. `encoding` is that of btree.h's Form. kCorrupt.
base::Result<std::vector<base::Value>> read_record(base::ByteView payload, std::uint32_t encoding);
// The bytes of the first `count` values with their types: two rows with the same key have the same ones. kCorrupt.
base::Result<base::Bytes> key_bytes(base::ByteView payload, std::size_t count);

}  // namespace changes
