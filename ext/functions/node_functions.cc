// hql_start, hql_stop, hql_status and the other functions about the node itself (docs/reference/sql.md).
#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/build_commit.h"
#include "base/text/json.h"
#include "base/version.h"
#include "client/rpc/queries.h"
#include "exec/jail/jailed.h"
#include "exec/joining.h"
#include "ext/functions/access.h"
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

constexpr std::uint32_t kStopMs = 5'000;

rpc::AskNode asker(Invocation& call) {
  return [&call](const rpc::Call& request) { return call.target().ask(request); };
}

// hql_start([toml path or JSON]) -> node id
Status fn_start(Invocation& call) {
  std::optional<std::string> config;
  if (call.has(0)) {
    HQL_ASSIGN(text, call.text(0, "config"));
    config = text;
  }
  HQL_ASSIGN(id, start_node(config));
  return call.give(static_cast<std::int64_t>(id.value));
}

// hql_stop([ms]) -> 1
Status fn_stop(Invocation& call) {
  HQL_ASSIGN(timeout, call.milliseconds(0, "ms", kStopMs));
  close_query_connections();
  constexpr base::Micros kBackupGrace = 12 * base::kSecond;  // a launcher kills its node after 20 s
  HQL_TRY(stop_node(call.db(), timeout, call.count() == 0 ? kBackupGrace : 0));
  return call.give(1);
}

// hql_wait_healthy([ms]) -> 1
Status fn_wait_healthy(Invocation& call) {
  HQL_ASSIGN(timeout, call.milliseconds(0, "ms", call.target().admin_ms));
  return call.give_number({.op = rpc::Op::kWaitHealthy, .timeout_ms = timeout});
}

// hql_status(['brief']) -> JSON; "managed" is the database of this connection, or null
Status fn_status(Invocation& call) {
  if (call.count() == 1) {
    HQL_ASSIGN(form, call.text(0, "form"));
    if (form != "brief")
      return base::make_error(Code::kArgument,
                              "hql_status(): argument 1 (form): \"" + form + "\": expected 'brief', or no argument");
  }
  HQL_ASSIGN(json, (call.count() == 1 ? rpc::brief_status : rpc::full_status)(asker(call)));
  const auto info = vfs::connection_info(call.db());
  if (info.managed) json["managed"] = info.name;
  return call.give(base::dump_json(json));
}

// hql_is_leader() -> 0/1
Status fn_is_leader(Invocation& call) {
  HQL_ASSIGN(json, rpc::brief_status(asker(call)));
  return call.give(json["role"] == "leader" ? 1 : 0);
}

// hql_leader() -> id or NULL
Status fn_leader(Invocation& call) {
  HQL_ASSIGN(json, rpc::brief_status(asker(call)));
  if (json["leader_id"].is_number()) return call.give(json["leader_id"].get<std::int64_t>());
  return {};
}

// hql_debug() -> JSON: build, process and connection, for bug reports
Status fn_debug(Invocation& call) {
  const auto info = vfs::connection_info(call.db());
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
  const auto status = rpc::full_status(asker(call));
  if (status) json["status"] = *status;
  if (!status) json["status_error"] = base::to_string(status.error());
  return call.give(base::dump_json(json));
}

// hql_last_error() -> text or NULL: the last error of ours on this thread
Status fn_last_error(Invocation& call) {
  look_for_failed_commands(call.caller());
  const std::string& busy = vfs::last_busy_reason();
  const base::Error error = busy.empty() ? vfs::last_error() : base::make_error(base::Code::kBusy, busy);
  if (!error.message.empty()) return call.give(base::to_string(error));
  return {};
}

// hql_cancel(id) -> 1; 0: it has ended, or its commit has begun; NULL for NULL
Status fn_cancel(Invocation& call) {
  if (!call.has(0)) return {};  // the row of an unreachable node
  HQL_ASSIGN(id, call.text(0, "id"));
  return call.give_number({rpc::Op::kCancel, id});
}

// hql_default_vfs(0/1[,name...]) -> the first argument
Status fn_default_vfs(Invocation& call) {
  HQL_ASSIGN(on, call.integer(0, "on", 0, 1));
  std::vector<std::string> names;
  for (int i = 1; i < call.count(); ++i) {
    HQL_ASSIGN(name, call.text(i, "name"));
    names.push_back(name);
  }
  if (!names.empty()) note_mappings();
  HQL_TRY(vfs::set_default_vfs(on == 1, names));
  return call.give(on);
}

// hql_transfer_leader([id]) -> leader
Status fn_transfer_leader(Invocation& call) {
  HQL_ASSIGN(to, call.has(0) ? call.integer(0, "id", 1, 65535) : 0);
  return call.give_number({rpc::Op::kTransfer, "", static_cast<std::uint64_t>(to), call.target().admin_ms});
}

// hql_last_index() -> Raft index: the last one that this node has
// applied, or this connection's own last commit if that is later
Status fn_last_index(Invocation& call) {
  HQL_ASSIGN(json, rpc::brief_status(asker(call)));
  const base::Index own = std::max(vfs::connection_info(call.db()).last_commit.index, (*call.target().client)->seen());
  return call.give(std::max(static_cast<std::int64_t>(own.value), json["applied_index"].get<std::int64_t>()));
}

// A database that has stopped holds up only the connections that have it open, and those that have no database of the node.
Status give_readable(Invocation& call, base::Index index, std::uint32_t timeout_ms) {
  std::vector<std::string> databases = vfs::databases_of(call.db());
  if (call.target().is_plain_file) databases.push_back(call.target().database);
  HQL_ASSIGN(reached, rpc::wait_readable(asker(call), databases, index, timeout_ms));
  return call.give(static_cast<std::int64_t>(reached.value));
}

// hql_wait_index(i[,ms]) -> i
Status fn_wait_index(Invocation& call) {
  HQL_ASSIGN(index, call.integer(0, "index", 0, INT64_MAX));
  HQL_ASSIGN(timeout, call.milliseconds(1, "ms", call.target().admin_ms));
  return give_readable(call, base::Index(static_cast<std::uint64_t>(index)), timeout);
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
Status fn_barrier(Invocation& call) {
  HQL_ASSIGN(level, call.has(0) ? call.text(0, "level") : std::string("linearizable"));
  if (level != "linearizable" && level != "current")
    return base::make_error(Code::kArgument, "hql_barrier(): argument 1 (level): \"" + level +
                                                 "\" is not supported; use 'linearizable' or 'current'");
  const auto timeout = call.target().timeout_ms;
  if (level == "linearizable") return give_readable(call, rpc::kAcknowledged, timeout);
  HQL_ASSIGN(reply, call.target().ask(rpc::freshen_call(rpc::kNoDatabase, vfs::kCurrent, timeout)));
  HQL_ASSIGN(fresh, rpc::decode_fresh(reply));
  return give_readable(call, fresh.decided, timeout);
}

// hql_consistency([level]) -> level: how fresh the reads of this connection are
Status fn_consistency(Invocation& call) {
  std::string wanted;
  if (call.has(0)) {
    HQL_ASSIGN(level, call.text(0, "level"));
    wanted = level.empty() ? "''" : level;
  }
  auto level = set_consistency(call.caller(), wanted);
  if (!level) return base::make_error(level.error().code, "hql_consistency(): " + level.error().message);
  return call.give(*level);
}

// hql_snapshot() -> index: SQLite's own files of this node are durable up to here
Status fn_snapshot(Invocation& call) {
  return call.give_number({.op = rpc::Op::kSnapshot, .timeout_ms = call.target().admin_ms});
}

// hql_compact([keep]) -> purged index
Status fn_compact(Invocation& call) {
  HQL_ASSIGN(keep, call.has(0) ? call.integer(0, "keep", 0, INT64_MAX) : 0);
  return call.give_number({rpc::Op::kCompact, "", static_cast<std::uint64_t>(keep), call.target().admin_ms});
}

// hql_remote('https://host1:8200,host2:8200'[, options]): this process has no node and no files, and uses nodes of other hosts (client/remote.h).
// hql_remote('unix:<data_dir>'[, '{"explain_writes":true}']): this process has no node of its own and uses the one that owns the data dir.
// With {"run_requests":true}, of `hiqlite run-requests`, it is the process of exec/jail/jailed.h until its end.
Status fn_remote(Invocation& call) {
  HQL_ASSIGN(address, call.text(0, "address"));
  if (address.starts_with("https://") || address.starts_with("http://")) {
    HQL_ASSIGN(wanted, call.has(1) ? call.text(1, "options") : std::string());
    HQL_TRY(use_remote(address, wanted));
    return call.give(1);
  }
  const Json explains = {{"explain_writes", true}};
  const Json runs = {{"run_requests", true}};
  const Json later = {{"lazy", true}};
  Json options;
  std::optional<std::string> database;
  std::optional<std::uint32_t> timeout_ms;
  if (call.has(1)) {
    HQL_ASSIGN(text, call.text(1, "options"));
    HQL_ASSIGN(given, base::read_json(text, "hql_remote(): options"));
    options = std::move(given);
    if (options.contains("db") && options["db"].is_string()) database = options["db"].get<std::string>();
    if (options.contains("timeout_ms") && options["timeout_ms"].is_number_unsigned() && options["timeout_ms"] > 0 &&
        options["timeout_ms"] <= 86'400'000)
      timeout_ms = options["timeout_ms"].get<std::uint32_t>();
    const std::size_t known = (database ? 1U : 0U) + (timeout_ms ? 1U : 0U);
    if ((known == 0 || known != options.size()) && options != explains && options != runs && options != later)
      return base::make_error(Code::kArgument, "hql_remote(): options " + text + ": known is " +
                                                   base::dump_json(explains) + ", or " + base::dump_json(later) +
                                                   ", or \"db\" (a name) and \"timeout_ms\" (1..86400000)");
  }
  if (!address.starts_with("unix:"))
    return base::make_error(Code::kArgument,
                            "hql_remote(): \"" + address +
                                "\": expected 'https://host:port,...', or 'unix:<data_dir>' of a node on "
                                "this host");
  if (options == later) {
    attach_later(address.substr(5));
    return call.give(1);
  }
  HQL_ASSIGN(id, attach_to_owner(address.substr(5)));
  set_attached_options(database, timeout_ms);
  if (options == explains) HQL_TRY(explain_writes(call.db()));
  if (options == runs) {
    exec::ExecutorParams params;
    params.gate = attached_gate();
    params.node = id;
    params.statement_timeout_ms = static_cast<std::uint32_t>(call.target().statement_timeout_ms);
    params.fence = exec::fence;
    params.find_answer = [data_dir = address.substr(5)](const std::string& key) {
      return server::find_answer(data_dir, key);
    };
    params.keep_answer = [](sqlite3* db, const std::string& key, base::Bytes answer) {
      return server::keep_answer(db, key, std::move(answer));
    };
    exec::run_jailed(std::move(params));
  }
  return call.give(1);
}

constexpr SqlFunction kFunctions[] = {
    {"hql_start", kActs, fn_start, 0, 1, "[toml path or JSON]"},
    {"hql_stop", kActs, fn_stop, 0, 1, "[ms]"},
    {"hql_wait_healthy", kActs, fn_wait_healthy, 0, 1, "[ms]"},
    {"hql_status", kReads, fn_status, 0},
    {"hql_status", kReads, fn_status, 1},
    {"hql_debug", kReads, fn_debug, 0},
    {"hql_is_leader", kReads, fn_is_leader, 0},
    {"hql_leader", kReads, fn_leader, 0},
    {"hql_last_error", kReads, fn_last_error, 0},
    {"hql_default_vfs", kActs, fn_default_vfs, 0, -1, "0/1[, name ...]"},
    {"hql_cancel", kActs, fn_cancel, 1, 1, "id"},
    {"hql_transfer_leader", kActs, fn_transfer_leader, 0, 1, "[id]"},
    {"hql_last_index", kReads, fn_last_index, 0},
    {"hql_wait_index", kActs, fn_wait_index, 1, 2, "index[,ms]"},
    {"hql_barrier", kActs, fn_barrier, 0, 1, "['linearizable' | 'current']"},
    {"hql_consistency", kActs, fn_consistency, 0, 1, "['local' | 'bounded:<ms>' | 'current' | 'linearizable']"},
    {"hql_snapshot", kActs, fn_snapshot, 0},
    {"hql_compact", kActs, fn_compact, 0, 1, "[keep]"},
    {"hql_remote", kActs, fn_remote, 1, 2, "'https://host:port,...' | 'unix:<data_dir>'[, options]"},
};

}  // namespace

std::span<const SqlFunction> node_functions() { return kFunctions; }

}  // namespace ext
