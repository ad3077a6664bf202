// See statistics.h.
#include "exec/sandbox/statistics.h"

#include <algorithm>
#include <string>

#include "base/checksum.h"
#include "base/os/posix_env.h"
#include "exec/connection.h"
#include "exec/sandbox/sql_outline.h"

namespace exec {
namespace {

constexpr base::Micros kStatisticsPauseMin = 100 * base::kMillisecond;
constexpr base::Micros kStatisticsPauseMax = 5 * base::kSecond;  // a look may have been slow only once
constexpr base::Micros kPausePerLook = 100;

base::Status add_rows_to_digest(sqlite3* db, const std::string& table, std::uint64_t& digest) {
  return for_rows(db, "SELECT * FROM main." + table, [&digest](sqlite3_stmt* row) {
    for (int column = 0; column < sqlite3_column_count(row); ++column) {
      const auto* const bytes = static_cast<const std::byte*>(sqlite3_column_blob(row, column));
      digest = base::xxh3({bytes, static_cast<std::size_t>(sqlite3_column_bytes(row, column))}, digest);
    }
  });
}

std::optional<std::uint64_t> digest_of_statistics(sqlite3* db) {
  const base::Compiled tables = base::compile(
      db, "SELECT name FROM main.sqlite_master WHERE type = 'table' AND name IN ('sqlite_stat1', 'sqlite_stat4')");
  if (!tables) return std::nullopt;
  std::uint64_t digest = 0;
  int rc = SQLITE_OK;
  while ((rc = sqlite3_step(tables.get())) == SQLITE_ROW)
    if (!add_rows_to_digest(db, base::column_text(tables.get(), 0), digest)) return std::nullopt;
  return rc == SQLITE_DONE ? std::optional(digest) : std::nullopt;
}

// For each index: the beginning of a query, the definition, and a condition for the index of a constraint, which has no definition.
constexpr const char* kIndexLookups =
    "SELECT printf('SELECT 1 FROM main.\"%w\" INDEXED BY \"%w\" WHERE ', t.name, i.name), "
    "(SELECT sql FROM main.sqlite_master WHERE name = i.name AND type = 'index'), "
    "printf('\"%w\" COLLATE \"%w\" = ?', c.name, c.coll) "
    "FROM main.sqlite_master t, pragma_index_list(t.name, 'main') i, pragma_index_xinfo(i.name, 'main') c "
    "WHERE t.type = 'table' AND c.seqno = 0";

}  // namespace

Statistics::Statistics() : due_(base::now() + kStatisticsPauseMin) {}

bool Statistics::is_due() const { return base::now() >= due_; }

void Statistics::follow(sqlite3* db) {
  const base::Micros began = base::now();
  if (began < due_) return;
  const auto digest = digest_of_statistics(db);
  due_ = began + std::clamp((base::now() - began) * kPausePerLook, kStatisticsPauseMin, kStatisticsPauseMax);
  if (!digest || digest == digest_) return;
  if (sqlite3_exec(db, "PRAGMA writable_schema = RESET", nullptr, nullptr, nullptr) == SQLITE_OK) digest_ = digest;
}

// The planner sets the mark while it compiles a lookup in an index (whereLoopAddBtree() in where.c). So nothing has to run.
void mark_tables_as_queried(sqlite3* db) {
  const base::Compiled indexes = base::compile(db, kIndexLookups);
  while (indexes && sqlite3_step(indexes.get()) == SQLITE_ROW) {
    const std::string definition = base::column_text(indexes.get(), 1);
    const std::string condition =
        definition.empty() ? base::column_text(indexes.get(), 2) : lookup_in_index(definition);
    base::compile(db, (base::column_text(indexes.get(), 0) + condition).c_str());
  }
}

}  // namespace exec
