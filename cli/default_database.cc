// See default_database.h.
#include "cli/default_database.h"

#include <cstdio>
#include <string_view>

#include "base/os/posix_env.h"
#include "pages/tx.h"

namespace cli {

DatabaseNames databases_on_disk(const node::Config& config) {
  constexpr std::string_view kSuffix = ".sums";
  DatabaseNames names;
  const auto files = base::posix_env().list(config.data_dir + "/db");
  if (!files) return names;
  for (const std::string& file : *files) {
    if (!file.ends_with(kSuffix)) continue;
    const std::string name = file.substr(0, file.size() - kSuffix.size());
    if (pages::valid_database_name(name)) names.insert(name);
  }
  return names;
}

DatabaseNames other_databases(const node::Config& config) {
  DatabaseNames names = databases_on_disk(config);
  names.erase(config.filename_db);
  return names;
}

void warn_of_default_database(const node::Config& config, DatabaseNames databases) {
  constexpr std::size_t kListedMax = 3;
  databases.erase(config.filename_db);
  if (databases.empty()) return;
  std::string list;
  for (std::size_t i = 0; i < kListedMax && !databases.empty(); ++i)
    list.append(i == 0 ? "" : ", ").append(databases.extract(databases.begin()).value());
  if (!databases.empty()) list += " and " + std::to_string(databases.size()) + " more";
  std::fprintf(stderr, "warning: there is no --db, so this uses the default database %s, not %s\n",
               config.filename_db.c_str(), list.c_str());
}

}  // namespace cli
