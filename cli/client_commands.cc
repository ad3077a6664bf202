// status, bootstrap: requests to the node that owns the data directory, over <data_dir>/sock (client/rpc/call.h).
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <iostream>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/error_facts.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "base/text/json_writer.h"
#include "base/text/utc_time.h"
#include "cli/command.h"
#include "cli/run/mapped_path.h"
#include "client/older_node.h"
#include "client/rpc/queries.h"

namespace cli {
namespace {

using base::Json;
using base::Result;

constexpr long kDefaultTimeoutMs = 10'000;
constexpr long kCompleteTimeoutMs = 30'000;  // new launchers vote after a trial of 10 s
constexpr long kGraceMs = 5'000;
constexpr int kAskAgainMs = 20;

base::Micros deadline_in(long timeout_ms) { return base::now() + timeout_ms * base::kMillisecond; }

std::string shown(const Json& value) { return value.is_string() ? value.get<std::string>() : base::dump_json(value); }

// `serve` may have been started a moment ago, or take the place of another owner meanwhile. So this waits while no node answers.
rpc::AskNode asker_until(const node::Config& config, base::Micros deadline) {
  return [&config, deadline](rpc::Call call) {
    call.timeout_ms = client::ms_until(deadline);
    return patient_asker(config.data_dir, call.timeout_ms)(call);
  };
}

// What a pending `backup_restore` does now, for people. Empty: there is none.
std::string pending_restore(const Json& backup) {
  if (!backup.is_object() || !backup.value("restoring", false)) return "";
  const Json running = backup.value("running", Json());
  return "clients wait for backup_restore" + (running.is_null() ? "" : ": " + shown(running));
}

using GetStatus = Result<Json> (*)(const rpc::AskNode&);

// Waits until the node is healthy and lets clients in; returns its status.
Result<Json> wait_healthy(const node::Config& config, base::Micros deadline, GetStatus get_status) {
  const rpc::AskNode ask_node = asker_until(config, deadline);
  for (;; ::poll(nullptr, 0, kAskAgainMs)) {
    const long left_ms = client::ms_until(deadline);
    if (const auto reply = ask_node({.op = rpc::Op::kWaitHealthy}); !reply) return reply.error();
    HQL_ASSIGN(status, get_status(ask_node));
    const Json backup = status.value("backup", Json());
    std::string why = pending_restore(backup);
    if (why.empty()) {
      // An election may have begun since the wait. A node that is alone also ends the wait while it is degraded.
      const std::string state = status.value("state", "");
      if (state == "healthy" || (state == "degraded" && status["quorum"]["voters"] == 1)) return status;
      why = "the node is no longer healthy; its state is " + state;
    } else if (const std::string error = backup.value("error", ""); !error.empty()) {
      why.append("; ").append(error);
    }
    if (left_ms == 0) return base::make_error(base::Code::kTimeout, why);
  }
}

std::string on_trial_text(const Json& id) { return "the program of node " + shown(id) + " has not run for 10 s yet"; }

// Says, for people, why the next node should not be restarted or wiped yet.
std::string not_complete(const Json& status) {
  std::string why;
  const auto add = [&why](const std::string& what) { why += (why.empty() ? "" : ", ") + what; };
  for (const Json& id : status["missing"]) add("node " + shown(id) + " is not connected");
  for (const Json& member : status["members"])
    if (shown(member["role"]) != "voter") add("node " + shown(member["id"]) + " is a " + shown(member["role"]));
  for (const Json& id : status.value("on_trial", Json::array())) add(on_trial_text(id));
  for (const Json& link : status.value("missing_links", Json::array()))
    add("node " + shown(link[0]) + " and node " + shown(link[1]) + " do not reach each other");
  return why.empty() ? "a node has not caught up" : why;
}

// Waits until every node of the cluster is a voter that is up and
// has caught up. Then the next one may be restarted or replaced. `wanted`: the word of --wait.
Result<Json> wait_complete(const node::Config& config, const std::string& wanted, base::Micros deadline,
                           GetStatus get_status) {
  for (;;) {
    HQL_ASSIGN(status, wait_healthy(config, deadline, get_status));
    const bool is_complete =
        status.value("complete", status.value("redundant", false));  // an older node has only the second field
    if (is_complete && (wanted != "survives" || status.value("survives", 0) > 0)) {
      // Waiting longer would not help, and scripts use this word with one and two voters too.
      if (wanted == "redundant" && status.value("survives", 0) == 0)
        std::fprintf(
            stderr,
            "hiqlite status: warning: every voter is up, but the cluster survives no failure: it has %s of the "
            "3 voters that this needs; add voters, or use --wait complete. --wait survives waits for them\n",
            shown(status["quorum"]["voters"]).c_str());
      return status;
    }
    if (client::ms_until(deadline) == 0)
      return base::make_error(
          base::Code::kTimeout,
          (wanted == "survives" ? "the cluster survives no failure" : "the cluster is not " + wanted) +
              " yet: " + (is_complete ? "it has fewer than 3 voters" : not_complete(status)));
    ::poll(nullptr, 0, kAskAgainMs);
  }
}

void print_rows(const Json& rows, const std::vector<const char*>& columns) {
  std::vector<std::size_t> widths;
  widths.reserve(columns.size());
  for (const char* column : columns) widths.push_back(std::string(column).size());
  for (const auto& row : rows)
    for (std::size_t i = 0; i < columns.size(); ++i)
      widths[i] = std::max(widths[i], shown(row.value(columns[i], Json())).size());
  const auto line = [&](const auto& cell) {
    for (std::size_t i = 0; i < columns.size(); ++i)
      std::printf("%s%-*s", i > 0 ? "  " : "", static_cast<int>(widths[i]), cell(i).c_str());
    std::printf("\n");
  };
  line([&](std::size_t i) { return std::string(columns[i]); });
  for (const auto& row : rows) line([&](std::size_t i) { return shown(row.value(columns[i], Json())); });
}

// Adds the likely cause of a failed wait, if the node knows that others cannot connect to it.
base::Error with_raft_error(const node::Config& config, base::Error error) {
  if (error.code != base::Code::kWaitingForNodes && error.code != base::Code::kNoQuorum) return error;
  const auto status = rpc::brief_status(asker(config, kGraceMs));
  const std::string cause = status ? status->value("raft_error", "") : "";
  if (!cause.empty()) error.message += ". Also: " + cause;
  return error;
}

// Nothing, when the node has no backups.
void print_backup(const Json& backup) {
  if (!backup.is_object()) return;
  if (const std::string restore = pending_restore(backup); !restore.empty()) std::printf("%s\n", restore.c_str());
  if (const Json time = backup.value("restorable_time", Json()); !time.is_null())
    std::printf("backups: restorable up to %s\n", shown(time).c_str());
  if (const std::string error = backup.value("error", ""); !error.empty())
    std::printf("backup alarm: %s\n", error.c_str());
}

// Prints "voters: 2 of 4 reachable, 3 needed; missing: node 3, node
// 4". Before the cluster is formed it prints only who is missing.
void print_quorum(const Json& status) {
  const Json& quorum = status["quorum"];
  std::string line;
  if (quorum["voters"] > 1)  // an embedded node needs no other node
    line = "voters: " + shown(quorum["reachable"]) + " of " + shown(quorum["voters"]) + " reachable, " +
           shown(quorum["needed"]) + " needed";
  std::string missing;
  for (const Json& id : status["missing"]) missing += (missing.empty() ? "missing: node " : ", node ") + shown(id);
  if (!line.empty() && !missing.empty()) line += "; ";
  if (line += missing; !line.empty()) std::printf("%s\n", line.c_str());
  if (const int copies = status.value("copies", 0); copies > 0 && status["members"].size() > 1)
    std::printf("%d %s of the data\n", copies, copies == 1 ? "copy" : "copies");
  for (const Json& id : status.value("on_trial", Json::array()))
    std::printf("%s, so it does not vote\n", on_trial_text(id).c_str());
  if (status["members"].size() <= 1) return;
  const std::uint64_t survives = status["survives"];
  if (survives == 0)
    std::printf("no failure tolerance\n");
  else
    std::printf("survives the loss of %s more node%s\n", std::to_string(survives).c_str(), survives > 1 ? "s" : "");
}

// Asks the person at the terminal. Scripts use --yes.
bool confirmed(const Parsed& parsed) {
  if (parsed.has("yes")) return true;
  if (::isatty(STDIN_FILENO) == 0) {
    std::fprintf(stderr, "hiqlite bootstrap: nothing was changed; --yes does it without a terminal\n");
    return false;
  }
  std::printf("Type yes to do it: ");
  std::fflush(stdout);
  std::string answer;
  std::getline(std::cin, answer);
  if (answer != "yes") std::fprintf(stderr, "hiqlite bootstrap: nothing was changed\n");
  return answer == "yes";
}

base::Error unknown_field(const std::string& name, const Json& parent) {
  std::string all;
  for (const auto& [key, value] : parent.items()) all += (all.empty() ? "" : ", ") + key;
  const std::string known = parent.is_object() ? "known are " + all : "its parent has no fields";
  return base::make_error(base::Code::kArgument, "--field \"" + name + "\": " + known);
}

// `name` may have dots, as in "backup.error". A part of null is null.
Result<Json> field_of(const Json& status, const std::string& name) {
  const Json* field = &status;
  for (std::size_t begin = 0; begin <= name.size() && !field->is_null();) {
    const std::size_t end = std::min(name.find('.', begin), name.size());
    const auto found = field->find(name.substr(begin, end - begin));
    if (found == field->end()) return unknown_field(name, *field);
    field = &*found;
    begin = end + 1;
  }
  return *field;
}

void print_unending(const char* what, const Json& statement) {
  const std::string user = statement.value("user", "");
  std::printf("%s: %s%s, %lld s past its limit: %s\n", what, shown(statement["database"]).c_str(),
              user.empty() ? "" : (", user " + user).c_str(), statement.value("over_ms", 0LL) / 1000,
              shown(statement["sql"]).c_str());
}

// Nothing, unless the cluster uses an older format than this node understands.
void print_held_format(const Json& status) {
  const int used = status.value("cluster_format", 0);
  if (used >= status.value("format", 0)) return;
  std::string holders;
  for (const Json& member : status["members"]) {
    const Json format = member.value("format", Json());
    if (!format.is_null() && format > used) continue;
    holders += (holders.empty() ? "; held by node " : ", node ") + shown(member["id"]) +
               (format.is_null() ? " (not connected)" : " (format_max, or an older release)");
  }
  if (!holders.empty()) std::printf("format %d of %s%s\n", used, shown(status["format"]).c_str(), holders.c_str());
}

// " (3 min ago)". Empty: an older node tells no time.
std::string age_of(const Json& time) {
  const auto at = base::parse_time(shown(time));
  if (!at) return "";
  const base::Micros seconds = std::max<base::Micros>(0, base::posix_env().wall_clock() - *at) / base::kSecond;
  constexpr std::pair<base::Micros, const char*> kUnits[] = {{86400, " days"}, {3600, " h"}, {60, " min"}};
  for (const auto& [size, unit] : kUnits)
    if (seconds >= 2 * size) return " (" + std::to_string(seconds / size) + unit + " ago)";
  return " (" + std::to_string(seconds) + " s ago)";
}

// An older node tells no totals.
void print_transfer(const Json& transfer) {
  if (!transfer.contains("bytes_total")) return;
  const auto count = [&transfer](const char* key) { return transfer.value(key, 0); };
  const auto in_mib = [&transfer](const char* key) { return transfer.value(key, 0.0) / (1 << 20); };
  std::printf("snapshot from node %s to node %s: %d of %d databases, %.1f of %.1f MiB, round %d, %d installed\n",
              shown(transfer["from"]).c_str(), shown(transfer["to"]).c_str(), count("databases_done"),
              count("databases_total"), in_mib("bytes_done"), in_mib("bytes_total"), count("round"),
              count("databases_installed"));
}

void print_status(const Json& status) {
  std::printf("node %s: %s, %s, term %s, leader %s\n", shown(status["node_id"]).c_str(), shown(status["state"]).c_str(),
              shown(status["role"]).c_str(), shown(status["term"]).c_str(), shown(status["leader_id"]).c_str());
  if (const std::string reason = status.value("state_reason", ""); !reason.empty()) std::printf("%s\n", reason.c_str());
  std::printf("commit %s, durable %s, applied %s, log %s bytes, pid %s, data_dir %s\n",
              shown(status["commit_index"]).c_str(), shown(status["durable_index"]).c_str(),
              shown(status["applied_index"]).c_str(), shown(status["log_bytes"]).c_str(), shown(status["pid"]).c_str(),
              shown(status["data_dir"]).c_str());
  std::printf("log_sync %s: acknowledged means %s\n", shown(status["log_sync"]).c_str(),
              shown(status["acknowledged"]).c_str());
  // An older node does not name its commit.
  std::printf("version %s (commit %s)\n", shown(status["version"]).c_str(),
              status.value("build_commit", "unknown").c_str());
  if (!shown(status["api_addr"]).empty())
    std::printf("%s on %s\n", status.value("api_tls", false) ? "HTTPS" : "HTTP", shown(status["api_addr"]).c_str());
  if (!shown(status["api_error"]).empty()) std::printf("HTTP: %s\n", shown(status["api_error"]).c_str());
  if (const std::string error = status.value("raft_error", ""); !error.empty())
    std::printf("Raft: %s\n", error.c_str());
  print_quorum(status);
  if (status.contains("read_lease")) std::printf("read lease: %s\n", shown(status["read_lease"]).c_str());
  if (const std::string why = status.value("read_lease_reason", ""); !why.empty()) std::printf("%s\n", why.c_str());
  print_held_format(status);
  print_transfer(status.value("copying", Json()));
  for (const Json& transfer : status.value("sending", Json::array())) print_transfer(transfer);
  if (const Json blocked = status.value("blocked", Json()); !blocked.is_null()) print_unending("blocked", blocked);
  for (const Json& runaway : status.value("runaways", Json::array())) print_unending("runaway", runaway);
  print_backup(status.value("backup", Json()));
  if (const std::string error = shown(status["last_error"]); !error.empty())
    std::printf("last error: %s%s\n", error.c_str(), age_of(status.value("last_error_time", Json())).c_str());
  for (const Json& warning : status.value("warnings", Json::array()))
    std::printf("warning: %s\n", warning.value("text", "").c_str());
  std::printf("\n");
  std::vector<const char*> columns = {"id", "role", "raft_addr", "reachable"};
  if (status["role"] == "leader") columns.push_back("match_index");  // no other node knows it
  print_rows(status["members"], columns);
  std::printf("\n");
  print_rows(status["databases"], {"id", "name", "applied_index", "digest", "page_count", "state"});
  if (const auto count = status.value("database_count", std::size_t{0}); count > status["databases"].size())
    std::printf("... of %zu databases; --json and SELECT * FROM hql_databases have all\n", count);
}

// Nothing, while nothing runs. A node of an earlier release does not know the question.
void print_activity(const Parsed& parsed, const Result<Json>& all) {
  constexpr std::size_t kRowsMax = 20;
  constexpr std::size_t kSqlMax = 60;
  if (!all && !client::is_older_node(all.error())) std::printf("\nactivity: %s\n", all.error().message.c_str());
  if (!all) return;
  Json rows = all->value("activity", Json::array());
  const std::size_t count = rows.size();
  auto& listed = rows.get_ref<Json::array_t&>();
  std::stable_partition(listed.begin(), listed.end(), [](const Json& row) { return row["state"] == "writing"; });
  listed.resize(std::min(count, kRowsMax));
  for (Json& row : rows) {
    for (Json& cell : row) cell = cell.is_null() ? "" : shown(cell);
    if (const std::string sql = row["sql"]; sql.size() > kSqlMax)
      row["sql"] = std::string(base::whole_characters(sql, kSqlMax)) + "...";
  }
  if (count > 0) {
    std::printf("\nactivity; hiqlite exec%s \"SELECT hql_cancel('ID')\" ends one:\n", config_option(parsed).c_str());
    print_rows(rows, {"id", "node", "database", "state", "pid", "program", "user", "age_ms", "sql"});
  }
  if (count > kRowsMax) std::printf("... of %zu; --field activity and SELECT * FROM hql_activity have all\n", count);
  for (const Json& node : all->value("missing", Json::array()))
    std::printf("the activity of node %s is not known\n", shown(node).c_str());
}

// The main loop serves the node's socket, so a stalled node cannot report its state there.
base::Error with_stall_hint(base::Error error) {
  if (facts_of(error).unanswered)
    error.message += "; the node's main loop is stalled, or its process is paused: see its log, or GET /health";
  return error;
}

}  // namespace

rpc::AskNode asker(const node::Config& config, long timeout_ms) {
  return client::socket_asker(config.data_dir, static_cast<std::uint32_t>(timeout_ms), kGraceMs * base::kMillisecond);
}

rpc::AskNode patient_asker(const std::string& data_dir, long timeout_ms) {
  return [data_dir, timeout_ms](const rpc::Call& call) {
    return client::SocketClient({client::Transport::kSocket, data_dir, true, kGraceMs * base::kMillisecond})
        .ask(call, static_cast<std::uint32_t>(timeout_ms));
  };
}

int run_status(const Parsed& parsed) {
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  const bool awaits_others = parsed.has("wait") && parsed.get("wait") != "healthy";
  const long timeout =
      parsed.number("timeout", awaits_others ? kCompleteTimeoutMs : kDefaultTimeoutMs, 0, kTimeoutMsMax);
  const bool wants_all = parsed.has("field") ? parsed.get("field") == "databases" : parsed.has("json");
  const GetStatus get_status = wants_all ? rpc::full_status : rpc::brief_status;
  // --wait prints the status that has ended the wait. In a later status, a node may be one entry behind again.
  Result<Json> reply = Json();
  if (parsed.has("wait")) {
    const std::string wanted = parsed.get("wait");
    if (wanted != "healthy" && wanted != "complete" && wanted != "redundant" && wanted != "survives")
      return usage_error(
          *parsed.command,
          "--wait \"" + wanted + "\": expected \"healthy\", \"complete\" or \"redundant\", or \"survives\"");
    const base::Micros deadline = deadline_in(timeout);
    reply = wanted == "healthy" ? wait_healthy(*config, deadline, get_status)
                                : wait_complete(*config, wanted, deadline, get_status);
    if (!reply) return report(with_raft_error(*config, reply.error()));
  }
  const rpc::AskNode ask_node =
      parsed.has("wait") ? asker_until(*config, deadline_in(timeout)) : asker(*config, timeout);
  // It may wait for a silent node, so --json, which scripts poll, does not ask for it.
  if (parsed.get("field") == "activity")
    reply = rpc::ask_for_object(ask_node, {rpc::Op::kActivity});
  else if (!parsed.has("wait"))
    reply = get_status(ask_node);
  if (!reply) return report(with_stall_hint(reply.error()));
  const Json& status = *reply;
  if (parsed.has("field")) {
    const auto field = field_of(status, parsed.get("field"));
    if (!field) return usage_error(*parsed.command, field.error().message);
    std::printf("%s\n", shown(*field).c_str());
  } else if (parsed.has("json")) {
    std::printf("%s\n", base::dump_json_indented(status, 2).c_str());
  } else {
    print_status(status);
    if (!parsed.has("wait")) print_activity(parsed, rpc::ask_for_object(ask_node, {rpc::Op::kActivity}));
  }
  return kOk;
}

int run_bootstrap(const Parsed& parsed) {
  if (!parsed.has("force"))
    return usage_error(
        *parsed.command,
        "nodes form their cluster by themselves once all of them run; --force does without the missing ones");
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  // Without --yes the node decides: at a first start it begins at once and has nothing to explain.
  const std::uint64_t first_step = parsed.has("yes") ? 0 : 2;
  const auto plan = asker(*config, kDefaultTimeoutMs)({.op = rpc::Op::kBootstrap, .number = first_step});
  if (!plan) return report(plan.error());
  if (!plan->empty()) {
    std::printf("%s\n", std::string(base::text_of(*plan)).c_str());
    std::fflush(stdout);
    if (!confirmed(parsed)) return kUsage;
    const auto begun = asker(*config, kDefaultTimeoutMs)({.op = rpc::Op::kBootstrap, .number = 1});
    if (!begun) return report(begun.error());
  }
  // The node has begun. It may still not become healthy, when other nodes refuse.
  const auto healthy = wait_healthy(*config, deadline_in(kDefaultTimeoutMs), rpc::brief_status);
  if (!healthy) return report(with_raft_error(*config, healthy.error()));
  std::puts(plan->empty() ? "cluster formed" : "done: this node takes writes");
  return kOk;
}

}  // namespace cli
