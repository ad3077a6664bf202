// The one table of HTTP routes (server/http/routes.h). tests/cluster/api/test_parameters.py checks docs/openapi.yaml against it.
#include "client/rpc/operations.h"
#include "server/activity/activity_routes.h"
#include "server/api/admin/node_routes.h"
#include "server/api/dashboard/dashboard.h"
#include "server/api/dashboard/dashboard_files.h"
#include "server/api/events/changes_route.h"
#include "server/api/files/exports.h"
#include "server/api/files/imports.h"
#include "server/api_server.h"
#include "server/audit/requests.h"
#include "server/http/auth/session_routes.h"
#include "server/http/reply.h"
#include "server/service/backup/backup_routes.h"
#include "server/service/backup/live_backups.h"
#include "server/service/remote_service.h"

namespace server {
namespace {

using http::Access;
using http::QueryParameters;
using rpc::Op;
using std::bind_front;
using std::ref;
using Action = http::SqlApi::Action;

constexpr Access needs(Op op) { return {Access::Check::kServer, rpc::operation(op).permission}; }
constexpr Access asks(Op op) { return {Access::Check::kHandler, rpc::operation(op).permission}; }
constexpr Access kAsksToLoad{Access::Check::kHandler, base::Permission::kLoad};
constexpr Access kAnyUser{Access::Check::kHandler};
constexpr Access kOwnerOnly{Access::Check::kOwner};
constexpr Access kPublic{Access::Check::kNone};

QueryParameters takes(std::initializer_list<std::string_view> names) { return {names}; }
// clang-format off
QueryParameters of_sql() {
  return {{"db", "q", "transaction", "level", "freshness", "freshness_strict", "associative", "blob_array",
           "qualify_columns", "timings", "raft_index", "timeout", "linearizable_timeout", "db_timeout", "foreign_keys",
           "nohex", "queue", "pretty"}};
}
QueryParameters of_hrana() { return {{"db", "level", "freshness", "timeout", "db_timeout"}}; }
QueryParameters of_load() {
  return {{"db", "format", "table", "tables", "encoding", "replace", "foreign_keys", "timings", "raft_index", "timeout",
           "db_timeout"}};
}
QueryParameters of_backup() {
  return {{"db", "fmt", "format", "table", "tables", "compress", "vacuum", "level", "freshness", "noleader", "timeout",
           "linearizable_timeout", "db_timeout"}};
}
// A misspelt parameter would import into another place, or really import. The other routes forgive it, as rqlite does.
QueryParameters of_import() {
  return {{"db", "format", "table", "tables", "raw", "encoding", "separator", "quote", "decimal", "skip", "columns",
           "types", "key", "ignore", "null", "replace", "foreign_keys", "preview", "progress", "timeout", "db_timeout",
           "pretty"}, QueryParameters::IfUnknown::kRefuse};
}
QueryParameters of_export() {
  return {{"db", "format", "table", "tables", "raw", "q", "nohex", "separator", "decimal", "bom", "compress", "vacuum",
           "level", "freshness", "noleader", "timeout", "db_timeout", "pretty"}, QueryParameters::IfUnknown::kRefuse};
}
// clang-format on

void refuse_database_path(const http::Request& request, const http::SharedAnswer& answer) {
  const char* const advice = "for SQL there are /db/execute, /db/query and /db/request, or /db/<name>/query";
  http::send_error(*answer, 404, request.method + " " + request.path + " is nothing here; " + advice);
}

}  // namespace

// NOLINTNEXTLINE(readability-function-size): a table
std::vector<http::Route> ApiServer::route_table(const Service& service) {
  using enum http::BodyLimit;
  const auto health = [&backups = service.backups] { return backups.current()->health(); };
  const http::NodeView view{node_,    *server_,         [service] { return status_json(service); },
                            *vitals_, service.warnings, health};
  const auto admin = [&](auto* answer) { return bind_front(answer, view); };
  const auto rqlite = [&](Action action) { return bind_front(&http::SqlApi::take, rqlite_.get(), action); };
  const auto libsql = [&](const char* action) { return bind_front(&http::hrana::Api::take, hrana_.get(), action); };
  const auto file = [&](auto* work) { return bind_front(&http::FileApi::take, files_.get(), work); };
  const auto listing = [&](auto list) { return bind_front(answer_listing, ref(service.activity), list); };
  const auto cancel = bind_front(answer_cancel, ref(service.activity));
  const auto history = bind_front(&http::Vitals::history, vitals_.get());
  const auto topics = bind_front(&http::Listeners::take, &*listeners_);
  const auto feed = bind_front(http::answer_changes, ref(node_), ref(*feeds_));
  const http::Handler backup = backup_handler(service.backups);
  // Method, path, permission, parameters, body limit, handler, action in the audit log. Rows are tried in order, so SQL comes first.
  std::vector<http::Route> rows = {
      {"POST", "/db[/{name}]/execute", asks(Op::kExecute), of_sql(), kLarge, rqlite(Action::kExecute)},
      {"POST", "/db[/{name}]/query", asks(Op::kQuery), of_sql(), kLarge, rqlite(Action::kQuery)},
      {"GET", "/db[/{name}]/query", asks(Op::kQuery), of_sql(), kSmall, rqlite(Action::kQuery)},
      {"POST", "/db[/{name}]/request", asks(Op::kQuery), of_sql(), kLarge, rqlite(Action::kEither)},
      {"POST", "[/db/{name}]/v2/pipeline", asks(Op::kQuery), of_hrana(), kLarge, libsql("v2/pipeline")},
      {"POST", "[/db/{name}]/v3/pipeline", asks(Op::kQuery), of_hrana(), kLarge, libsql("v3/pipeline")},
      {"POST", "[/db/{name}]/v3/cursor", asks(Op::kQuery), of_hrana(), kLarge, libsql("v3/cursor")},
      {"POST", "[/db/{name}]/v1/execute", asks(Op::kQuery), of_hrana(), kLarge, libsql("v1/execute")},
      {"POST", "[/db/{name}]/v1/batch", asks(Op::kQuery), of_hrana(), kLarge, libsql("v1/batch")},
      // libSQL's clients ask for the version before they log in.
      {"GET", "/v2", kPublic, of_hrana(), kSmall, http::hrana::answer_version},
      {"GET", "/v3", kPublic, of_hrana(), kSmall, http::hrana::answer_version},
      {"GET", "/v3-protobuf", kPublic, {}, kSmall, http::hrana::refuse_protobuf},
      {"GET", "/db/{name}/v2", kAnyUser, of_hrana(), kSmall, http::hrana::answer_version},
      {"GET", "/db/{name}/v3", kAnyUser, of_hrana(), kSmall, http::hrana::answer_version},
      {"GET", "/db/{name}/v3-protobuf", kAnyUser, {}, kSmall, http::hrana::refuse_protobuf},
      {"POST", "/v3-protobuf/{rest...}", kAnyUser, {}, kLarge, http::hrana::refuse_protobuf},
      {"GET", "/db[/{name}]/backup", asks(Op::kBackup), of_backup(), kSmall, file(http::answer_backup), audit::kExport},
      {"GET", "/db[/{name}]/export", asks(Op::kQuery), of_export(), kSmall, file(http::answer_export), audit::kExport},
      {"POST", "/db[/{name}]/export", asks(Op::kQuery), of_export(), kLarge, file(http::answer_export), audit::kExport},
      {"POST", "/db[/{name}]/import", asks(Op::kExecute), of_import(), kFile, file(http::answer_import),
       audit::kImport},
      {"POST", "/db[/{name}]/load", kAsksToLoad, of_load(), kFile, file(http::answer_load), audit::kImport},
      {"POST", "/boot", kAsksToLoad, of_load(), kFile, file(http::answer_load), audit::kImport},
      {"GET", "/db/{rest...}", kAnyUser, {}, kSmall, refuse_database_path},
      {"POST", "/db/{rest...}", kAnyUser, {}, kLarge, refuse_database_path},
      {"GET", "/ping", kPublic, {}, kSmall, http::answer_ping},
      {"GET", "/health", kPublic, {}, kSmall, admin(http::answer_health)},
      {"GET", "/ready", kPublic, {}, kSmall, admin(http::answer_ready)},
      {"GET", "/readyz", kPublic, takes({"noleader", "sync", "timeout"}), kSmall, admin(http::answer_readyz)},
      {"GET", "/status", needs(Op::kStatus), takes({"key"}), kSmall, admin(http::answer_status)},
      {"GET", "/debug/vars", needs(Op::kStatus), takes({"key"}), kSmall, admin(http::answer_status)},
      {"GET", "/nodes", needs(Op::kStatus), takes({"nonvoters", "ver"}), kSmall, admin(http::answer_nodes)},
      {"GET", "/leader", needs(Op::kStatus), {}, kSmall, admin(http::answer_leader)},
      {"GET", "/databases", needs(Op::kDatabases), {}, kSmall, admin(http::answer_databases)},
      {"GET", "/metrics", needs(Op::kStatus), {}, kSmall, admin(http::answer_metrics)},
      {"GET", "/history", needs(Op::kStatus), takes({"node", "after"}), kSmall, history},
      {"POST", "/leader", needs(Op::kTransfer), takes({"timeout"}), kSmall, admin(http::answer_transfer)},
      {"POST", "/snapshot", needs(Op::kSnapshot), {}, kSmall, admin(http::answer_snapshot)},
      {"POST", "/reap", needs(Op::kCompact), {}, kSmall, admin(http::answer_reap)},
      {"DELETE", "/remove", needs(Op::kMember), takes({"timeout"}), kSmall, admin(http::answer_remove), audit::kRemove},
      {"POST", "/backup", needs(Op::kBackup), {}, kSmall, backup},
      {"GET", "/backup", needs(Op::kBackup), {}, kSmall, backup},
      {"GET", "/activity", asks(Op::kActivity), {}, kSmall, listing(&ClusterActivity::list_activity)},
      {"GET", "/slow_log", asks(Op::kSlowLog), {}, kSmall, listing(&ClusterActivity::list_slow)},
      {"DELETE", "/activity/{id...}", asks(Op::kCancel), {}, kSmall, cancel, audit::kCancel},
      {"GET", "/topics/{topic...}", asks(Op::kListen), takes({"listener"}), kSmall, topics},
      {"GET", "/changes", asks(Op::kQuery), takes({"db", "tables", "from"}), kSmall, feed},
      {"POST", "/session", kAnyUser, {}, kSmall, bind_front(http::begin_session, ref(*server_))},
      {"DELETE", "/session", kAnyUser, {}, kSmall, bind_front(http::end_session, ref(*server_))},
      {"GET", "/hiqlite", kOwnerOnly, {}, kSmall, bind_front(accept_remote_client, service)},
      {"GET", "/openapi.yaml", kPublic, {}, kSmall, http::dashboard_file("openapi.yaml")},
      {"GET", "/dashboard/", kPublic, {}, kSmall, http::dashboard_file("index.html")},
      {"GET", "/dashboard", kPublic, {}, kSmall, http::redirect_to_dashboard},
      {"GET", "/", kPublic, {}, kSmall, http::redirect_to_dashboard},
  };
  for (const http::DashboardFile& each : http::dashboard_files())
    rows.push_back(
        {"GET", "/dashboard/" + std::string(each.name), kPublic, {}, kSmall, http::dashboard_file(each.name)});
  return rows;
}

}  // namespace server
