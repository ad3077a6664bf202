// See migration_hold.h.
#include "node/write/migration_hold.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "vfs/process/launcher_fence.h"

namespace node {
namespace {

std::string hold_counter(const std::string& database) { return "hiqlite-run/hold/" + database; }

// The counter, while it holds the database. Otherwise null.
cache::SharedEntry find_hold(const cache::State& shared, const std::string& database) {
  cache::SharedEntry counter = shared.table().find({"", hold_counter(database)});
  if (!counter) return nullptr;
  const auto token = static_cast<std::uint64_t>(std::get<std::int64_t>(counter->value));
  return shared.holds(vfs::kExclusiveInitLock, token) ? counter : nullptr;
}

std::optional<std::uint64_t> migration_token(const cache::Joined& joined) {
  for (const cache::Fence& fence : joined.fences)
    if (fence.key == vfs::kExclusiveInitLock) return fence.token;
  return std::nullopt;
}

// Whether a page 1 of these bytes stays the same, apart from the two fields that SQLite updates whenever it writes that page.
bool keeps_first_page(const pages::Patch& patch, std::uint32_t page_size, std::byte filling) {
  constexpr std::ptrdiff_t kChangeCounterAt = 24;
  constexpr std::ptrdiff_t kVersionValidForAt = 92;  // SQLite's version number follows
  base::Bytes page(page_size, filling);
  if (!pages::apply_patch(patch, page)) return false;
  std::fill_n(page.begin() + kChangeCounterAt, 4, filling);
  std::fill_n(page.begin() + kVersionValidForAt, 8, filling);
  return std::all_of(page.begin(), page.end(), [filling](std::byte each) { return each == filling; });
}

// A forwarded request with a fence writes page 1 even if its statements change nothing (exec/joining.cc).
bool changes_database(const pages::Tx& tx) {
  const auto changes = [size = tx.header.page_size](const pages::Patch& patch) {
    return patch.page != 1 || !keeps_first_page(patch, size, std::byte{0}) ||
           !keeps_first_page(patch, size, std::byte{0xff});
  };
  return tx.header.part_count > 0 || std::any_of(tx.patches.begin(), tx.patches.end(), changes);
}

}  // namespace

bool migration_runs(const cache::State& shared) { return shared.locks().holder(vfs::kExclusiveInitLock).has_value(); }

bool is_held(const cache::State& shared, const std::string& database) { return find_hold(shared, database) != nullptr; }

bool is_of_migration(const pages::TxHeader& header) {
  if (base::text_of(header.joined).find(vfs::kExclusiveInitLock) == std::string_view::npos) return false;
  const auto joined = cache::decode_joined(header.joined);
  return joined && migration_token(*joined);
}

base::Status add_hold(pages::Tx& tx, const std::string& database, const cache::State& shared, base::Index decided) {
  pages::TxHeader& header = tx.header;
  HQL_ASSIGN(joined, cache::decode_joined(header.joined));
  const std::optional<std::uint64_t> token = migration_token(joined);
  const cache::SharedEntry hold = find_hold(shared, database);
  if (!token || (!hold && !changes_database(tx))) return {};
  // Each transaction of the migration sets the counter again. The id of a database is the index of its creation.
  const base::Index parent = header.parent.index;
  if (hold && hold->changed < parent && parent <= decided && parent.value != header.db.value)
    return base::make_error(base::Code::kRefused,
                            "database " + database + ": log entry " + std::to_string(parent.value) +
                                " has changed it during --init-exclusive, as a node of an earlier release can; nothing "
                                "was written. Upgrade every node, check the schema, and run the migration again");
  joined.commands.emplace_back(cache::CounterSet{hold_counter(database), static_cast<std::int64_t>(*token)});
  header.joined = cache::encode(joined);
  if (header.joined.size() <= cache::kJoinedBytesMax) return {};
  return base::make_error(base::Code::kTooLarge, "database " + database +
                                                     ": the cache, counter and message commands of the transaction "
                                                     "leave no room for --init-exclusive; nothing was written");
}

}  // namespace node
