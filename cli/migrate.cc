// migrate: applies SQL files, by hql_migrate() in this process: it attaches to the node that runs, or runs the node meanwhile.

#include <cstdio>
#include <cstdlib>
#include <string>

#include "base/log.h"
#include "cli/command.h"
#include "cli/default_database.h"
#include "cli/host.h"
#include "cli/run/reset.h"
#include "exec/connection.h"
#include "server/start/protection.h"

namespace cli {
namespace {

// `timeout_ms`: for the write lock; 0: the default. It does not limit the first open, which may wait for the node's start.
base::Result<std::string> apply_folder(const std::string& database, const std::string& folder, long timeout_ms) {
  constexpr int kFlags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI;
  const std::string uri = exec::uri_of(database, {});
  auto db = exec::open_connection(uri, kFlags);
  if (db && timeout_ms != 0) db = exec::open_connection(uri + "&timeout_ms=" + std::to_string(timeout_ms), kFlags);
  return db ? ask_sql(db->get(), "SELECT hql_migrate(?1)", folder) : db.error();
}

int failed(const base::Error& error) {
  std::fprintf(stderr, "%s\n", base::to_string(error).c_str());
  return kFailed;
}

}  // namespace

int run_migrate(const Parsed& parsed) {
  if (parsed.words.empty()) return usage_error(*parsed.command, "the folder with the migration files is required");
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  // hql_migrate() writes its warnings to the log.
  if (base::parse_level(config->log_level) > base::Level::kWarn) ::setenv("HQL_LOG_LEVEL", "warn", 1);
  const long timeout_ms = parsed.has("timeout") ? parsed.number("timeout", 0, 1, kTimeoutMsMax) : 0;
  wait_for_resets(config->data_dir);
  server::declare_starter(server::Starter::kCommand);
  const auto host = open_host();
  if (!host) return failed(host.error());
  const base::Status started = start_or_attach(host->get(), parsed);
  if (!started) return failed(started.error());
  if (!parsed.has("db")) warn_of_default_database(*config, databases_on_disk(*config));
  const auto applied = apply_folder(parsed.get("db", config->filename_db), parsed.words[0], timeout_ms);
  const auto stopped = ask_sql(host->get(), "SELECT hql_stop()");
  if (!stopped) failed(stopped.error());
  if (!applied) return failed(applied.error());
  std::printf("%s applied\n", applied->c_str());
  if (!stopped) std::fputs("hiqlite: the migrations are committed, and only the stop has failed\n", stderr);
  return stopped ? kOk : kFailed;
}

}  // namespace cli
