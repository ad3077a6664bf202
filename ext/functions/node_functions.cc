// hql_start, hql_stop, hql_status and the other functions about the node itself (docs/reference/sql.md).
#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/build_commit.h"
#include "base/text/json.h"
#include "base/version.h"
#include "client/rpc/status_reply.h"
#include "client/rpc/wait_readable.h"
#include "exec/jail/jailed.h"
#include "exec/joining.h"
#include "ext/functions/access.h"
#include "ext/functions/caller.h"
#include "ext/functions/explain_writes.h"
#include "ext/functions/failed_commands.h"
#include "ext/functions/query_connections.h"
#include "ext/functions/sql_function.h"
#include "ext/lifecycle.h"
#include "ext/runtime.h"
#include "server/service/answers.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::Code;
using base::Json;
using base::Status;

constexpr std::uint32_t kHealthyMs = 30'000;
constexpr std::uint32_t kQuickMs = 5'000;

sqlite3* db_of(sqlite3_context* context) { return sqlite3_context_db_handle(context); }

// Sends a request whose reply is a number, and returns that number as the function's result.
Status give_number(sqlite3_context* context, const rpc::Call& request, std::uint32_t timeout_ms) {
  HQL_ASSIGN(reply, call(db_of(context), request, timeout_ms));
  HQL_ASSIGN(number, rpc::decode_number(reply));
  sqlite3_result_int64(context, static_cast<std::int64_t>(number));
  return {};
}

rpc::AskNode asker(sqlite3* db) {
  return [db](const rpc::Call& request) { return call(db, request, kQuickMs); };
}

base::Result<Json> status_of(sqlite3* db) { return rpc::brief_status(asker(db)); }

// hql_start([toml path or JSON]) -> node id
void fn_start(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_start", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_start([toml path or JSON])"));
    std::optional<std::string> config;
    if (arguments.has(0)) {
      HQL_ASSIGN(text, arguments.text(0, "config"));
      config = text;
    }
    HQL_ASSIGN(id, start_node(config));
    sqlite3_result_int64(context, static_cast<std::int64_t>(id.value));
    return {};
  });
}

// hql_stop([ms]) -> 1
void fn_stop(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_stop", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_stop([ms])"));
    HQL_ASSIGN(timeout, arguments.milliseconds(0, "ms", kQuickMs));
    close_query_connections();
    constexpr base::Micros kBackupGrace = 12 * base::kSecond;  // a launcher kills its node after 20 s
    HQL_TRY(stop_node(db_of(context), timeout, count == 0 ? kBackupGrace : 0));
    sqlite3_result_int(context, 1);
    return {};
  });
}

// hql_wait_healthy([ms]) -> 1
void fn_wait_healthy(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_wait_healthy", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_wait_healthy([ms])"));
    HQL_ASSIGN(timeout, arguments.milliseconds(0, "ms", kHealthyMs));
    HQL_TRY(call(db_of(context), {.op = rpc::Op::kWaitHealthy, .timeout_ms = timeout}, timeout));
    sqlite3_result_int(context, 1);
    return {};
  });
}

// hql_status(['brief']) -> JSON; "managed" is the database of this connection, or null
void fn_status(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    if (count == 1) {
      HQL_ASSIGN(form, Arguments("hql_status", count, values).text(0, "form"));
      if (form != "brief")
        return base::make_error(Code::kArgument,
                                "hql_status(): argument 1 (form): \"" + form + "\": expected 'brief', or no argument");
    }
    HQL_ASSIGN(json, (count == 1 ? rpc::brief_status : rpc::full_status)(asker(db_of(context))));
    const auto info = vfs::connection_info(db_of(context));
    if (info.managed) json["managed"] = info.name;
    give_text(context, base::dump_json(json));
    return {};
  });
}

// hql_is_leader() -> 0/1
void fn_is_leader(sqlite3_context* context, int, sqlite3_value**) noexcept {
  guarded(context, [&]() -> Status {
    HQL_ASSIGN(json, status_of(db_of(context)));
    sqlite3_result_int(context, json["role"] == "leader" ? 1 : 0);
    return {};
  });
}

// hql_leader() -> id or NULL
void fn_leader(sqlite3_context* context, int, sqlite3_value**) noexcept {
  guarded(context, [&]() -> Status {
    HQL_ASSIGN(json, status_of(db_of(context)));
    if (json["leader_id"].is_number()) sqlite3_result_int64(context, json["leader_id"].get<std::int64_t>());
    return {};
  });
}

// hql_debug() -> JSON: build, process and connection, for bug reports
void fn_debug(sqlite3_context* context, int, sqlite3_value**) noexcept {
  guarded(context, [&]() -> Status {
    const auto info = vfs::connection_info(db_of(context));
    Json json = {{"version", HQL_VERSION},
                 {"build_commit", base::build_commit()},
                 {"sqlite_version", sqlite3_libversion()},
                 {"sqlite_source_id", sqlite3_sourceid()},
                 {"threadsafe", sqlite3_threadsafe()},
                 {"pid", static_cast<std::int64_t>(::getpid())},
                 {"compiler", __VERSION__},
                 {"managed", info.managed ? Json(info.name) : Json(nullptr)},
                 {"holds_writer", info.holds_writer},
                 {"last_commit_index", info.last_commit.index.value}};
    const auto status = rpc::full_status(asker(db_of(context)));
    if (status) json["status"] = *status;
    if (!status) json["status_error"] = base::to_string(status.error());
    give_text(context, base::dump_json(json));
    return {};
  });
}

// hql_last_error() -> text or NULL: the last error of ours on this thread
void fn_last_error(sqlite3_context* context, int, sqlite3_value**) noexcept {
  guarded(context, [&]() -> Status {
    look_for_failed_commands(sqlite3_context_db_handle(context));
    const std::string& busy = vfs::last_busy_reason();
    const base::Error error = busy.empty() ? vfs::last_error() : base::make_error(base::Code::kBusy, busy);
    if (!error.message.empty()) give_text(context, base::to_string(error));
    return {};
  });
}

// hql_cancel(id) -> 1; 0: it has ended, or its commit has begun; NULL for NULL
void fn_cancel(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    constexpr std::uint32_t kAnswerMs = 5000;
    const Arguments arguments("hql_cancel", count, values);
    HQL_TRY(arguments.expect(1, 1, "hql_cancel(id)"));
    if (sqlite3_value_type(values[0]) == SQLITE_NULL) return {};  // the row of an unreachable node
    HQL_ASSIGN(id, arguments.text(0, "id"));
    HQL_ASSIGN(reply, call(sqlite3_context_db_handle(context), {.op = rpc::Op::kCancel, .text = id}, kAnswerMs));
    HQL_ASSIGN(cancelled, rpc::decode_number(reply));
    sqlite3_result_int(context, cancelled != 0 ? 1 : 0);
    return {};
  });
}

// hql_default_vfs(0/1[,name...]) -> the first argument
void fn_default_vfs(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_default_vfs", count, values);
    HQL_ASSIGN(on, arguments.integer(0, "on", 0, 1));
    std::vector<std::string> names;
    for (int i = 1; i < count; ++i) {
      HQL_ASSIGN(name, arguments.text(i, "name"));
      names.push_back(name);
    }
    if (!names.empty()) note_mappings();
    HQL_TRY(vfs::set_default_vfs(on == 1, names));
    sqlite3_result_int64(context, on);
    return {};
  });
}

// hql_transfer_leader([id]) -> leader
void fn_transfer_leader(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_transfer_leader", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_transfer_leader([id])"));
    std::uint64_t to = 0;
    if (arguments.has(0)) {
      HQL_ASSIGN(id, arguments.integer(0, "id", 1, 65535));
      to = static_cast<std::uint64_t>(id);
    }
    return give_number(context, {.op = rpc::Op::kTransfer, .number = to, .timeout_ms = kHealthyMs}, kHealthyMs);
  });
}

// hql_last_index() -> Raft index: the last one that this node has
// applied, or this connection's own last commit if that is later
void fn_last_index(sqlite3_context* context, int, sqlite3_value**) noexcept {
  guarded(context, [&]() -> Status {
    HQL_ASSIGN(json, status_of(db_of(context)));
    const auto own = static_cast<std::int64_t>(vfs::connection_info(db_of(context)).last_commit.index.value);
    sqlite3_result_int64(context, std::max(own, json["applied_index"].get<std::int64_t>()));
    return {};
  });
}

// A database that has stopped holds up only the connections that have it open, and those that have no database of the node.
Status give_readable(sqlite3_context* context, base::Index index, std::uint32_t timeout_ms) {
  sqlite3* const db = db_of(context);
  std::vector<std::string> databases = vfs::databases_of(db);
  if (std::string plain = opened_plainly(db); !plain.empty()) databases.push_back(std::move(plain));
  const auto ask = [db, timeout_ms](const rpc::Call& request) { return call(db, request, timeout_ms); };
  HQL_ASSIGN(reached, rpc::wait_readable(ask, databases, index, timeout_ms));
  sqlite3_result_int64(context, static_cast<std::int64_t>(reached.value));
  return {};
}

// hql_wait_index(i[,ms]) -> i
void fn_wait_index(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_wait_index", count, values);
    HQL_TRY(arguments.expect(1, 2, "hql_wait_index(index[,ms])"));
    HQL_ASSIGN(index, arguments.integer(0, "index", 0, INT64_MAX));
    HQL_ASSIGN(timeout, arguments.milliseconds(1, "ms", kHealthyMs));
    return give_readable(context, base::Index(static_cast<std::uint64_t>(index)), timeout);
  });
}

// An index that covers every acknowledged write. A node of an earlier release finds that out with a barrier.
base::Result<base::Index> current_index(sqlite3* db, std::uint32_t timeout_ms) {
  const auto reply = call(db, rpc::freshen_call(rpc::kNoDatabase, vfs::kCurrent, timeout_ms), timeout_ms);
  if (!reply && reply.error().code == Code::kProtocol) return rpc::kAcknowledged;
  HQL_ASSIGN(fresh, reply ? rpc::decode_fresh(*reply) : reply.error());
  return fresh.decided;
}

// A connection without a file keeps the level itself. With a plain file, a level would seem to concern the rows of that file.
base::Result<std::string> set_consistency(Caller& caller, const std::string& wanted) {
  const char* const file = sqlite3_db_filename(caller.db(), "main");
  if (file != nullptr && *file != '\0') return vfs::set_read_level(caller.db(), wanted);
  if (!wanted.empty()) {
    HQL_ASSIGN(level, vfs::parse_read_level(wanted));
    caller.set_read_level(level);
  }
  return vfs::to_string(caller.read_level());
}

// hql_barrier([level]) -> index: waits until this node has applied everything that was acknowledged before the call
void fn_barrier(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_barrier", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_barrier(['linearizable' | 'current'])"));
    std::string level = "linearizable";
    if (arguments.has(0)) {
      HQL_ASSIGN(given, arguments.text(0, "level"));
      level = std::move(given);
    }
    if (level != "linearizable" && level != "current")
      return base::make_error(Code::kArgument, "hql_barrier(): argument 1 (level): \"" + level +
                                                   "\" is not supported; use 'linearizable' or 'current'");
    const auto timeout = defaults_of(db_of(context)).timeout_ms;
    HQL_ASSIGN(index, level == "current" ? current_index(db_of(context), timeout) : rpc::kAcknowledged);
    return give_readable(context, index, timeout);
  });
}

// hql_consistency([level]) -> level: how fresh the reads of this connection are
void fn_consistency(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_consistency", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_consistency(['local' | 'bounded:<ms>' | 'current' | 'linearizable'])"));
    std::string wanted;
    if (arguments.has(0)) {
      HQL_ASSIGN(level, arguments.text(0, "level"));
      wanted = level.empty() ? "''" : level;
    }
    auto level = set_consistency(Caller::of(context), wanted);
    if (!level) return base::make_error(level.error().code, "hql_consistency(): " + level.error().message);
    give_text(context, *level);
    return {};
  });
}

// hql_snapshot() -> index: SQLite's own files of this node are durable up to here
void fn_snapshot(sqlite3_context* context, int, sqlite3_value**) noexcept {
  guarded(context, [&] { return give_number(context, {rpc::Op::kSnapshot}, kHealthyMs); });
}

// hql_compact([keep]) -> purged index
void fn_compact(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_compact", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_compact([keep])"));
    std::int64_t keep = 0;
    if (arguments.has(0)) {
      HQL_ASSIGN(given, arguments.integer(0, "keep", 0, INT64_MAX));
      keep = given;
    }
    return give_number(context, {.op = rpc::Op::kCompact, .number = static_cast<std::uint64_t>(keep)}, kHealthyMs);
  });
}

// hql_remote('https://host1:8200,host2:8200'[, options]): this process has no node and no files, and uses nodes of other hosts (ext/remote.h).
// hql_remote('unix:<data_dir>'[, '{"explain_writes":true}']): this process has no node of its own and uses the one that owns the data dir.
// With {"run_requests":true}, of `hiqlite run-requests`, it is the process of exec/jail/jailed.h until its end.
void fn_remote(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_remote", count, values);
    HQL_TRY(arguments.expect(1, 2, "hql_remote('https://host:port,...'[, options]), or hql_remote('unix:<data_dir>')"));
    HQL_ASSIGN(address, arguments.text(0, "address"));
    if (address.starts_with("https://") || address.starts_with("http://")) {
      std::string wanted;
      if (arguments.has(1)) {
        HQL_ASSIGN(text, arguments.text(1, "options"));
        wanted = text;
      }
      HQL_TRY(use_remote(address, wanted));
      sqlite3_result_int(context, 1);
      return {};
    }
    const Json explains = {{"explain_writes", true}};
    const Json runs = {{"run_requests", true}};
    const Json later = {{"lazy", true}};
    Json options;
    if (arguments.has(1)) {
      HQL_ASSIGN(text, arguments.text(1, "options"));
      HQL_ASSIGN(given, base::read_json(text, "hql_remote(): options"));
      options = std::move(given);
      const bool names_database = options.size() == 1 && options.contains("db") && options["db"].is_string();
      if (!names_database && options != explains && options != runs && options != later)
        return base::make_error(Code::kArgument,
                                "hql_remote(): options " + text + ": known is " + base::dump_json(explains));
    }
    if (!address.starts_with("unix:"))
      return base::make_error(Code::kArgument,
                              "hql_remote(): \"" + address +
                                  "\": expected 'https://host:port,...', or 'unix:<data_dir>' of a node on "
                                  "this host");
    if (options == later) {
      attach_later(address.substr(5));
      sqlite3_result_int(context, 1);
      return {};
    }
    HQL_ASSIGN(id, attach_to_owner(address.substr(5)));
    if (options.contains("db")) set_attached_database(options["db"].get<std::string>());
    if (options == explains) HQL_TRY(explain_writes(db_of(context)));
    if (options == runs) {
      exec::ExecutorParams params;
      params.gate = attached_gate();
      params.node = id;
      params.statement_timeout_ms = static_cast<std::uint32_t>(defaults_of(db_of(context)).statement_timeout_ms);
      params.fence = exec::fence;
      params.find_answer = [data_dir = address.substr(5)](const std::string& key) {
        return server::find_answer(data_dir, key);
      };
      params.keep_answer = [](sqlite3* db, const std::string& key, base::Bytes answer) {
        return server::keep_answer(db, key, std::move(answer));
      };
      exec::run_jailed(std::move(params));
    }
    sqlite3_result_int(context, 1);
    return {};
  });
}

constexpr SqlFunction kFunctions[] = {
    {"hql_start", -1, kActs, fn_start},
    {"hql_stop", -1, kActs, fn_stop},
    {"hql_wait_healthy", -1, kActs, fn_wait_healthy},
    {"hql_status", 0, kReads, fn_status},
    {"hql_status", 1, kReads, fn_status},
    {"hql_debug", 0, kReads, fn_debug},
    {"hql_is_leader", 0, kReads, fn_is_leader},
    {"hql_leader", 0, kReads, fn_leader},
    {"hql_last_error", 0, kReads, fn_last_error},
    {"hql_default_vfs", -1, kActs, fn_default_vfs},
    {"hql_cancel", -1, kActs, fn_cancel},
    {"hql_transfer_leader", -1, kActs, fn_transfer_leader},
    {"hql_last_index", 0, kReads, fn_last_index},
    {"hql_wait_index", -1, kActs, fn_wait_index},
    {"hql_barrier", -1, kActs, fn_barrier},
    {"hql_consistency", -1, kActs, fn_consistency},
    {"hql_snapshot", 0, kActs, fn_snapshot},
    {"hql_compact", -1, kActs, fn_compact},
    {"hql_remote", -1, kActs, fn_remote},
};

}  // namespace

std::span<const SqlFunction> node_functions() { return kFunctions; }

}  // namespace ext
