// See session.h.
#include "cli/transfer/session.h"

#include <cstdio>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/error_text.h"
#include "cli/default_database.h"
#include "cli/host.h"
#include "cli/progress_line.h"
#include "cli/run/reset.h"
#include "client/rpc/queries.h"
#include "pages/tx.h"
#include "server/audit/operation.h"
#include "server/audit/record.h"
#include "server/http/copy_file.h"
#include "server/start/protection.h"

namespace cli {
namespace {

constexpr base::Micros kQuiet = base::kSecond / 2;  // shorter work shows no progress

// SQLite keeps only the code of an error of the VFS.
base::Error with_own_text(sqlite3* host, const base::Error& error) {
  if (error.code == base::Code::kSql && error.sqlite_code == SQLITE_BUSY) {
    const auto text = ask_sql(host, "SELECT hql_last_error()");
    return {error.code, error.message + (text ? base::lock_holder_in(*text) : ""), error.sqlite_code};
  }
  for (int i = 0; error.code == base::Code::kSql && i < base::code_count(); ++i) {
    const base::Code code = base::code_at(i);
    if (base::extended_code(code) != error.sqlite_code || code == base::Code::kSql) continue;
    const auto text = ask_sql(host, "SELECT hql_last_error()");
    const base::Error known = restore_code({base::Code::kSql, text ? *text : "", error.sqlite_code});
    return known.code == code ? known : base::make_error(code, std::string(base::code_info(code).meaning));
  }
  return error;
}

// `hiqlite leave` exports too. A query may hold data, so the entry says only that there was one.
audit::Entry audit_entry_of(const Parsed& parsed, const std::string& database) {
  const bool imports = parsed.command->run == run_import;
  audit::Entry entry{imports ? "import" : "export"};
  entry.with("command", parsed.command->name).with("database", database).with("table", parsed.get("table"));
  if (imports) return entry.with("file", parsed.words.front()).with("replace", parsed.has("replace") ? "true" : "");
  if (parsed.command->run == run_export)
    return entry.with("file", parsed.get("output", "-")).with("query", parsed.has("query") ? "true" : "");
  std::string paths;
  for (const auto& [option, value] : parsed.every)
    if (option == "db") paths.append(paths.empty() ? "" : " ").append(value);
  return entry.with("file", paths);
}

base::Result<std::string> work_with(sqlite3* host, const node::Config& config, const Parsed& parsed,
                                    const std::function<base::Result<std::string>(Session&)>& work) {
  const http::CopyFile spare(config.data_dir);
  Session session{config, {parsed.get("db", config.filename_db)}, {}, spare.path()};
  HQL_TRY(pages::valid_database_name(session.place.database));
  const auto timeout_ms = static_cast<std::uint32_t>(config.commit_timeout_ms);
  const rpc::AskNode ask = patient_asker(config.data_dir, timeout_ms);
  if (const auto fresh = parsed.has("local")
                             ? base::Index()
                             : rpc::wait_readable(ask, {session.place.database}, rpc::kAcknowledged, timeout_ms);
      !fresh)
    return base::make_error(
        fresh.error().code,
        fresh.error().message + (parsed.command->run == run_export ? "; --local exports what this node has" : ""));
  const vfs::Purpose purpose = parsed.command->run == run_import ? vfs::Purpose::kImport : vfs::Purpose::kUse;
  HQL_ASSIGN(exists, rpc::find_database(ask, session.place.database, purpose, timeout_ms).exists());
  session.place.exists = exists;
  if (!parsed.has("db")) warn_of_default_database(config, databases_on_disk(config));
  ProgressLine line;
  session.clear_progress = [&line] { line.clear(); };
  session.supervisor.began = base::now();
  session.supervisor.lock = {base::Micros{config.commit_timeout_ms} * base::kMillisecond, "commit_timeout_ms"};
  session.supervisor.explain = [host](const base::Error& error) { return with_own_text(host, error); };
  session.supervisor.progress = [&](const char* step, std::uint64_t done, std::uint64_t total) {
    if (session.is_large || base::now() > session.supervisor.began + kQuiet) line.show(step, done, total);
  };
  if (parsed.has("preview")) return work(session);
  audit::Operation audited([&config](audit::Entry entry) { audit::record(config, std::move(entry)); },
                           audit_entry_of(parsed, session.place.database));
  audited.start();
  auto said = work(session);
  audited.end_with(said);
  return said;
}

}  // namespace

int run_session(const Parsed& parsed, const std::function<base::Result<std::string>(Session&)>& work) {
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  warn_of_embedded_node(parsed, *config);
  wait_for_resets(config->data_dir);
  server::declare_starter(server::Starter::kCommand);
  const auto host = open_host();
  if (!host) return report(host.error());
  const base::Status started = start_or_attach(host->get(), parsed);
  if (!started && started.error().code == base::Code::kPermission)
    return report(
        base::make_error(base::Code::kPermission, "only the user of the node can " + std::string(parsed.command->name) +
                                                      " here; use runuser, or HTTP (" + started.error().message + ")"));
  if (!started) return report(started.error());
  const auto said = work_with(host->get(), *config, parsed, work);
  const auto stopped = ask_sql(host->get(), "SELECT hql_stop()");
  if (!stopped) report(stopped.error());
  if (!said) return report(said.error());
  std::fputs(said->c_str(), stderr);
  if (stopped || parsed.command->run != run_import || parsed.has("preview")) return kOk;
  std::fputs("hiqlite: the import is committed, and only the stop has failed; do not repeat the import\n", stderr);
  return kFailed;
}

}  // namespace cli
