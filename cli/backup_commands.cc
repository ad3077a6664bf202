// backup: asks the node for one. restore: makes a plain SQLite file from a backup. It needs no node, only the configuration that says where
// backups are.
// This file includes sqlite3.h; it may, because this program is a host (cli/serve.cc).
#include <sqlite3.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <nlohmann/json.hpp>

#include "backup/maker.h"
#include "backup/restorer.h"
#include "base/json.h"
#include "base/posix_env.h"
#include "cli/command.h"

namespace cli {
namespace {

using base::Code;
using base::Json;
using base::Result;

constexpr long kBackupMs = 12L * 3600 * 1000;

bool is_server(const node::Config& config, const std::string& from) {
  return from == "s3" || (from.empty() && !config.s3_url.empty());
}

Result<std::unique_ptr<backup::Store>> store_of(const node::Config& config, const std::string& from) {
  if (is_server(config, from))
    return backup::open_s3(base::posix_env(), {config.s3_url, config.s3_bucket, config.s3_region, config.s3_path_style,
                                               config.s3_key, config.s3_secret});
  std::string folder = config.backup_dir.empty() ? config.data_dir + "/backup" : config.backup_dir;
  if (!from.empty() && from != "local") folder = from;
  HQL_ASSIGN(there, base::posix_env().exists(folder));
  if (!there)
    return base::make_error(Code::kNotFound, "there is no folder \"" + folder +
                                                 "\" with backups; name one with --from, or the configuration with -c");
  return backup::open_folder(base::posix_env(), folder);
}

Result<backup::RestoreWish> wish_of(const Parsed& parsed, const node::Config& config) {
  backup::RestoreWish wish;
  wish.id = parsed.get("id");
  wish.database = parsed.get("db", config.filename_db);
  if (parsed.has("time")) {
    HQL_ASSIGN(time, backup::parse_time(parsed.get("time")));
    wish.moment.time = time;
  }
  if (parsed.has("index"))
    wish.moment.index = base::Index(static_cast<std::uint64_t>(parsed.number("index", 0, 1, INT64_MAX)));
  wish.progress = [](const std::string& what) { std::fprintf(stderr, "%s\n", what.c_str()); };
  return wish;
}

base::Status check_with_sqlite(const std::string& path) {
  sqlite3* db = nullptr;
  std::string found;
  int rc = sqlite3_open_v2(path.c_str(), &db, SQLITE_OPEN_READONLY, nullptr);
  if (rc == SQLITE_OK)
    rc = sqlite3_exec(
        db, "PRAGMA integrity_check",
        [](void* out, int, char** values, char**) {
          static_cast<std::string*>(out)->append(values[0] != nullptr ? values[0] : "").append("\n");
          return 0;
        },
        &found, nullptr);
  if (rc != SQLITE_OK) found = sqlite3_errmsg(db);
  sqlite3_close(db);
  return found == "ok\n" ? base::ok() : base::Status(base::make_error(Code::kCorrupt, path + ": " + found));
}

// What a restore would do.
base::Status explain(backup::Store& store, const backup::Keys& keys, const std::string& folder,
                     const backup::RestoreWish& wish) {
  HQL_ASSIGN(plan, backup::plan_restore(base::posix_env(), store, folder, wish));
  const auto& rows = plan.backup.catalogue.rows;
  // Only the log can tell whether the database was created after the backup.
  if (std::none_of(rows.begin(), rows.end(), [&](const auto& row) { return row.name == wish.database; }))
    HQL_TRY(backup::restore(base::posix_env(), store, keys, folder, wish));
  std::printf("from      %s\nbackup    %s, of %s\n", store.name().c_str(), plan.backup.id.c_str(),
              backup::time_text(plan.backup.made).c_str());
  for (const node::CatalogueRow& row : rows)
    std::printf("database  %s, %llu bytes\n", row.name.c_str(),
                static_cast<unsigned long long>(row.size) * row.page_size);
  if (!plan.log.empty())
    std::printf("log       up to entry %llu, in %zu pieces\n", static_cast<unsigned long long>(plan.last().value),
                plan.log.size());
  std::printf("nothing was written (--dry-run)\n");
  return {};
}

// SQLite would apply the journal of an earlier database of this name to the restored one.
base::Status refuse_journals(const std::string& out) {
  for (const char* const suffix : {"-wal", "-journal"}) {
    const std::string path = out + suffix;
    HQL_ASSIGN(there, base::posix_env().exists(path));
    if (there)
      return base::make_error(Code::kExists, "\"" + path +
                                                 "\" is left of another database, and would damage the restored one; "
                                                 "move it away, or give another name with -o");
  }
  return {};
}

base::Status restore(const Parsed& parsed, const node::Config& config, const std::string& out) {
  base::Env& env = base::posix_env();
  if (!parsed.has("dry-run")) HQL_TRY(refuse_journals(out));
  HQL_ASSIGN(wish, wish_of(parsed, config));
  HQL_ASSIGN(store, store_of(config, parsed.get("from")));
  HQL_ASSIGN(keys, backup::Keys::parse(config.enc_keys, config.enc_key_active));
  const std::string folder = out + ".restoring-" + base::hex16(env.random());
  HQL_TRY(env.make_dir(folder));
  base::Status done = base::ok();
  if (parsed.has("dry-run")) {
    done = explain(*store, keys, folder, wish);
  } else {
    const auto restored = backup::restore(env, *store, keys, folder, wish);
    done = restored ? base::ok() : base::Status(restored.error());
    if (done && parsed.has("integrity-check")) done = check_with_sqlite(restored->files.front().second);
    if (done) done = env.rename(restored->files.front().second, out);
    if (done)
      std::printf("%s: %s as it was at %s, entry %llu\n", out.c_str(), wish.database.c_str(),
                  backup::time_text(restored->time).c_str(),
                  static_cast<unsigned long long>(restored->catalogue.at.index.value));
  }
  if (done && !config.embedded() && !is_server(config, parsed.get("from")) && wish.id.empty() && !wish.moment.index)
    std::fprintf(
        stderr,
        "warning: unless all nodes share the %s, another node may have a later state; look at the last leader too\n",
        store->name().c_str());
  static_cast<void>(backup::empty_folder(env, folder));
  static_cast<void>(env.remove(folder));
  return done;
}

void print_backups(const Json& rows) {
  std::printf("%-32s %-7s %-25s %12s %12s\n", "id", "target", "time", "index", "bytes");
  for (const Json& row : rows)
    std::printf("%-32s %-7s %-25s %12llu %12llu\n", row.value("id", "").c_str(), row.value("target", "").c_str(),
                row.value("time", "").c_str(), static_cast<unsigned long long>(row.value("index", std::uint64_t{0})),
                static_cast<unsigned long long>(row.value("bytes", std::uint64_t{0})));
}

}  // namespace

int run_backup(const Parsed& parsed) {
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  const bool lists = parsed.has("list");
  const auto reply = ask(*config, {lists ? ext::Op::kBackups : ext::Op::kBackup}, kBackupMs);
  if (!reply) return report(reply.error());
  const std::string text(base::text_of(*reply));
  if (!lists || parsed.has("json")) {
    std::printf("%s\n", text.c_str());
  } else {
    const auto rows = base::read_json(text, "the list of backups");
    if (!rows) return report(rows.error());
    print_backups(*rows);
  }
  return kOk;
}

int run_restore(const Parsed& parsed) {
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  const std::string out = parsed.get("output");
  if (out.empty()) return usage_error(*parsed.command, "-o FILE is wanted: the file to write");
  if (!parsed.has("dry-run") && ::access(out.c_str(), F_OK) == 0) {
    if (parsed.has("if-not-exists")) return kOk;
    return report(base::make_error(Code::kExists, "\"" + out + "\" exists; remove it, or give another name with -o"));
  }
  const auto restored = restore(parsed, *config, out);
  return restored ? int{kOk} : report(restored.error());
}

}  // namespace cli
