// What a commit has done to the rows of one table, from the pages that may have other rows than before (server/changes/page_map.h). Rows that are
// only in another place than before are told by nobody. Needs little memory, also when all pages have changed; a table WITHOUT ROWID needs some
// for each of those rows. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/result.h"
#include "base/value.h"
#include "server/changes/page_map.h"
#include "server/changes/schema.h"

namespace changes {

enum class RowOp : std::uint8_t { kInsert, kUpdate, kDelete };

struct Row {
  const Table* table = nullptr;     // as it was when the row was there; `values` are in the order of its columns
  std::vector<base::Value> values;  // empty when the row is larger than kRowMax
  std::uint64_t size = 0;           // bytes, as stored
};
inline constexpr std::uint64_t kRowMax = std::uint64_t{16} << 20;
inline constexpr std::size_t kKeysMax = 4'000'000;  // rows WITHOUT ROWID on the touched pages of a table

struct RowChange {
  RowOp op = RowOp::kInsert;
  std::optional<std::int64_t> rowid;  // nothing: WITHOUT ROWID
  std::optional<Row> before;
  std::optional<Row> after;
};
using EachRow = std::function<base::Status(const RowChange&)>;

struct TableVersions {
  const Table* before = nullptr;  // null: the commit has created it
  const Table* after = nullptr;
};

// Calls `each` for every row that differs. kCorrupt; kTooLarge: more than kKeysMax; errors of the readers and of `each`.
base::Status row_changes(const TableVersions& table, const TouchedTable& pages, const Touched& touched,
                         const PageChanges& changes, const Form& form, const EachRow& each);

}  // namespace changes
