// See pending_imports.h.
#include "cli/run/pending_imports.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <nlohmann/json.hpp>

#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "cache/command.h"
#include "cli/run/child.h"
#include "cli/run/database_listing.h"
#include "client/client.h"
#include "client/rpc/queries.h"
#include "node/apply/pending_counters.h"

namespace cli {
namespace {

constexpr std::uint32_t kLookupMs = 1000;
constexpr std::uint32_t kCommandMs = 10'000;

using Importers = std::map<std::string, std::int64_t>;  // the node, by database

rpc::AskNode node_in(const std::string& data_dir) { return client::socket_asker(data_dir, kCommandMs); }

base::Status apply_command(const std::string& data_dir, const cache::Command& command) {
  HQL_TRY(node_in(data_dir)({.op = rpc::Op::kApply, .timeout_ms = kCommandMs, .request = cache::encode(command)}));
  return {};
}

vfs::Presence presence_of(const std::string& data_dir, const std::string& database, vfs::Purpose purpose) {
  return rpc::find_database(client::socket_asker(data_dir, kLookupMs), database, purpose, kLookupMs);
}

base::Result<Importers> importers_of(const std::string& data_dir, const std::vector<MappedPath>& paths) {
  const std::string prefix = node::kImportingPrefix;
  Importers importers;
  HQL_ASSIGN(rows, rpc::all_rows(node_in(data_dir), {rpc::Op::kEntries, '\0' + prefix + "*"}));
  for (const auto& row : rows) {
    const std::string counter = row.value("name", "");
    if (!counter.starts_with(prefix)) continue;
    const std::string database = counter.substr(prefix.size());
    if (std::any_of(paths.begin(), paths.end(), [&](const MappedPath& mapped) { return maps(mapped, database); }))
      importers[database] = row.value("value", std::int64_t{0});
  }
  return importers;
}

// This launcher has imported all its files, so what its machine has announced is over.
base::Status settle_imports(const std::string& data_dir, const std::vector<MappedPath>& paths) {
  HQL_ASSIGN(importers, importers_of(data_dir, paths));
  if (importers.empty()) return {};
  HQL_ASSIGN(status, rpc::brief_status(node_in(data_dir)));
  for (const auto& [database, importer] : importers) {
    if (importer != status.value("node_id", std::int64_t{0})) continue;
    HQL_ASSIGN(exists, presence_of(data_dir, database, vfs::Purpose::kImport).exists());
    HQL_TRY(apply_command(data_dir, cache::CounterRemove{node::kImportingPrefix + database}));
    if (!exists) say("the file to import into " + database + " has gone; the other nodes no longer wait for it");
  }
  for (const auto& each : importers) HQL_TRY(presence_of(data_dir, each.first, vfs::Purpose::kUse).exists());
  return {};
}

// `hiqlite import` and hql_restore() create their database, and then fill it in one transaction.
base::Status check_no_first_write(const std::string& data_dir, const std::string& database) {
  HQL_ASSIGN(all, rpc::ask_for_object(node_in(data_dir), {rpc::Op::kActivity}));
  for (const auto& row : all["activity"]) {
    const auto has = [&row](const char* key, const std::string& value) {
      return row.contains(key) && row[key] == value;
    };
    if (has("database", database) && (has("state", "writing") || has("state", "committing")))
      return base::make_error(base::Code::kBusy, "the first transaction of the database " + database +
                                                     " has not ended, and may be an import; hql_activity shows it");
  }
  return {};
}

base::Status check_may_begin_empty(const std::string& data_dir, const MappedPath& mapped, const StartRules& rules) {
  if (!rules.may_create)
    return base::make_error(
        base::Code::kBusy,
        "the database " + mapped.name +
            " does not exist or is empty, and --no-create is given. Import or create it on any node");
  if (base::now() >= rules.others_until) return {};
  HQL_ASSIGN(status, rpc::brief_status(node_in(data_dir)));
  if (status.value("alone", false)) return {};
  return base::make_error(base::Code::kBusy,
                          "there is no file " + mapped.given + " here; another machine may have one to import");
}

base::Status check_start(const std::string& data_dir, const MappedPath& mapped, const StartRules& rules) {
  const auto if_present = [&](const vfs::Present& present) -> base::Status {
    if (present.was_written) return {};
    HQL_TRY(check_may_begin_empty(data_dir, mapped, rules));
    return check_no_first_write(data_dir, mapped.name);
  };
  return presence_of(data_dir, mapped.name, vfs::Purpose::kUse)
      .match<base::Status>(
          if_present, [&] { return check_may_begin_empty(data_dir, mapped, rules); },
          [](const base::Error& why) { return why; });
}

}  // namespace

base::Status announce_imports(const std::string& data_dir, const Names& databases) {
  HQL_ASSIGN(status, rpc::brief_status(node_in(data_dir)));
  for (const std::string& database : databases)
    HQL_TRY(apply_command(
        data_dir, cache::CounterSet{node::kImportingPrefix + database, status.value("node_id", std::int64_t{0})}));
  return {};
}

// The first answer waits for the sources, so that the counters are complete. The second has what was imported meanwhile.
base::Result<Names> ready_to_start(const std::string& data_dir, const std::vector<MappedPath>& paths,
                                   const StartRules& rules) {
  const auto known = existing_of(data_dir, paths);
  if (known || known.error().code == base::Code::kBusy) HQL_TRY(settle_imports(data_dir, paths));
  if (!known) return known.error();
  for (const MappedPath& mapped : paths)
    if (!mapped.is_pattern()) HQL_TRY(check_start(data_dir, mapped, rules));
  return existing_of(data_dir, paths);
}

}  // namespace cli
