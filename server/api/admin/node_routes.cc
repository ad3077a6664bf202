// Answers about the node; see server/api/admin/node_routes.h.
#include "server/api/admin/node_routes.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/build_commit.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "base/version.h"
#include "server/api/admin/metrics.h"
#include "server/http/auth/caller.h"
#include "server/http/duration.h"
#include "server/http/reply.h"

namespace http {
namespace {

using base::Json;

constexpr base::Micros kTimeout = 10 * base::kSecond;  // without the parameter `timeout`
constexpr char kText[] = "text/plain; charset=utf-8";

void send_json(const Request& request, Answer& answer, int status, const Json& json) {
  answer.send(status, kJson,
              (request.has("pretty") ? base::dump_json_indented(json, 4) : base::dump_json(json)) + "\n");
}

// Why the node cannot serve, for people; "": it can. Public, so it names no address.
std::string trouble_of(const node::NodeStatus& status) {
  if (status.state == "healthy") return "";
  if (status.state == "starting") return "the node is starting";
  if (status.state == "waiting_for_nodes" && !status.last_error.empty())
    return "the cluster is not formed yet: `last_error` in the status says why";
  if (status.state == "waiting_for_nodes") return "the cluster is not formed yet: nodes are missing";
  if (status.state == "copying") return "the node is receiving a snapshot from the leader";
  if (status.state == "catching_up")
    return "the node lags behind the leader: `state_reason` in the status says how far";
  if (status.state == "degraded") return "writes fail on this node: `state_reason` in the status says why";
  if (status.state == "no_quorum") return "there is no leader, or no majority of the nodes is connected";
  if (status.state == "disk_full") return "the node's disk is full: it can be read and not written";
  if (status.state == "stalled") return status.state_reason;
  if (status.state == "poisoned") return "the node's log has failed, or its memory ran out: restart it";
  if (status.state == "stopped") return "the node has stopped: `state_reason` in the status says why";
  return "the node is stopping";
}

bool knows_leader(const node::NodeStatus& status) {
  if (status.state == "healthy") return true;
  return status.leader_id && (status.state == "copying" || status.state == "catching_up" ||
                              status.state == "degraded" || status.state == "disk_full");
}

void health(const Request& request, Answer& answer, const node::NodeStatus& status, bool good) {
  Json json = {{"status", good ? "ok" : "unavailable"}, {"state", status.state}};
  json["leader"] = status.role == "leader";  // `hiqlite proxy` prefers it
  if (const std::string trouble = trouble_of(status); !trouble.empty()) json["error"] = trouble;
  send_json(request, answer, good ? 200 : 503, json);
}

// Hiqlite's StatefulSet starts a pod only when the one before it is ready (OrderedReady), and Hiqlite's first pod says so without a leader.
bool waits_for_later_pods(const node::Config& config, const node::NodeStatus& status) {
  if (!config.like_hiqlite() || !config.in_stateful_set() || status.leader_id || status.lag) return false;
  if (status.state != "waiting_for_nodes" && status.state != "starting" && status.state != "no_quorum") return false;
  return !status.missing.empty() && status.missing.front() > status.node_id;
}

// As that node has reported it. Empty while it is not connected.
std::string version_of_peer(const node::Node& node, base::NodeId id) {
  const Json vitals = base::read_json_or_discard(node.peer_vitals()[id]);
  const auto version = vitals.find("version");
  return version != vitals.end() && version->is_string() ? version->get<std::string>() : "";
}

Json node_json(const NodeView& view, const node::NodeStatus& status, const node::MemberStatus& member,
               base::Micros began) {
  // A node that only listens on a port of the system's choice has no configured address.
  const bool self = member.id == status.node_id;
  std::string address = member.api_addr;
  if (self && (address.empty() || address.compare(address.size() - 2, 2, ":0") == 0)) address = view.server.address();
  const base::Micros took = base::posix_env().now() - began;
  return {{"id", std::to_string(member.id.value)},
          {"api_addr", address.empty() ? "" : view.server.scheme() + address},
          {"addr", member.raft_addr},
          {"version", self ? Json(HQL_VERSION) : Json(version_of_peer(view.node, member.id))},
          {"voter", member.role == "voter"},
          {"reachable", self || member.reachable},
          {"leader", member.id == status.leader_id},
          {"time", static_cast<double>(took) / base::kSecond},
          {"time_s", std::to_string(took) + "µs"}};
}

// Of a body {"id": "2"} or {"id": 2}. `also`: for the error, what else the route takes.
base::Result<base::NodeId> id_in(const std::string& text, const std::string& also = "") {
  HQL_ASSIGN(body, base::read_json(text, "body"));
  const Json id = body.is_object() ? body.value("id", Json()) : Json();
  std::uint64_t number = id.is_number_unsigned() ? id.get<std::uint64_t>() : 0;
  if (id.is_string()) number = std::strtoull(id.get<std::string>().c_str(), nullptr, 10);
  if (number != 0) return base::NodeId(number);
  return base::make_error(base::Code::kArgument, "the body must be " + also + "{\"id\": \"<number of a node>\"}");
}

// As rqlite names them: a learner is a follower there.
Json rqlite_raft(const node::NodeStatus& status) {
  return {{"state", status.role == "leader"      ? "Leader"
                    : status.role == "candidate" ? "Candidate"
                                                 : "Follower"},
          {"voter", status.role != "learner"},
          {"term", status.term.value},
          {"commit_index", status.commit_index.value},
          {"applied_index", status.applied_index.value}};
}

// The parts of rqlite's status by which its clients find the leader, and scripts watch a node.
Json rqlite_store(const node::NodeStatus& status, const BackupHealth& backups) {
  Json all = Json::array();
  std::string addr;
  std::string leader_addr;
  for (const node::MemberStatus& member : status.members) {
    all.push_back({{"id", std::to_string(member.id.value)},
                   {"addr", member.raft_addr},
                   {"suffrage", member.role == "voter" ? "Voter" : "Nonvoter"}});
    if (member.id == status.node_id) addr = member.raft_addr;
    if (member.id == status.leader_id) leader_addr = member.raft_addr;
  }
  const std::string leader_id = status.leader_id ? std::to_string(status.leader_id.value) : "";
  return {{"node_id", std::to_string(status.node_id.value)},
          {"addr", addr},
          {"raft", rqlite_raft(status)},
          {"leader", {{"node_id", leader_id}, {"addr", leader_addr}}},
          {"ready", backups.is_ready(status.state)},
          {"nodes", std::move(all)}};
}

// Without their folders.
Json extension_names(const node::Config& config) {
  Json names = Json::array();
  for (const std::string& path : config.extensions) names.push_back(path.substr(path.rfind('/') + 1));
  return names;
}

// `key` leads into objects: "store.leader".
Json part_of(Json json, const std::string& key) {
  std::size_t begin = 0;
  while (begin < key.size() && json.is_object()) {
    const std::size_t end = std::min(key.find('.', begin), key.size());
    const auto found = json.find(key.substr(begin, end - begin));
    if (found == json.end()) return Json::object();
    json = Json(*found);
    begin = end + 1;
  }
  return json;
}

Json user_json(const Caller& caller) {
  Json may = Json::array();
  for (const Permission permission :
       {Permission::kQuery, Permission::kExecute, Permission::kBackup, Permission::kLoad, Permission::kStatus,
        Permission::kSnapshot, Permission::kRemove, Permission::kLeaderOps})
    if (caller.may(permission)) may.push_back(to_string(permission));
  return {{"name", caller.user().name}, {"may", std::move(may)}, {"databases", caller.user().databases}};
}

Json account_json(const Account& account) {
  const Account::Used used = account.used();
  return {{"name", account.name()},        {"requests", used.requests},
          {"running", used.running},       {"refused", used.refused},
          {"statements", used.statements}, {"rows", used.rows},
          {"bytes", used.bytes},           {"seconds", static_cast<double>(used.time) / base::kSecond}};
}

// What belongs to others is for those who may do everything: errors of the node may quote who has caused them.
void hide_others(Json& json, const Caller& caller) {
  json["last_error"] = "";
  json["last_error_time"] = nullptr;
  json["state_reason"] = "";
  json["blocked"] = nullptr;
  json["runaways"] = Json::array();
  if (!caller.confined()) return;
  // These may name any database.
  if (json["copying"].is_object()) json["copying"]["database"] = "";
  if (Json& backup = json["backup"]; backup.is_object() && !backup["running"].is_null()) backup["running"] = "working";
  Json& databases = json["databases"];
  for (auto each = databases.begin(); each != databases.end();)
    each = caller.user().reaches(each->value("name", "")) ? std::next(each) : databases.erase(each);
}

}  // namespace

void answer_ping(const Request&, const SharedAnswer& answer) { answer->send(200, kText, "pong\n"); }

void answer_health(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  const node::NodeStatus status = view.node.status();
  const bool is_early = view.node.now() < view.since + view.node.config().health_check_delay_secs * base::kSecond;
  health(request, *answer, status, knows_leader(status) || (is_early && status.state != "stalled"));
}

void answer_ready(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  const node::NodeStatus status = view.node.status();
  if (waits_for_later_pods(view.node.config(), status)) return health(request, *answer, status, true);
  const BackupHealth backups = view.backups();
  if (status.state != "healthy" || !backups.restoring)
    return health(request, *answer, status, status.state == "healthy");
  // The error itself names folders and servers, and this answer is public.
  const char* const why =
      backups.failing ? "backup_restore has failed: `backup.error` in the status says why"
      : status.data_source
          ? "the cluster waits for its first data, from a backup or an import: `backup` in the status says from where"
          : "the databases are being restored from a backup: `backup` in the leader's status says how far it is";
  send_json(request, *answer, 503,
            {{"status", "unavailable"}, {"state", "restoring"}, {"leader", status.role == "leader"}, {"error", why}});
}

// rqlite's text: a line for each thing that is well, and one for the first that is not.
void answer_readyz(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  node::Node& node = view.node;
  const node::NodeStatus status = node.status();
  if (status.state == "stalled") return answer->send(503, kText, "[+]node not ok: " + trouble_of(status));
  if (request.has("noleader")) return answer->send(200, kText, "[+]node ok");
  if (!knows_leader(status)) return answer->send(503, kText, "[+]node ok\n[+]leader does not exist");
  if (!view.backups().is_ready(status.state))
    return answer->send(503, kText, "[+]node ok\n[+]leader ok\n[+]store not ready");
  const std::string good = "[+]node ok\n[+]leader ok\n[+]store ok";
  if (!request.has("sync")) return answer->send(200, kText, good + "\n[+]db ok");
  node.barrier(node.now() + duration_of(request, "timeout", kTimeout),
               [answer, good](const base::Result<base::Index>& index) {
                 if (index) return answer->send(200, kText, good + "\n[+]sync ok\n[+]db ok");
                 answer->send(503, kText, good + "\n[+]sync " + base::to_string(index.error()));
               });
}

void answer_nodes(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  const base::Micros began = base::posix_env().now();
  const node::NodeStatus status = view.node.status();
  const bool as_list = request.parameter("ver") == "2";
  Json all = as_list ? Json::array() : Json::object();
  for (const node::MemberStatus& member : status.members) {
    if (member.role != "voter" && !request.has("nonvoters")) continue;
    Json one = node_json(view, status, member, began);
    if (as_list)
      all.push_back(std::move(one));
    else
      all[std::to_string(member.id.value)] = std::move(one);
  }
  if (as_list) all = Json::object({{"nodes", all}});
  send_json(request, *answer, 200, all);
}

void answer_leader(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  const base::Micros began = base::posix_env().now();
  const node::NodeStatus status = view.node.status();
  for (const node::MemberStatus& member : status.members)
    if (status.leader_id && member.id == status.leader_id)
      return send_json(request, *answer, 200, node_json(view, status, member, began));
  send_error(*answer, 503, "no leader is known: " + trouble_of(status));
}

void answer_remove(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  const auto id = id_in(request.body);
  if (!id) return send_error(*answer, 400, id.error().message + "; nothing was changed");
  const base::Micros deadline = view.node.now() + duration_of(request, "timeout", kTimeout);
  view.node.change_member({node::MemberAct::kRemove, *id, "", "", false}, deadline, [answer](const base::Status& done) {
    if (!done) return send_error(*answer, done.error());
    answer->send(200, kJson, "{}\n");
  });
}

void answer_snapshot(const NodeView& view, const Request&, const SharedAnswer& answer) {
  view.node.snapshot([answer](const base::Result<base::Index>& index) {
    if (!index) return send_error(*answer, index.error());
    answer->send(200, kJson, "{\"index\":" + std::to_string(index->value) + "}\n");
  });
}

// rqlite deletes its old snapshot files. A node of ours has none.
void answer_reap(const NodeView&, const Request& request, const SharedAnswer& answer) {
  send_json(request, *answer, 200, {{"snapshots_reaped", 0}, {"wals_checkpointed", 0}});
}

// The body may name the next leader.
void answer_transfer(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  const base::Result<base::NodeId> to = request.body.empty() ? base::NodeId() : id_in(request.body, "empty, or ");
  if (!to) return send_error(*answer, 400, to.error().message + "; nothing was changed");
  const base::Micros deadline = view.node.now() + duration_of(request, "timeout", kTimeout);
  view.node.transfer_leader(*to, deadline, [view, request, answer](const base::Result<base::NodeId>& done) {
    if (!done) return send_error(*answer, done.error());
    answer_leader(view, request, answer);
  });
}

// They name all databases, caches and users.
void answer_metrics(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  if (request.caller->confined())
    return send_error(*answer, 403, "metrics are about all databases, and this user has `databases` of its own");
  answer->send(200, "text/plain; version=0.0.4; charset=utf-8", metrics_text(view.node, view.server, view.warnings));
}

void answer_status(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  const Caller& caller = *request.caller;
  const bool owner = caller.owns();
  Json json = base::read_json_or_discard(view.status());
  if (!owner) hide_others(json, caller);
  for (Json& member : json["members"]) view.vitals.describe(base::NodeId(member.value("id", std::uint64_t{0})), member);
  json["store"] = rqlite_store(view.node.status(), view.backups());
  json["build"] = {{"version", HQL_VERSION}, {"commit", base::build_commit()}};
  json["extensions"] = {{"names", extension_names(view.node.config())}};
  const Login& login = view.server.login();
  Json users = Json::array();
  for (const auto& account : login.accounts().all())
    if (owner || account->name() == caller.user().name) users.push_back(account_json(*account));
  json["http"] = {{"addr", view.server.address()},
                  {"connections", view.server.connections()},
                  {"user", user_json(caller)},
                  {"users", std::move(users)},
                  {"users_error", owner ? login.users().trouble() : ""}};
  send_json(request, *answer, 200, part_of(std::move(json), request.parameter("key")));
}

// The names of all databases that the caller reaches. /status lists only a hundred, because clients poll it.
void answer_databases(const NodeView& view, const Request& request, const SharedAnswer& answer) {
  constexpr std::size_t kPageMax = 1000;  // rows that are copied under one lock
  Json names = Json::array();
  for (auto page = view.node.databases({}, kPageMax); !page.empty();
       page = view.node.databases(page.back().id, kPageMax))
    for (const node::DatabaseStatus& database : page)
      if (database.image.state != pages::ImageState::kDropped && request.caller->user().reaches(database.name))
        names.push_back(database.name);
  send_json(request, *answer, 200, Json::object({{"databases", std::move(names)}}));
}

}  // namespace http
