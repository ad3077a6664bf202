// See listing.h.
#include "server/backup/store/listing.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/log.h"
#include "base/text/utc_time.h"
#include "server/backup/moment.h"

namespace backup {

base::Status list_backups(Catalog& catalog, const std::string& target, base::Json& rows) {
  HQL_ASSIGN(inventory, catalog.list());
  std::vector<const StoredBackup*> all;
  for (const auto& [cluster, history] : inventory.clusters)
    for (const StoredBackup& each : history.backups) all.push_back(&each);
  std::stable_sort(all.begin(), all.end(),
                   [](const auto* a, const auto* b) { return a->manifest->id < b->manifest->id; });
  for (const StoredBackup* const each : all) {
    const Manifest& manifest = *each->manifest;
    std::string error = each->defect;
    const std::size_t count = manifest.catalogue.rows.size();
    if (const std::size_t lacking = each->lacking().size(); lacking > 0 && lacking < count)
      error +=
          "; " + std::to_string(count - lacking) + " of " + std::to_string(count) + " databases restore one by one";
    rows.push_back({{"id", manifest.id},
                    {"target", target},
                    {"time", base::time_text(rounded_up(manifest.made))},
                    {"index", each->index().value},
                    {"node", manifest.node.value},
                    {"databases", count},
                    {"bytes", manifest.bytes},
                    {"key", manifest.key},
                    {"cluster", base::hex16(manifest.cluster)},
                    {"error", error}});
  }
  for (const Unreadable& each : inventory.unreadable) base::log_warn("backup: " + each.why);
  return {};
}

base::Status list_ranges(Catalog& catalog, const std::string& target, base::Json& rows) {
  std::vector<std::pair<std::uint64_t, Range>> ranges;
  const base::Status listed = catalog.with_inventory([&](const Inventory& inventory) -> base::Status {
    ranges.clear();
    for (const auto& [cluster, history] : inventory.clusters)
      for (const Span& span : spans_of(history, catalog.keys())) {
        HQL_ASSIGN(range, catalog.range_of(span));
        ranges.emplace_back(cluster, range);
      }
    return {};
  });
  if (!listed) return listed.error();
  std::stable_sort(ranges.begin(), ranges.end(),
                   [](const auto& a, const auto& b) { return a.second.from_time < b.second.from_time; });
  for (const auto& [cluster, range] : ranges)
    rows.push_back({{"target", target},
                    {"cluster", base::hex16(cluster)},
                    {"from_time", base::time_text(range.from_time)},
                    {"to_time", base::time_text(range.to_time)},
                    {"from_index", range.from_index.value},
                    {"to_index", range.to_index.value}});
  return {};
}

}  // namespace backup
