// exec: SQL about the node. It runs in this process, over the node's own file, so it needs no quorum and no thread of the node.
// That is SQL which calls scalar hql_* functions, or which reads hql_* tables and nothing of the database.
#include <strings.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <nlohmann/json.hpp>
#include <set>
#include <string_view>

#include "base/os/posix_env.h"
#include "cli/command.h"
#include "cli/host.h"
#include "client/rpc/queries.h"
#include "exec/connection.h"
#include "exec/json.h"
#include "exec/rows.h"
#include "exec/sandbox/sandbox.h"
#include "exec/sandbox/script_line.h"
#include "exec/sandbox/sql_outline.h"
#include "pages/tx.h"

namespace cli {
namespace {

constexpr std::uint32_t kCatchUpMs = 1000;
constexpr int kInstructionsPerLook = 10'000;

// What a text uses.
struct Uses {
  bool calls = false;  // a scalar hql_* function
  std::set<std::string> functions;
  std::set<std::string> tables;  // also views, table-valued functions and the names of WITH

  void note(const exec::Sandbox::Action& action) {
    if (action.code == SQLITE_READ) tables.insert(action.one);
    if (action.code == SQLITE_PRAGMA) tables.insert("pragma_");
    if (action.code == SQLITE_FUNCTION) functions.insert(action.two);  // as it was registered
    // hql_start() would begin a second node, in this process.
    calls = calls || (action.code == SQLITE_FUNCTION && ::strncasecmp(action.two, "hql_", 4) == 0 &&
                      ::strcasecmp(action.two, "hql_start") != 0);
  }
  // Whether a table's name begins with one of these.
  [[nodiscard]] bool reads(std::initializer_list<std::string_view> beginnings) const {
    for (const std::string& table : tables)
      for (const std::string_view each : beginnings)
        if (::strncasecmp(table.c_str(), each.data(), each.size()) == 0) return true;
    return false;
  }
  [[nodiscard]] bool calls_any(std::initializer_list<const char*> names) const {
    return std::any_of(names.begin(), names.end(), [this](const char* name) { return functions.contains(name); });
  }

  [[nodiscard]] bool reads_shared_state() const {
    return calls_any({"hql_cache_get", "hql_cache_ttl", "hql_counter_get", "hql_export"}) ||
           reads({"hql_members", "hql_databases", "hql_cache", "hql_counters", "hql_locks", "hql_topics"});
  }

  [[nodiscard]] bool reads_database(sqlite3* db) const {
    if (reads({"sqlite_", "pragma_", "dbstat", "hql_migrations", "hql_query"})) return true;
    return !std::all_of(tables.begin(), tables.end(), [db](const std::string& table) {
      const auto count = ask_sql(db, "SELECT count(*) FROM sqlite_master WHERE name = ?1 COLLATE NOCASE", table);
      return count && *count == "0";
    });
  }
};

// Also without the file, the functions mean that database and no other.
base::Result<base::Connection> attach(const node::Config& config, const std::string& name,
                                      std::optional<long> timeout_ms) {
  HQL_TRY(pages::valid_database_name(name));  // so it needs no quoting
  const std::string file = config.data_dir + "/db/" + name;
  HQL_ASSIGN(db, open_host(::access(file.c_str(), R_OK) == 0 ? read_only_uri(file) : ":memory:"));
  const std::string timeout = timeout_ms ? ",\"timeout_ms\":" + std::to_string(*timeout_ms) : "";
  const std::string remote = "SELECT hql_remote('unix:' || ?1, '{\"db\":\"" + name + "\"" + timeout + "}')";
  HQL_TRY(ask_sql(db.get(), remote.c_str(), config.data_dir));
  // A launcher warns of a program that closes the file without having opened its -shm (cli/run/node_file_use.h).
  static_cast<void>(ask_sql(db.get(), "PRAGMA schema_version"));
  return std::move(db);
}

struct CompiledRead {
  base::Compiled statement;
  std::string_view rest;  // of the script, from this statement on
};

// The statements with their values bound. None: one of them writes, or its values are wrong. An error: one does not compile.
base::Result<std::vector<CompiledRead>> compile_reads(exec::Sandbox& sandbox, const exec::Statement& source) {
  std::vector<CompiledRead> statements;
  exec::TextValues values(source);
  const char* at = source.sql.c_str();
  for (const char* const end = at + source.sql.size(); !exec::is_blank({at, end});) {
    const std::string_view rest(at, end);
    HQL_ASSIGN(statement, sandbox.next(at));
    if (!statement || sqlite3_stmt_readonly(statement.get()) == 0 || !values.bind(statement.get(), {at, end}))
      return std::vector<CompiledRead>();
    statements.push_back({std::move(statement), rest});
  }
  return statements;
}

// Waits for every acknowledged write. A node without a quorum gets little time: its operator wants to see what it has.
base::Status catch_up(const node::Config& config, const std::string& database, long timeout_ms) {
  HQL_ASSIGN(status, rpc::brief_status(asker(config, timeout_ms)));
  const bool has_quorum = !status["leader_id"].is_null() && status["quorum"]["reachable"] >= status["quorum"]["needed"];
  const auto time_ms = static_cast<std::uint32_t>(has_quorum ? timeout_ms : std::min<long>(timeout_ms, kCatchUpMs));
  const rpc::Op wait = database.empty() ? rpc::Op::kBarrier : rpc::Op::kWaitReadable;
  HQL_TRY(asker(config, time_ms)({wait, database, rpc::kAcknowledged.value, time_ms}));
  return {};
}

// As the executor answers a request of that kind.
base::Result<std::string> run_reads(exec::Sandbox& sandbox, const std::vector<CompiledRead>& statements,
                                    exec::RequestKind kind) {
  const bool listed = kind != exec::RequestKind::kReturning;
  base::JsonText json;
  if (listed) json.begin_array();
  for (const CompiledRead& each : statements) {
    const base::Compiled& statement = each.statement;
    if (listed) json.begin_object().key("rows_changed").raw("0").key("last_rowid").raw("0").key("rows");
    json.begin_array();
    const auto ran = sandbox.run(statement.get(), [&] {
      exec::write_row(json, statement.get());
      return base::ok();
    });
    if (!ran && statements.size() > 1)
      return exec::with_script_line(restore_code(ran.error()), statements.front().rest, each.rest);
    if (!ran) return restore_code(ran.error());
    json.end_array();
    if (listed) json.end_object();
  }
  if (listed) json.end_array();
  return json.take();
}

}  // namespace

// SQL that needs a table does not compile on an empty database.
bool uses_own_database(const exec::Statement& source, const std::set<std::string>& others) {
  auto db = ::strcasestr(source.sql.c_str(), "hql_") != nullptr
                ? open_host()
                : exec::open_connection(":memory:", SQLITE_OPEN_READWRITE);
  if (!db) return true;
  Uses uses;
  const auto note = [&uses](const exec::Sandbox::Action& action, const std::string&) {
    uses.note(action);
    return action.code == SQLITE_PRAGMA ? SQLITE_DENY : SQLITE_OK;  // some act while they compile
  };
  exec::Sandbox sandbox(std::move(*db), {exec::Confined::kOperator, note, [] { return base::ok(); }});
  static_cast<void>(compile_reads(sandbox, source));  // as in exec_here()
  uses.tables.clear();
  const auto reads = compile_reads(sandbox, source);
  if (!reads || reads->empty() || uses.reads_database(sandbox.db())) return true;
  // These two have the option `db`.
  if (uses.calls_any({"hql_execute_opts", "hql_restore"}) &&
      std::none_of(others.begin(), others.end(), [&source](const std::string& name) {
        return source.sql.find('"' + name + '"') != std::string::npos;
      }))
    return true;
  return uses.calls_any({"hql_execute", "hql_execute_returning", "hql_txn", "hql_batch", "hql_submit", "hql_migrate"});
}

base::Result<std::optional<std::string>> exec_here(const node::Config& config, const std::string& name,
                                                   const exec::Request& request, std::optional<long> timeout_ms) {
  const std::optional<std::string> not_here;
  const exec::Statement& source = request.statements.front();
  if (::strcasestr(source.sql.c_str(), "hql_") == nullptr || exec::has_transaction_control(source.sql)) return not_here;
  const long limit_ms = timeout_ms.value_or(config.commit_timeout_ms);
  if (exec::may_read_schema(source.sql)) HQL_TRY(find_database(config, name, vfs::Purpose::kUse, limit_ms).exists());
  Uses uses;
  const auto note = [&uses](const exec::Sandbox::Action& action, const std::string&) {
    uses.note(action);
    return SQLITE_OK;
  };
  base::Micros deadline = INT64_MAX;
  const auto in_time = [&deadline]() -> base::Status {
    if (base::now() <= deadline) return {};
    return base::make_error(base::Code::kTimeout, "the statement ran longer than its limit (--timeout)");
  };
  std::optional<exec::Sandbox> sandbox;
  base::Result<std::vector<CompiledRead>> statements = std::vector<CompiledRead>();
  const auto compile = [&]() -> base::Status {
    statements = std::vector<CompiledRead>();
    HQL_ASSIGN(db, attach(config, name, timeout_ms));
    sandbox.emplace(std::move(db), exec::Sandbox::Policy{exec::Confined::kOperator, note, in_time});
    // The first use of a table-valued function looks like a read of sqlite_master.
    static_cast<void>(compile_reads(*sandbox, source));
    uses.tables.clear();
    statements = compile_reads(*sandbox, source);
    return {};
  };
  const auto runs_here = [&] {
    return !statements->empty() && (uses.calls || (uses.reads({"hql_"}) && !uses.reads_database(sandbox->db())));
  };
  HQL_TRY(compile());
  if (statements && !runs_here()) return not_here;
  // The node may still lack the table, or the whole file.
  const bool reads_database = !statements || uses.reads_database(sandbox->db());
  const auto fresh =
      reads_database || uses.reads_shared_state() ? catch_up(config, reads_database ? name : "", limit_ms) : base::ok();
  if (reads_database) HQL_TRY(compile());
  if (!statements || !runs_here()) return not_here;  // the node tells what is wrong
  if (!fresh) std::fprintf(stderr, "warning: this node's view may be out of date: %s\n", fresh.error().message.c_str());
  // These write with plain SQL, which would wait commit_timeout_ms for a quorum.
  if (timeout_ms && uses.calls_any({"hql_migrate", "hql_import"}))
    HQL_TRY(asker(config, limit_ms)({.op = rpc::Op::kBarrier, .timeout_ms = static_cast<std::uint32_t>(limit_ms)}));
  // A function such as hql_backup() takes the time that it needs.
  if (timeout_ms || !uses.calls) deadline = base::now() + limit_ms * base::kMillisecond;
  const auto interrupter = exec::set_progress_handler(
      sandbox->db(), kInstructionsPerLook,
      [](void* end) noexcept { return base::now() > *static_cast<base::Micros*>(end) ? 1 : 0; }, &deadline);
  const exec::Interrupter::Scope scope(interrupter.get());
  HQL_ASSIGN(json, run_reads(*sandbox, *statements, request.kind));
  return std::optional(std::move(json));
}

}  // namespace cli
