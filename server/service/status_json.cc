// hql_status() and hql_raft as JSON; the fields are listed in docs/reference/sql.md, "Node". New ones may be added; none is ever renamed.
#include <unistd.h>

#include <nlohmann/json.hpp>
#include <vector>

#include "base/build_commit.h"
#include "base/os/output.h"
#include "base/text/json.h"
#include "base/text/utc_time.h"
#include "base/version.h"
#include "node/key_values.h"
#include "raft/status.h"
#include "server/api/admin/warnings.h"
#include "server/cluster/settings.h"
#include "server/service/backup/live_backups.h"
#include "server/service/service.h"
#include "server/sql/sql_watch.h"

namespace server {
namespace {

using base::Json;

Json id_or_null(base::NodeId id) { return id ? Json(id.value) : Json(nullptr); }

Json row_of(const node::DatabaseStatus& database) {
  return {{"id", database.id.value},
          {"name", database.name},
          {"path", database.image.path},
          {"applied_index", database.image.applied.index.value},
          {"base_index", database.image.base.index.value},
          {"digest", base::hex16(database.image.digest)},
          {"page_count", database.image.page_count},
          {"state", pages::to_string(database.image.state)},
          {"writer", database.image.writer},
          {"apply_blocked_by", database.image.apply_blocked_by}};
}

Json json_of(const kv::Status& store) {
  Json json = {{"members", store.members},
               {"entries", store.entries},
               {"removed", store.removed},
               {"bytes", store.bytes},
               {"bytes_max", store.bytes_max},
               {"whole", store.whole},
               {"hints", store.hints},
               {"hints_dropped", store.hints_dropped},
               {"repaired", store.repaired},
               {"refused", store.refused},
               {"clock_off_ms", store.clock_off_ms},
               {"unsaved", nullptr},
               {"comparing", nullptr}};
  if (store.unsaved) json["unsaved"] = *store.unsaved;
  if (store.comparing)
    json["comparing"] = {
        {"with", store.comparing->with.value}, {"slots", store.comparing->slots}, {"done", store.comparing->done}};
  return json;
}

// The keys that differ from their default. Everyone with `status` reads this, so it has the value of no text.
Json settings_of(const node::Config& config) {
  Json settings = Json::array();
  for (const node::ConfigRow& row : node::describe(config)) {
    const bool comes_by_itself = config.is_saved(row.key) && is_cluster_key(row.key) && row.key != "secret_api";
    if (row.value == row.default_value || comes_by_itself) continue;
    const bool shown = row.type == "boolean" || row.type == "integer" || row.type == "size";
    settings.push_back({{"key", row.key}, {"value", shown ? Json(row.value) : Json(nullptr)}});
  }
  return settings;
}

// Statements that cannot be interrupted: that of the executor, and those of HTTP clients.
void add_unending(Json& json, std::optional<node::BlockedStatus> blocked, const sql::SqlWatch& watch) {
  for (const sql::SqlWatch::Runaway& runaway : watch.runaways()) {
    json["runaways"].push_back({{"database", runaway.database},
                                {"user", runaway.user},
                                {"sql", runaway.sql},
                                {"over_ms", runaway.over / base::kMillisecond}});
    if (runaway.blocks && !blocked) blocked = {runaway.database, runaway.sql, runaway.over};
  }
  if (blocked)
    json["blocked"] = {
        {"database", blocked->database}, {"sql", blocked->sql}, {"over_ms", blocked->over / base::kMillisecond}};
}

Json json_of(const std::vector<http::Warning>& warnings) {
  Json json = Json::array();
  for (const http::Warning& warning : warnings)
    json.push_back({{"kind", warning.kind}, {"node", warning.node.value}, {"text", warning.text}});
  return json;
}

Json row_of(const node::MemberStatus& member) {
  return {{"id", member.id.value},
          {"incarnation", base::hex16(member.incarnation.value)},
          {"role", member.role},
          {"raft_addr", member.raft_addr},
          {"api_addr", member.api_addr},
          {"reachable", member.reachable},
          {"match_index", member.match.value},
          {"format", member.format != 0 ? Json(member.format) : Json(nullptr)},
          {"level", member.level ? Json(*member.level) : Json(nullptr)}};
}

// A node that is alone has no other node to wait for, and programs wait for this field there too.
bool is_redundant(const node::NodeStatus& status) { return status.complete && (status.survives > 0 || status.alone); }

Json transfer_json(const node::CopyStatus& transfer) {
  return {{"from", transfer.from.value},
          {"to", transfer.to.value},
          {"round", transfer.round},
          {"databases_done", transfer.databases_done},
          {"databases_installed", transfer.databases_installed},
          {"databases_total", transfer.databases_total},
          {"bytes_done", transfer.bytes_done},
          {"bytes_total", transfer.bytes_total}};
}

Json copying_json(const node::CopyStatus& transfer) {
  Json json = transfer_json(transfer);
  json["database"] = transfer.database;
  json["pages"] = transfer.pages_moved;
  return json;
}

}  // namespace

std::string status_json(const Service& service) {
  const http::Readings readings = service.warnings.read();
  const node::NodeStatus& status = readings.status;
  const node::Config& config = service.node.config();
  const node::NodeAddress* self = config.self();
  const ApiAddress api = service.api();
  Json json = {
      {"version", HQL_VERSION},
      {"format", status.format},
      {"cluster_format", status.cluster_format},
      {"state", status.state},
      {"state_reason", status.state_reason},
      {"warnings", json_of(service.warnings.all(readings))},
      {"read_lease", status.read_lease},
      {"read_lease_ms", status.reads.lease_time / base::kMillisecond},
      {"read_lease_reason", status.reads.lease_reason},
      {"slow_reads", status.reads.slow_reads},
      {"slow_read_ms", status.reads.slow_read_time / base::kMillisecond},
      {"build_commit", base::build_commit()},
      {"node_id", status.node_id.value},
      {"incarnation", base::hex16(status.incarnation.value)},
      {"cluster_id", base::hex16(status.cluster_id)},
      {"role", status.role},
      {"leader_id", id_or_null(status.leader_id)},
      {"term", status.term.value},
      {"pid", static_cast<std::int64_t>(::getpid())},
      {"data_dir", config.data_dir},
      {"raft_addr", self != nullptr ? self->raft_addr : ""},
      {"raft_error", service.raft_trouble},
      {"api_addr", api.address},
      {"api_error", api.trouble},
      {"raft_tls", config.raft_tls()},
      {"api_tls", config.api_tls()},
      {"settings", settings_of(*service.node.live_config())},
      {"log_sync", config.log_sync},
      {"acknowledged", config.acknowledged_means()},
      {"commit_index", status.commit_index.value},
      {"durable_index", status.durable_index.value},
      {"applied_index", status.applied_index.value},
      {"log_bytes", status.log_bytes},
      {"term_changes", status.term_changes},
      {"transactions", status.transactions},
      {"commands", status.commands},
      {"dropped_log_lines", base::dropped_lines()},
      {"last_error", status.last_error},
      {"last_error_time", status.last_error.empty() ? Json(nullptr) : Json(base::time_text(status.last_error_at))},
      {"managed", nullptr},
      {"members", Json::array()},
      {"missing", Json::array()},
      {"quorum", {{"voters", status.voters}, {"reachable", status.voters_reachable}, {"needed", status.voters_needed}}},
      {"survives", status.survives},
      {"copies", status.copies},
      {"missing_links", Json::array()},
      {"on_trial", Json::array()},
      {"complete", status.complete},
      {"redundant", is_redundant(status)},
      {"alone", status.alone},
      {"copying", status.copying ? copying_json(*status.copying) : Json(nullptr)},
      {"sending", Json::array()},
      {"backup", nullptr},
      {"database_count", status.database_count},
      {"blocked", nullptr},
      {"runaways", Json::array()},
      {"kv", nullptr},
      {"databases", Json::array()},
  };
  for (const auto& transfer : status.sending) json["sending"].push_back(transfer_json(transfer));
  json["backup"] = base::read_json_or_discard(service.backups.current()->status());
  if (const auto store = service.node.key_values().status()) json["kv"] = json_of(*store);
  add_unending(json, status.blocked, service.watch);
  for (const auto& member : status.members) json["members"].push_back(row_of(member));
  for (const auto id : status.missing) json["missing"].push_back(id.value);
  for (const auto& [one, other] : status.missing_links) json["missing_links"].push_back({one.value, other.value});
  for (const auto id : status.on_trial) json["on_trial"].push_back(id.value);
  for (const auto& database : status.databases) json["databases"].push_back(row_of(database));
  return base::dump_json(json);
}

std::string databases_json(node::Node& node, base::DatabaseId after) {
  constexpr std::size_t kPageRowsMax = 1000;
  const std::vector<node::DatabaseStatus> databases = node.databases(after, kPageRowsMax);
  Json json = {{"rows", Json::array()}, {"next", databases.size() < kPageRowsMax ? 0 : databases.back().id.value}};
  for (const node::DatabaseStatus& database : databases) json["rows"].push_back(row_of(database));
  return base::dump_json(json);
}

std::string raft_json(const raft::Status& status) {
  Json json = {{"role", raft::to_string(status.role)},
               {"term", status.term.value},
               {"leader_id", id_or_null(status.leader.id)},
               {"commit_index", status.commit.value},
               {"durable_index", status.durable.value},
               {"last_index", status.last.index.value},
               {"last_term", status.last.term.value},
               {"floor_index", status.floor.index.value},
               {"configuration_index", status.configuration_index.value},
               {"joint", status.configuration.joint()},
               {"uncommitted_bytes", status.uncommitted_bytes},
               {"peers", Json::array()}};
  for (const auto& peer : status.peers)
    json["peers"].push_back({{"id", peer.member.id.value},
                             {"incarnation", base::hex16(peer.member.incarnation.value)},
                             {"voter", peer.voter},
                             {"match_index", peer.match.value},
                             {"next_index", peer.next.value},
                             {"durable_index", peer.durable.value},
                             {"state", peer.state},
                             {"recent_active", peer.recent_active}});
  return base::dump_json(json);
}

}  // namespace server
