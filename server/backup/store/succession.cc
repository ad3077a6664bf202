// See succession.h.
#include "server/backup/store/succession.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <vector>

#include "base/text/json.h"

namespace backup {
namespace {

using base::Code;
using base::Json;

// Two running clusters answer each other's signs of life within this time.
constexpr base::Micros kAnswerMax = 120 * base::kSecond;

}  // namespace

std::string lifetime_key(std::uint64_t cluster) { return log_prefix(cluster) + kLifetime; }

std::string to_json(const Lifetime& lifetime) {
  return base::dump_json({{"format", 1}, {"began_us", lifetime.began}, {"alive_us", lifetime.alive}}) + "\n";
}

std::optional<Lifetime> parse_lifetime(const std::string& text) {
  const Json json = base::read_json_or_discard(text);
  const auto has = [&](const char* name) { return json.contains(name) && json[name].is_number_integer(); };
  if (!has("began_us") || !has("alive_us")) return std::nullopt;
  return Lifetime{json["began_us"].get<base::Micros>(), json["alive_us"].get<base::Micros>()};
}

base::Result<Lifetimes> lifetimes_of(Catalog& catalog, const Inventory& inventory) {
  Lifetimes lifetimes;
  for (const auto& [cluster, history] : inventory.clusters) {
    const auto add = [&, id = cluster](const Lifetime& sign) {
      Lifetime& known = lifetimes.emplace(id, sign).first->second;
      known = {std::min(known.began, sign.began), std::max(known.alive, sign.alive)};
    };
    if (history.recorded) add(*history.recorded);
    for (const StoredBackup& backup : history.backups)
      add({std::min(backup.manifest->made, backup.taken), backup.taken});
    if (history.log.empty()) continue;
    const auto end = catalog.end_of(history.log.back());
    if (end) {
      add({end->time, end->time});
      continue;
    }
    const Code code = end.error().code;  // another cluster may have other keys
    if (code != Code::kConfig && code != Code::kCorrupt && code != Code::kNewerFormat) return end.error();
  }
  return lifetimes;
}

Lifetimes with_backups(Lifetimes lifetimes, const Inventory& inventory) {
  std::erase_if(lifetimes, [&](const auto& each) { return inventory.of(each.first).backups.empty(); });
  return lifetimes;
}

Succession succession_of(const Lifetimes& lifetimes) {
  std::vector<std::pair<std::uint64_t, Lifetime>> order(lifetimes.begin(), lifetimes.end());
  std::sort(order.begin(), order.end(), [](const auto& a, const auto& b) { return a.second.began < b.second.began; });
  auto holder = order.front();
  for (const auto& each : order)
    if (each.second.began >= holder.second.alive) holder = each;
  Succession succession{holder.first, 0};
  for (const auto& [cluster, lifetime] : order)
    if (lifetime.alive - kAnswerMax > holder.second.alive) succession.rival = cluster;
  return succession;
}

}  // namespace backup
