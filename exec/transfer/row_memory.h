// How much memory one row or statement of an import may take (reference/import-export.md, "Large files"). Any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/result.h"

namespace exec::transfer {

// Bytes for all copies of it, SQLite's included.
std::int64_t memory_for_rows();
// Bytes of one statement, and of one row of CSV or JSON.
std::size_t piece_size_max();
// kTooLarge for a longer one: "line 7: <piece> is longer than 256 MiB, or <other_cause>".
base::Error too_long(std::uint64_t line, const char* piece, const char* other_cause);
// kTooLarge after an allocation has failed. Line 0: not known.
base::Error out_of_memory(std::uint64_t line);

}  // namespace exec::transfer
