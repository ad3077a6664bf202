// See database_listing.h.
#include "cli/run/database_listing.h"

#include <nlohmann/json.hpp>

#include "client/older_node.h"
#include "client/rpc/queries.h"
#include "vfs/mapped/pattern.h"

namespace cli {
namespace {

constexpr std::uint32_t kListingMs = 1000;

// The databases of the patterns that were created after `from`, and up to `to`.
base::Result<DatabaseListing> list_between(const rpc::AskNode& ask, const std::vector<MappedPath>& paths,
                                           const ListingCursor& from, const ListingCursor& to) {
  DatabaseListing listing{{}, from.index == 0, {to.cluster, to.index, from.count}};
  HQL_ASSIGN(rows, rpc::all_rows(ask, {.op = rpc::Op::kDatabases, .number = from.index}));
  for (const auto& row : rows) {
    if (row.value("id", std::uint64_t{0}) > to.index) continue;
    ++listing.cursor.count;
    const std::string name = row.value("name", "");
    for (const MappedPath& mapped : paths)
      if (mapped.is_pattern() && maps(mapped, name)) listing.names.insert(name);
  }
  return listing;
}

base::Result<DatabaseListing> list_patterns(const rpc::AskNode& ask, const std::vector<MappedPath>& paths,
                                            const ListingCursor& since) {
  if (!paths.back().is_pattern()) return DatabaseListing();
  HQL_ASSIGN(status, rpc::brief_status(ask));
  const ListingCursor now{status.value("cluster_id", ""), status.value("commit_index", UINT64_MAX),
                          status.value("database_count", SIZE_MAX)};
  if (since.cluster == now.cluster && since.index <= now.index) {
    auto added = list_between(ask, paths, since, now);
    if (!added || added->cursor.count == now.count) return added;
  }
  return list_between(ask, paths, {}, now);
}

}  // namespace

base::Result<DatabaseListing> list_databases(const std::string& data_dir, const std::vector<MappedPath>& paths,
                                             const ListingCursor& since, vfs::Purpose purpose) {
  // One connection: a node that restarts between the calls may not have the whole list yet.
  HQL_ASSIGN(line, client::SocketClient(data_dir).connect(0));
  const rpc::AskNode ask = client::adapting(*line);
  // The list of databases is complete only when absence can be known.
  if (paths.back().is_pattern())
    HQL_TRY(rpc::find_database(ask, paths.back().name + vfs::kPatternSeparator, purpose, kListingMs).exists());
  HQL_TRY(ask({.op = rpc::Op::kBarrier, .timeout_ms = kListingMs}));
  Names singles;
  for (const MappedPath& mapped : paths) {
    if (mapped.is_pattern()) continue;
    HQL_ASSIGN(exists, rpc::find_database(ask, mapped.name, purpose, kListingMs).exists());
    if (exists) singles.insert(mapped.name);
  }
  auto listing = list_patterns(ask, paths, since);
  if (listing) listing->names.merge(singles);
  return listing;
}

base::Result<Names> existing_of(const std::string& data_dir, const std::vector<MappedPath>& paths,
                                vfs::Purpose purpose) {
  HQL_ASSIGN(listing, list_databases(data_dir, paths, {}, purpose));
  return std::move(listing.names);
}

}  // namespace cli
