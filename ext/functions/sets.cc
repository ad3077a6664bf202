// The table-valued functions whose rows are the objects of a JSON array that the node answers, or of several, one after the other:
// hql_members, hql_caches and so on. SQL threads.
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/text/json.h"
#include "exec/migrations/migrate.h"
#include "ext/functions/caller.h"
#include "ext/functions/sql_function.h"
#include "ext/functions/table_function.h"
#include "server/service/shared_service.h"

namespace ext {
namespace {

using base::Json;

constexpr std::uint32_t kSlowMs = 600'000;  // a server far away is asked

std::vector<std::string> columns_in(std::string_view schema) {
  std::vector<std::string> names;
  for (std::size_t at = schema.find('('); at != std::string_view::npos; at = schema.find(',', at)) {
    at = schema.find_first_not_of("(, \"", at);
    names.emplace_back(schema.substr(at, schema.find_first_of(" \"", at) - at));
  }
  return names;
}

struct Set {
  const char* name;
  const char* schema;  // the visible columns are the JSON keys; after them come the arguments, HIDDEN
  rpc::Op op;
  // The key of the array in the answer. nullptr: the answer itself
  // is the array, or it is one object, which makes one row.
  const char* array = nullptr;
  int arguments = 0;
  std::uint32_t timeout_ms = 0;                                           // 0: Target::quick_ms
  base::Result<std::string> (*local)(sqlite3*, const Target&) = nullptr;  // answers instead of the node
  const char* missing = nullptr;  // the first argument is a text that must be given; what to say without it
  std::vector<std::string> columns = columns_in(schema);
};

// A connection without a file shows filename_db, which is what hql_migrate() changes there.
base::Result<std::string> migrations_of(sqlite3* db, const Target& target) {
  HQL_ASSIGN(node, target.node_with_files());
  const char* const file = sqlite3_db_filename(db, "main");
  if ((file != nullptr && *file != '\0') || target.database.empty()) return exec::applied_migrations(db);
  return exec::applied_migrations(target.database, node);
}

const std::vector<Set>& all_sets() {
  static const auto* const sets = new std::vector<Set>{
      {"hql_members",
       "CREATE TABLE x(id INTEGER, incarnation TEXT, role TEXT, raft_addr TEXT, api_addr TEXT, reachable INTEGER, "
       "match_index INTEGER)",
       rpc::Op::kStatus, "members"},
      {"hql_databases",
       "CREATE TABLE x(id INTEGER, name TEXT, path TEXT, applied_index INTEGER, base_index INTEGER, digest TEXT, "
       "page_count INTEGER, state TEXT, writer TEXT, apply_blocked_by TEXT)",
       rpc::Op::kDatabases, "rows"},
      {"hql_raft",
       "CREATE TABLE x(role TEXT, term INTEGER, leader_id INTEGER, commit_index INTEGER, durable_index INTEGER, "
       "last_index INTEGER, "
       "last_term INTEGER, floor_index INTEGER, configuration_index INTEGER, joint INTEGER, uncommitted_bytes INTEGER, "
       "peers TEXT)",
       rpc::Op::kRaft},
      {"hql_config", "CREATE TABLE x(key TEXT, value TEXT, origin TEXT, description TEXT)", rpc::Op::kConfig},
      {"hql_events", "CREATE TABLE x(sequence INTEGER, time_ms INTEGER, kind TEXT, text TEXT, since INTEGER HIDDEN)",
       rpc::Op::kEvents, nullptr, 1},
      {"hql_activity",
       "CREATE TABLE x(id TEXT, node INTEGER, database TEXT, state TEXT, pid INTEGER, program TEXT, user TEXT, "
       "age_ms INTEGER, sql TEXT, blocked_by TEXT)",
       rpc::Op::kActivity, "activity"},
      {"hql_slow_log",
       "CREATE TABLE x(time TEXT, node INTEGER, database TEXT, pid INTEGER, program TEXT, user TEXT, total_ms INTEGER, "
       "lock_ms INTEGER, run_ms INTEGER, replication_ms INTEGER, sql TEXT)",
       rpc::Op::kSlowLog, "slow_log"},
      {"hql_caches", "CREATE TABLE x(name TEXT, entries INTEGER, bytes INTEGER, hits INTEGER, misses INTEGER)",
       rpc::Op::kCaches},
      {"hql_cache_keys",
       "CREATE TABLE x(key TEXT, expires_in_ms INTEGER, bytes INTEGER, cache TEXT HIDDEN, glob TEXT HIDDEN)",
       rpc::Op::kEntries, "rows", 2, 0, nullptr,
       "hql_cache_keys(cache[, glob]) needs the name of a cache; hql_caches lists them"},
      {"hql_counters", "CREATE TABLE x(name TEXT, value INTEGER)", rpc::Op::kEntries, "rows"},
      {"hql_locks", "CREATE TABLE x(key TEXT, token INTEGER, node INTEGER, expires_in_ms INTEGER, waiting INTEGER)",
       rpc::Op::kLocks},
      {"hql_backups",
       "CREATE TABLE x(id TEXT, target TEXT, time TEXT, \"index\" INTEGER, node INTEGER, databases INTEGER, bytes "
       "INTEGER, key TEXT, only_target TEXT HIDDEN)",
       rpc::Op::kBackups, nullptr, 1, kSlowMs},
      {"hql_backup_ranges",
       "CREATE TABLE x(target TEXT, cluster TEXT, from_time TEXT, to_time TEXT, from_index INTEGER, to_index INTEGER, "
       "only_target TEXT HIDDEN)",
       rpc::Op::kBackupRanges, nullptr, 1, kSlowMs},
      {"hql_migrations", "CREATE TABLE x(id INTEGER, name TEXT, hash TEXT, applied_at INTEGER)", rpc::Op::kStatus,
       nullptr, 0, 0, migrations_of},
      {"hql_topics", "CREATE TABLE x(topic TEXT, last_number INTEGER)", rpc::Op::kTopics},
  };
  return *sets;
}

class SetRows final : public TableRows {
 public:
  SetRows(const Set& set, const TableCall& call) : set_(set), call_(call) {}

  base::Result<bool> next() override {
    for (++at_; at_ >= rows_.size(); at_ = 0) {
      if (std::exchange(asked_, true) && next_ == 0) return false;
      HQL_TRY(fetch());
    }
    return true;
  }

  void give(sqlite3_context* context, int column) const override {
    if (const int argument = column + set_.arguments - static_cast<int>(set_.columns.size()); argument >= 0) {
      if (sqlite3_value* const value = call_.argument(argument)) sqlite3_result_value(context, value);
      return;
    }
    const Json& row = rows_[at_];
    const auto found = row.is_object() ? row.find(set_.columns[static_cast<std::size_t>(column)]) : row.end();
    if (found == row.end() || found->is_null()) {
      sqlite3_result_null(context);
    } else if (found->is_boolean()) {
      sqlite3_result_int(context, found->get<bool>() ? 1 : 0);
    } else if (found->is_number_integer()) {
      sqlite3_result_int64(context, found->get<sqlite3_int64>());
    } else {
      give_text(context, found->is_string() ? found->get<std::string>() : base::dump_json(*found));
    }
  }

 private:
  base::Result<std::string> ask(const rpc::Call& request) {
    const auto target = call_.caller->target();
    if (set_.local != nullptr) return set_.local(call_.db, *target);
    // On a replicated database, the statement has waited for its read level already.
    const rpc::Effect effect = rpc::operation(request.op).effect;
    const bool has_level =
        effect == rpc::Effect::kReadsCaches || (effect == rpc::Effect::kReads && !vfs::read_level_of(call_.db));
    HQL_ASSIGN(reply, has_level ? call_.caller->read_shared(request) : target->ask(request));
    return std::string(base::text_of(reply));
  }

  // Gets the next rows: all, or as many as the node gives at a time.
  base::Status fetch() {
    rpc::Call request{.op = set_.op, .number = next_, .timeout_ms = set_.timeout_ms};
    if (set_.missing != nullptr || set_.op == rpc::Op::kBackups || set_.op == rpc::Op::kBackupRanges) {
      request.text = call_.text(0);
      if (request.text.empty() && set_.missing != nullptr) return base::make_error(base::Code::kArgument, set_.missing);
    } else if (call_.argument(0) != nullptr) {
      request.number = static_cast<std::uint64_t>(std::max<sqlite3_int64>(0, sqlite3_value_int64(call_.argument(0))));
    }
    const bool has_glob = call_.argument(1) != nullptr;  // hql_cache_keys
    const std::string glob = call_.text(1);
    if (has_glob && glob.size() <= server::kGlobSizeMax) request.text += '\0' + glob;
    HQL_ASSIGN(answer, ask(request));
    HQL_ASSIGN(json, base::read_json(answer, set_.name));
    next_ = json.is_object() ? json.value("next", std::uint64_t{0}) : 0;
    if (set_.op == rpc::Op::kActivity && json.is_object())
      for (const Json& node : json.value("missing", Json::array()))
        json[set_.array].push_back({{"node", node}, {"state", "unreachable"}});
    if (set_.array != nullptr && json.is_object()) json = std::move(json[set_.array]);
    rows_ = json.is_array() ? std::move(json) : Json::array({json});
    if (has_glob)
      std::erase_if(rows_.get_ref<Json::array_t&>(),
                    [&](const Json& row) { return sqlite3_strglob(glob.c_str(), row.value("key", "").c_str()) != 0; });
    return {};
  }

  const Set& set_;
  const TableCall& call_;
  Json rows_;
  std::size_t at_ = 0;
  std::uint64_t next_ = 0;  // where the answer goes on; 0: it is complete
  bool asked_ = false;
};

base::Result<std::unique_ptr<TableRows>> open_set(const TableFunction& function, const TableCall& call) {
  return std::unique_ptr<TableRows>(std::make_unique<SetRows>(*static_cast<const Set*>(function.details), call));
}

}  // namespace

base::Status register_sets(Caller& caller) {
  static const auto* const functions = [] {
    auto* const all = new std::vector<TableFunction>;  // never destroyed (R2)
    for (const Set& set : all_sets())
      all->push_back(
          {set.name, set.schema, static_cast<int>(set.columns.size()) - set.arguments, set.arguments, open_set, &set});
    return all;
  }();
  for (const TableFunction& function : *functions) HQL_TRY(register_table_function(caller, function));
  return {};
}

}  // namespace ext
