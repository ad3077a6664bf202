// exec: SQL about the node. It runs in this process, over the node's own file, so it needs no quorum and no thread of the node.
// That is SQL which calls scalar hql_* functions, or which reads hql_* tables and nothing of the database.
#include <strings.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <set>
#include <string_view>

#include "base/os/posix_env.h"
#include "cli/command.h"
#include "cli/host.h"
#include "exec/json.h"
#include "exec/rows.h"
#include "exec/sandbox/sandbox.h"
#include "exec/sandbox/script_line.h"
#include "exec/sandbox/sql_outline.h"
#include "ext/functions/lock_wait.h"
#include "pages/tx.h"

namespace cli {
namespace {

constexpr std::uint32_t kCatchUpMs = 1000;
constexpr int kInstructionsPerLook = 10'000;

// What a text uses.
struct Uses {
  bool calls = false;            // a scalar hql_* function
  std::set<std::string> tables;  // also views, table-valued functions and the names of WITH

  void note(const exec::Sandbox::Action& action) {
    if (action.code == SQLITE_READ) tables.insert(action.one);
    if (action.code == SQLITE_PRAGMA) tables.insert("pragma_");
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
  [[nodiscard]] bool reads_only_the_node(sqlite3* db) const {
    if (!reads({"hql_"}) || reads({"sqlite_", "pragma_", "dbstat", "hql_migrations", "hql_query"})) return false;
    return std::all_of(tables.begin(), tables.end(), [db](const std::string& table) {
      const auto count = ask_sql(db, "SELECT count(*) FROM sqlite_master WHERE name = ?1 COLLATE NOCASE", table);
      return count && *count == "0";
    });
  }
};

// Also without the file, the functions mean that database and no other.
base::Result<base::Connection> attach(const node::Config& config, const std::string& name) {
  HQL_TRY(pages::valid_database_name(name));  // so it needs no quoting
  const std::string file = config.data_dir + "/db/" + name;
  HQL_ASSIGN(db, open_host(::access(file.c_str(), R_OK) == 0 ? read_only_uri(file) : ":memory:"));
  const std::string remote = "SELECT hql_remote('unix:' || ?1, '{\"db\":\"" + name + "\"}')";
  HQL_TRY(ask_sql(db.get(), remote.c_str(), config.data_dir));
  return std::move(db);
}

struct CompiledRead {
  base::Compiled statement;
  std::string_view rest;  // of the script, from this statement on
};

// The statements with their values bound. None: one of them writes or is wrong; the node tells what is wrong.
std::vector<CompiledRead> compile_reads(exec::Sandbox& sandbox, const exec::Statement& source) {
  std::vector<CompiledRead> statements;
  exec::TextValues values(source);
  const char* at = source.sql.c_str();
  for (const char* const end = at + source.sql.size(); !exec::is_blank({at, end});) {
    const std::string_view rest(at, end);
    auto statement = sandbox.next(at);
    if (!statement || !*statement || sqlite3_stmt_readonly(statement->get()) == 0 ||
        !values.bind(statement->get(), {at, end}))
      return {};
    statements.push_back({std::move(*statement), rest});
  }
  return statements;
}

// Tables of replicated state have every acknowledged change, if a quorum answers.
void catch_up(const node::Config& config, const Uses& uses) {
  if (!uses.reads({"hql_members", "hql_databases", "hql_cache", "hql_counters", "hql_locks", "hql_topics"})) return;
  const auto index = ask(config, {.op = rpc::Op::kBarrier, .timeout_ms = kCatchUpMs}, kCatchUpMs);
  if (!index && exit_code(index.error().code) == kNoQuorumExit)
    std::fprintf(stderr, "warning: this node's view may be out of date: %s\n", index.error().message.c_str());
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

base::Result<std::optional<std::string>> exec_here(const node::Config& config, const std::string& name,
                                                   const exec::Request& request, std::optional<long> timeout_ms) {
  const std::optional<std::string> not_here;
  const exec::Statement& source = request.statements.front();
  if (::strcasestr(source.sql.c_str(), "hql_") == nullptr || exec::has_transaction_control(source.sql)) return not_here;
  if (timeout_ms) ::setenv(ext::kLockWaitVariable, std::to_string(*timeout_ms).c_str(), 1);
  if (exec::may_read_schema(source.sql))
    HQL_TRY(find_database(config, name, vfs::Purpose::kUse, timeout_ms.value_or(config.commit_timeout_ms)).exists());
  HQL_ASSIGN(db, attach(config, name));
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
  exec::Sandbox sandbox(std::move(db), {exec::Confined::kOperator, note, in_time});
  // The first use of a table-valued function looks like a read of sqlite_master.
  compile_reads(sandbox, source);
  uses.tables.clear();
  const std::vector<CompiledRead> statements = compile_reads(sandbox, source);
  if (statements.empty() || !(uses.calls || uses.reads_only_the_node(sandbox.db()))) return not_here;
  if (!uses.calls) catch_up(config, uses);
  // A function such as hql_backup() takes the time that it needs.
  if (timeout_ms || !uses.calls)
    deadline = base::now() + timeout_ms.value_or(config.commit_timeout_ms) * base::kMillisecond;
  const auto interrupter = exec::set_progress_handler(
      sandbox.db(), kInstructionsPerLook,
      [](void* end) noexcept { return base::now() > *static_cast<base::Micros*>(end) ? 1 : 0; }, &deadline);
  const exec::Interrupter::Scope scope(interrupter.get());
  HQL_ASSIGN(json, run_reads(sandbox, statements, request.kind));
  return std::optional(std::move(json));
}

}  // namespace cli
