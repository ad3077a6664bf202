// restore: makes a plain SQLite file from a backup. It needs no node, only the configuration that says where backups are.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/os/named_file.h"
#include "base/os/posix_env.h"
#include "base/text/recovery_time.h"
#include "base/text/utc_time.h"
#include "cli/backup_store.h"
#include "cli/command.h"
#include "cli/default_database.h"
#include "cli/host.h"
#include "cli/node_files.h"
#include "cli/progress_line.h"
#include "exec/damage.h"
#include "server/audit/operation.h"
#include "server/audit/record.h"
#include "server/backup/restore/hiqlite_source.h"
#include "server/backup/restore/restorer.h"
#include "server/backup/settings.h"
#include "server/backup/work_folder.h"

namespace cli {
namespace {

using base::Code;
using base::Result;
using base::Status;

std::atomic<bool> g_interrupted{false};

// The first signal ends the restore, which removes its files. A second one ends the process.
void end_on_signals() {
  struct sigaction action {};
  action.sa_handler = [](int) { g_interrupted = true; };
  action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
  for (const int number : {SIGINT, SIGTERM}) ::sigaction(number, &action, nullptr);
}

Result<backup::RestoreWish> wish_of(const Parsed& parsed, const node::Config& config) {
  backup::RestoreWish wish;
  wish.id = parsed.get("id");
  wish.database = parsed.get("db", config.filename_db);
  HQL_TRY(pages::valid_database_name(wish.database));
  if (parsed.has("time")) {
    HQL_ASSIGN(time, base::parse_time(parsed.get("time")));
    wish.moment.time = time;
  }
  if (parsed.has("index"))
    wish.moment.index = base::Index(static_cast<std::uint64_t>(parsed.number("index", 0, 1, INT64_MAX)));
  wish.cluster = backup::parse_cluster(parsed.get("cluster")).value_or(0);
  if (parsed.has("cluster") && wish.cluster == 0)
    return base::make_error(Code::kArgument,
                            "--cluster \"" + parsed.get("cluster") +
                                "\": expected the 16 digits of a cluster, as hiqlite backup --list shows them");
  wish.own = cluster_of(base::posix_env(), config.data_dir);
  return wish;
}

void warn(const std::vector<std::string>& texts, const char* more = "") {
  for (const std::string& text : texts) std::fprintf(stderr, "warning: %s%s\n", text.c_str(), more);
}

Result<backup::Restored> restore_into(const std::string& folder, backup::Catalog& catalog,
                                      const backup::RestoreWish& wish) {
  ProgressLine line;
  const auto show = [&](const backup::Progress& progress) -> Status {
    line.show(progress.what, progress.done, progress.total);
    return g_interrupted ? base::make_error(Code::kStopped, "interrupted") : base::ok();
  };
  return backup::restore(base::posix_env(), catalog.store(), catalog.keys(), folder, wish, {show, {}});
}

// What a restore would do.
Status explain(backup::Catalog& catalog, const std::string& folder, const backup::RestoreWish& wish) {
  HQL_ASSIGN(inventory, catalog.list());
  HQL_ASSIGN(plan, backup::plan_restore(catalog, inventory, wish));
  const backup::Manifest& manifest = *plan.backup.manifest;
  const auto& rows = manifest.catalogue.rows;
  // Only the log can tell whether the database was created after the backup.
  if (std::none_of(rows.begin(), rows.end(), [&](const auto& row) { return row.name == wish.database; }))
    HQL_TRY(restore_into(folder, catalog, wish));
  warn(plan.notes);
  std::printf("from      %s\ncluster   %s\nbackup    %s, of %s\n", catalog.store().name().c_str(),
              base::hex16(manifest.cluster).c_str(), manifest.id.c_str(),
              base::time_text(backup::rounded_up(manifest.made)).c_str());
  for (const node::CatalogueRow& row : rows)
    std::printf("database  %s, %llu bytes\n", row.name.c_str(),
                static_cast<unsigned long long>(row.size) * row.page_size);
  if (!plan.log.empty())
    std::printf("log       up to index %llu, in %zu pieces%s\n",
                static_cast<unsigned long long>(wish.moment.index.value_or(plan.last()).value), plan.log.size(),
                wish.moment.time ? "; those after the time are not fetched" : "");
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

bool is_piped(const Parsed& parsed) { return parsed.get("output") == "-"; }

// Says what the output is.
void announce_output(const Parsed& parsed, const std::string& what) {
  const std::string name = is_piped(parsed) ? "standard output" : parsed.get("output");
  std::fprintf(is_piped(parsed) ? stderr : stdout, "%s: %s\n", name.c_str(), what.c_str());
}

// The work folder is removed first. So a signal may end the process, as it ends any other writer to a pipe.
Status send_to_standard_output(const std::string& path) {
  HQL_ASSIGN(file, base::posix_env().open(path, base::OpenMode::kReadOnly));
  backup::remove_work_folder(base::posix_env(), std::filesystem::path(path).parent_path());
  for (const int number : {SIGINT, SIGTERM}) std::signal(number, SIG_DFL);
  if (g_interrupted) return base::make_error(Code::kStopped, "interrupted");
  base::Bytes part(std::size_t{1} << 20);
  for (std::uint64_t at = 0;;) {
    HQL_ASSIGN(size, file->read(at, part));
    if (size == 0) return {};
    if (std::fwrite(part.data(), 1, size, stdout) != size || std::fflush(stdout) != 0)
      return base::make_error(errno == ENOSPC ? Code::kFull : Code::kIo,
                              std::string("standard output: ") + std::strerror(errno));
    at += size;
  }
}

// Makes the work file `path` the output.
Status put_in_place(const Parsed& parsed, const std::string& path, const std::string& database) {
  const std::string out = parsed.get("output");
  if (parsed.has("integrity-check")) {
    use_sqlite();
    HQL_TRY(exec::check_file(path, database));
  }
  if (is_piped(parsed)) return send_to_standard_output(path);
  return base::replace_file(out,
                            [&](const std::string& temporary) { return base::posix_env().rename(path, temporary); });
}

Status write_file(const Parsed& parsed, backup::Catalog& catalog, const std::string& folder,
                  const backup::RestoreWish& wish) {
  HQL_ASSIGN(restored, restore_into(folder, catalog, wish));
  HQL_TRY(put_in_place(parsed, restored.files.front().second, wish.database));
  warn(restored.damage, "; this restore did without it, and is complete");
  warn(restored.notes);
  announce_output(parsed, wish.database + " as it was at " + base::time_text(restored.time) + ", index " +
                              std::to_string(restored.catalogue.at.index.value));
  return {};
}

bool is_file(const std::string& from) {
  std::error_code missing;
  return from != "local" && from != "s3" && std::filesystem::is_regular_file(from, missing);
}

Result<backup::HiqliteSource> hiqlite_source(const node::Config& config, const std::string& from,
                                             const std::string& id) {
  if (is_file(from) && !id.empty())
    return base::make_error(Code::kArgument, "--from \"" + from + "\" is one backup; leave --id out");
  if (is_file(from)) return backup::HiqliteSource::file(from, g_interrupted);
  if (is_server(config, from)) return backup::HiqliteSource::object(config, id, g_interrupted);
  const std::string folder = from.empty() || from == "local" ? backup::backup_folder(config) : from;
  return backup::HiqliteSource::file(folder + "/" + id, g_interrupted);
}

Status restore_of_hiqlite(const Parsed& parsed, const node::Config& config, const backup::Keys& keys,
                          const std::string& folder, const backup::RestoreWish& wish) {
  HQL_TRY(backup::names_only_a_backup(wish));
  HQL_ASSIGN(source, hiqlite_source(config, parsed.get("from"), wish.id));
  const std::string name = wish.id.empty() ? parsed.get("from") : wish.id;
  if (parsed.has("dry-run")) {
    HQL_TRY(source.probe(keys));
    std::printf("backup    %s, of Hiqlite\nnothing was written (--dry-run)\n", name.c_str());
    return {};
  }
  HQL_ASSIGN(path, source.fetch(base::posix_env(), keys, folder));
  HQL_TRY(put_in_place(parsed, path, name));
  announce_output(parsed, "the database of " + name + ", a backup of Hiqlite");
  return {};
}

// A new machine has only the backup to tell the databases. If that cannot be read, the restore itself says why.
DatabaseNames databases_to_restore(const node::Config& config, backup::Catalog& catalog,
                                   const backup::RestoreWish& wish) {
  DatabaseNames names = databases_on_disk(config);
  const auto inventory = catalog.list();
  const auto plan = inventory ? backup::plan_restore(catalog, *inventory, wish) : inventory.error();
  if (plan)
    for (const node::CatalogueRow& row : plan->backup.manifest->catalogue.rows) names.insert(row.name);
  return names;
}

Status restore_of_ours(const Parsed& parsed, const node::Config& config, const backup::Keys& keys,
                       const std::string& folder, const backup::RestoreWish& wish) {
  HQL_ASSIGN(store, store_of(config, parsed.get("from"), &g_interrupted));
  backup::Catalog catalog(*store, keys);
  if (!parsed.has("db")) warn_of_default_database(config, databases_to_restore(config, catalog, wish));
  HQL_TRY(parsed.has("dry-run") ? explain(catalog, folder, wish) : write_file(parsed, catalog, folder, wish));
  if (!config.embedded() && !is_server(config, parsed.get("from")) && wish.id.empty() && !wish.moment.index)
    warn({"unless all nodes share the " + store->name() +
          ", another node may have a later state; look at the last leader too"});
  return {};
}

Status restore(const Parsed& parsed, const node::Config& config, const std::string& out) {
  base::Env& env = base::posix_env();
  if (!parsed.has("dry-run") && !is_piped(parsed)) HQL_TRY(refuse_journals(out));
  HQL_ASSIGN(wish, wish_of(parsed, config));
  if (const std::string doubt = base::recovery_time_warning(parsed.get("time"), env.wall_clock()); !doubt.empty())
    warn({doubt});
  HQL_ASSIGN(keys, backup::Keys::parse(config.enc_keys, config.enc_key_active));
  end_on_signals();
  const char* const given = std::getenv("TMPDIR");
  const std::string temporary = given != nullptr && *given != '\0' ? given : "/var/tmp";  // /tmp may be in memory
  const backup::WorkFolder work((is_piped(parsed) ? temporary + "/hiqlite" : out) + ".restoring-" +
                                base::hex16(env.random()));
  if (const Status made = env.make_dir(work.path()); !made)
    return base::make_error(made.error().code, (is_piped(parsed) ? "TMPDIR \"" + temporary : "-o \"" + out) +
                                                   "\": its folder is missing, full or not writable (" +
                                                   made.error().message + ")");
  const bool is_of_hiqlite = backup::is_hiqlite_backup_name(wish.id) || is_file(parsed.get("from"));
  Status done = (is_of_hiqlite ? restore_of_hiqlite : restore_of_ours)(parsed, config, keys, work.path(), wish);
  if (!done && g_interrupted)
    return base::make_error(Code::kStopped, "the restore was interrupted; nothing was written");
  return done;
}

Status audited_restore(const Parsed& parsed, const node::Config& config, const std::string& out) {
  audit::Entry entry{"restore"};
  entry.with("command", "restore").with("database", parsed.get("db", config.filename_db)).with("file", out);
  for (const char* const option : {"id", "from", "cluster", "time", "index"}) entry.with(option, parsed.get(option));
  audit::Operation operation([&config](audit::Entry each) { audit::record(config, std::move(each)); },
                             std::move(entry));
  operation.start();
  Status restored = restore(parsed, config, out);
  operation.end_with(restored);
  return restored;
}

}  // namespace

int run_restore(const Parsed& parsed) {
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  const std::string out = parsed.get("output");
  if (out.empty()) return usage_error(*parsed.command, "-o FILE is required: the file to write");
  if (!parsed.has("dry-run") && is_piped(parsed) && ::isatty(STDOUT_FILENO) == 1)
    return usage_error(*parsed.command, "a SQLite file is not for the terminal; use a pipe, or -o FILE");
  if (!parsed.has("dry-run") && !is_piped(parsed) && ::access(out.c_str(), F_OK) == 0) {
    if (parsed.has("if-not-exists")) return kOk;
    return report(base::make_error(Code::kExists, "\"" + out + "\" exists; remove it, or give another name with -o"));
  }
  const auto restored = (parsed.has("dry-run") ? restore : audited_restore)(parsed, *config, base::follow_links(out));
  return restored ? int{kOk} : report(restored.error());
}

}  // namespace cli
