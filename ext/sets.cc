// The table-valued functions, such as hql_members and hql_caches. They share one read-only
// module. Its rows are the objects of a JSON array that the node answers, or of several, one
// after the other. There are no side effects, so SQLite may call them several times.
#include <algorithm>
#include <cstring>
#include <memory>
#include <nlohmann/json.hpp>

#include "base/json.h"
#include "exec/migrate.h"
#include "ext/runtime.h"
#include "ext/shared_service.h"
#include "ext/sql_function.h"

namespace ext {
namespace {

using base::Json;

constexpr std::uint32_t kQuickMs = 5'000;
constexpr std::uint32_t kSlowMs = 600'000;  // a server far away is asked
constexpr int kArgumentsMax = 2;

struct Set {
  const char* name;
  const char* schema;                // the visible columns are the JSON keys; after them come the arguments, HIDDEN
  std::vector<const char*> columns;  // JSON keys in schema order, without the hidden ones
  Op op;
  // The key of the array in the answer. nullptr: the answer itself
  // is the array, or it is one object, which makes one row.
  const char* array = nullptr;
  int arguments = 0;
  std::uint32_t timeout_ms = kQuickMs;
  base::Result<std::string> (*local)(sqlite3*) = nullptr;  // answers instead of the node
  const char* missing = nullptr;  // the first argument is a text that must be given; what to say without it
};

// A connection without a file shows filename_db, which is what hql_migrate() changes there.
base::Result<std::string> migrations_of(sqlite3* db) {
  const char* const file = sqlite3_db_filename(db, "main");
  const std::string database = file == nullptr || *file == '\0' ? defaults_of(db).database : "";
  if (database.empty()) return exec::applied_migrations(db);
  HQL_ASSIGN(node, node_of(db));
  return exec::applied_migrations(database, node);
}

const std::vector<Set>& all_sets() {
  static const auto* const sets = new std::vector<Set>{
      {"hql_members",
       "CREATE TABLE x(id INTEGER, incarnation TEXT, role TEXT, raft_addr TEXT, api_addr TEXT, reachable INTEGER, "
       "match_index INTEGER)",
       {"id", "incarnation", "role", "raft_addr", "api_addr", "reachable", "match_index"},
       Op::kStatus,
       "members"},
      {"hql_databases",
       "CREATE TABLE x(id INTEGER, name TEXT, path TEXT, applied_index INTEGER, base_index INTEGER, digest TEXT, "
       "page_count INTEGER, state TEXT, writer TEXT, apply_blocked_by TEXT)",
       {"id", "name", "path", "applied_index", "base_index", "digest", "page_count", "state", "writer",
        "apply_blocked_by"},
       Op::kDatabases,
       "rows"},
      {"hql_raft",
       "CREATE TABLE x(role TEXT, term INTEGER, leader_id INTEGER, commit_index INTEGER, durable_index INTEGER, "
       "last_index INTEGER, "
       "last_term INTEGER, floor_index INTEGER, configuration_index INTEGER, joint INTEGER, uncommitted_bytes INTEGER, "
       "peers TEXT)",
       {"role", "term", "leader_id", "commit_index", "durable_index", "last_index", "last_term", "floor_index",
        "configuration_index", "joint", "uncommitted_bytes", "peers"},
       Op::kRaft},
      {"hql_config",
       "CREATE TABLE x(key TEXT, value TEXT, origin TEXT, description TEXT)",
       {"key", "value", "origin", "description"},
       Op::kConfig},
      {"hql_events",
       "CREATE TABLE x(sequence INTEGER, time_ms INTEGER, kind TEXT, text TEXT, since INTEGER HIDDEN)",
       {"sequence", "time_ms", "kind", "text"},
       Op::kEvents,
       nullptr,
       1},
      {"hql_caches",
       "CREATE TABLE x(name TEXT, entries INTEGER, bytes INTEGER, hits INTEGER, misses INTEGER)",
       {"name", "entries", "bytes", "hits", "misses"},
       Op::kCaches},
      {"hql_cache_keys",
       "CREATE TABLE x(key TEXT, expires_in_ms INTEGER, bytes INTEGER, cache TEXT HIDDEN, glob TEXT HIDDEN)",
       {"key", "expires_in_ms", "bytes"},
       Op::kEntries,
       "rows",
       2,
       kQuickMs,
       nullptr,
       "hql_cache_keys(cache[, glob]) needs the name of a cache; hql_caches lists them"},
      {"hql_counters", "CREATE TABLE x(name TEXT, value INTEGER)", {"name", "value"}, Op::kEntries, "rows"},
      {"hql_locks",
       "CREATE TABLE x(key TEXT, token INTEGER, node INTEGER, expires_in_ms INTEGER, waiting INTEGER)",
       {"key", "token", "node", "expires_in_ms", "waiting"},
       Op::kLocks},
      {"hql_backups",
       "CREATE TABLE x(id TEXT, target TEXT, time TEXT, \"index\" INTEGER, node INTEGER, databases INTEGER, bytes "
       "INTEGER, key TEXT, only_target TEXT HIDDEN)",
       {"id", "target", "time", "index", "node", "databases", "bytes", "key"},
       Op::kBackups,
       nullptr,
       1,
       kSlowMs},
      {"hql_backup_ranges",
       "CREATE TABLE x(target TEXT, cluster TEXT, from_time TEXT, to_time TEXT, from_index INTEGER, to_index INTEGER, "
       "only_target TEXT HIDDEN)",
       {"target", "cluster", "from_time", "to_time", "from_index", "to_index"},
       Op::kBackupRanges,
       nullptr,
       1,
       kSlowMs},
      {"hql_migrations",
       "CREATE TABLE x(id INTEGER, name TEXT, hash TEXT, applied_at INTEGER)",
       {"id", "name", "hash", "applied_at"},
       Op::kStatus,
       nullptr,
       0,
       kQuickMs,
       migrations_of},
      {"hql_topics", "CREATE TABLE x(topic TEXT, last_number INTEGER)", {"topic", "last_number"}, Op::kTopics},
  };
  return *sets;
}

struct FreeValue {
  void operator()(sqlite3_value* value) const { sqlite3_value_free(value); }
};
using OwnValue = std::unique_ptr<sqlite3_value, FreeValue>;

struct Table {
  sqlite3_vtab base;  // must be first, for SQLite
  sqlite3* db;
  const Set* set;
};
struct Cursor {
  sqlite3_vtab_cursor base{};
  Json rows;
  std::size_t at = 0;
  sqlite3_int64 rowid = 1;
  std::uint64_t next = 0;    // where the answer goes on; 0: it is complete
  bool node_matches = true;  // false: the node is of a release that takes no pattern
  OwnValue arguments[kArgumentsMax];
};

int set_error(sqlite3_vtab* table, const base::Error& error) {
  sqlite3_free(table->zErrMsg);
  table->zErrMsg = sqlite3_mprintf("%s", base::to_string(error).c_str());
  return error.code == base::Code::kSql ? error.sqlite_code : base::extended_code(error.code);
}

int x_connect(sqlite3* db, void* aux, int, const char* const*, sqlite3_vtab** out, char**) noexcept {
  const auto* set = static_cast<const Set*>(aux);
  const int rc = sqlite3_declare_vtab(db, set->schema);
  if (rc != SQLITE_OK) return rc;
  auto* table = new (std::nothrow) Table{{}, db, set};
  if (table == nullptr) return SQLITE_NOMEM;
  *out = &table->base;
  return SQLITE_OK;
}

int x_disconnect(sqlite3_vtab* table) noexcept {
  delete reinterpret_cast<Table*>(table);
  return SQLITE_OK;
}

// Bit i of idxNum: argument i is given. SQLite passes their values to xFilter in that order.
int x_best_index(sqlite3_vtab* raw, sqlite3_index_info* info) noexcept {
  const Set& set = *reinterpret_cast<Table*>(raw)->set;
  info->estimatedCost = 1000;
  info->idxNum = 0;
  int given = 0;
  for (int argument = 0; argument < set.arguments; ++argument) {
    bool unusable = false;
    for (int i = 0; i < info->nConstraint; ++i) {
      const auto& constraint = info->aConstraint[i];
      if (constraint.iColumn != static_cast<int>(set.columns.size()) + argument ||
          constraint.op != SQLITE_INDEX_CONSTRAINT_EQ)
        continue;
      unusable = constraint.usable == 0;
      if (unusable) continue;
      // This is the argument. With `hql_events(3) WHERE since = 4` SQLite itself checks the second condition.
      info->aConstraintUsage[i].argvIndex = ++given;
      info->aConstraintUsage[i].omit = 1;
      info->idxNum |= 1 << argument;
      break;
    }
    if (unusable) return SQLITE_CONSTRAINT;
  }
  return SQLITE_OK;
}

int x_open(sqlite3_vtab*, sqlite3_vtab_cursor** out) noexcept {
  auto* cursor = new (std::nothrow) Cursor;
  if (cursor == nullptr) return SQLITE_NOMEM;
  *out = &cursor->base;
  return SQLITE_OK;
}

int x_close(sqlite3_vtab_cursor* cursor) noexcept {
  delete reinterpret_cast<Cursor*>(cursor);
  return SQLITE_OK;
}

std::string text_of(sqlite3_value* value) {
  const auto* const text = value != nullptr ? sqlite3_value_text(value) : nullptr;
  return text != nullptr ? reinterpret_cast<const char*>(text) : "";
}

// hql_cache_keys: the keys that are like the second argument.
void keep_matching(Cursor& cursor) {
  if (cursor.arguments[1] == nullptr) return;
  const std::string glob = text_of(cursor.arguments[1].get());
  Json kept = Json::array();
  for (Json& row : cursor.rows)
    if (sqlite3_strglob(glob.c_str(), row["key"].get_ref<const std::string&>().c_str()) == 0)
      kept.push_back(std::move(row));
  cursor.rows = std::move(kept);
}

// Gets the next rows: all, or as many as the node gives at a time.
base::Status fetch(const Table& table, Cursor& cursor) {
  const Set& set = *table.set;
  Call request{.op = set.op, .number = cursor.next};
  sqlite3_value* const first = cursor.arguments[0].get();
  if (set.missing != nullptr) {
    request.text = text_of(first);
    if (request.text.empty()) return base::make_error(base::Code::kArgument, set.missing);
  } else if (set.op == Op::kBackups || set.op == Op::kBackupRanges) {
    request.text = text_of(first);
  } else if (first != nullptr) {
    request.number = static_cast<std::uint64_t>(std::max<sqlite3_int64>(0, sqlite3_value_int64(first)));
  }
  const std::string glob = text_of(cursor.arguments[1].get());
  const bool sends_glob = cursor.arguments[1] != nullptr && cursor.node_matches && glob.size() <= kGlobSizeMax;
  if (sends_glob) request.text += '\0' + glob;
  std::string answer;
  if (set.local != nullptr) {
    HQL_TRY(refuse_remote());
    HQL_ASSIGN(text, set.local(table.db));
    answer = text;
  } else {
    HQL_ASSIGN(reply, call(table.db, request, set.timeout_ms));
    answer = base::text_of(reply);
  }
  HQL_ASSIGN(json, base::read_json(answer, set.name));
  if (sends_glob && !json.contains("glob")) {  // it has taken the pattern for a part of the cache's name
    cursor.node_matches = false;
    return fetch(table, cursor);
  }
  cursor.next = json.is_object() ? json.value("next", std::uint64_t{0}) : 0;
  if (set.array != nullptr && json.is_object()) json = std::move(json[set.array]);
  cursor.rows = json.is_array() ? std::move(json) : Json::array({json});
  cursor.at = 0;
  keep_matching(cursor);
  return {};
}

int fetch_rows(sqlite3_vtab_cursor* raw) {
  auto& cursor = *reinterpret_cast<Cursor*>(raw);
  do {
    const auto fetched = fetch(*reinterpret_cast<Table*>(raw->pVtab), cursor);
    if (!fetched) return set_error(raw->pVtab, fetched.error());
  } while (cursor.rows.empty() && cursor.next != 0);
  return SQLITE_OK;
}

int x_filter(sqlite3_vtab_cursor* raw, int index, const char*, int, sqlite3_value** values) noexcept {
  try {
    auto& cursor = *reinterpret_cast<Cursor*>(raw);
    cursor.next = 0;
    cursor.rowid = 1;
    int given = 0;
    for (int argument = 0; argument < kArgumentsMax; ++argument)
      cursor.arguments[argument].reset((index >> argument & 1) != 0 ? sqlite3_value_dup(values[given++]) : nullptr);
    return fetch_rows(raw);
  } catch (...) {
    return SQLITE_NOMEM;
  }
}

int x_next(sqlite3_vtab_cursor* raw) noexcept {
  try {
    auto& cursor = *reinterpret_cast<Cursor*>(raw);
    ++cursor.rowid;
    return ++cursor.at < cursor.rows.size() || cursor.next == 0 ? SQLITE_OK : fetch_rows(raw);
  } catch (...) {
    return SQLITE_NOMEM;
  }
}

int x_eof(sqlite3_vtab_cursor* raw) noexcept {
  const auto& cursor = *reinterpret_cast<Cursor*>(raw);
  return cursor.at >= cursor.rows.size() ? 1 : 0;
}

int x_column(sqlite3_vtab_cursor* raw, sqlite3_context* context, int column) noexcept {
  try {
    const auto& cursor = *reinterpret_cast<Cursor*>(raw);
    const Set& set = *reinterpret_cast<Table*>(raw->pVtab)->set;
    if (const int argument = column - static_cast<int>(set.columns.size()); argument >= 0) {
      if (sqlite3_value* const value = cursor.arguments[argument].get()) sqlite3_result_value(context, value);
      return SQLITE_OK;
    }
    const Json& row = cursor.rows[cursor.at];
    const auto found = row.is_object() ? row.find(set.columns[static_cast<std::size_t>(column)]) : row.end();
    if (found == row.end() || found->is_null()) {
      sqlite3_result_null(context);
    } else if (found->is_boolean()) {
      sqlite3_result_int(context, found->get<bool>() ? 1 : 0);
    } else if (found->is_number_integer()) {
      sqlite3_result_int64(context, found->get<sqlite3_int64>());
    } else if (found->is_string()) {
      give_text(context, found->get<std::string>());
    } else {
      give_text(context, base::dump_json(*found));
    }
    return SQLITE_OK;
  } catch (...) {
    return SQLITE_NOMEM;
  }
}

int x_rowid(sqlite3_vtab_cursor* raw, sqlite3_int64* out) noexcept {
  *out = reinterpret_cast<Cursor*>(raw)->rowid;
  return SQLITE_OK;
}

// Without xCreate the table cannot be created; a statement can only name it.
const sqlite3_module& module() {
  static sqlite3_module made = [] {
    sqlite3_module m;
    std::memset(&m, 0, sizeof m);
    m.xConnect = x_connect;
    m.xBestIndex = x_best_index;
    m.xDisconnect = x_disconnect;
    m.xOpen = x_open;
    m.xClose = x_close;
    m.xFilter = x_filter;
    m.xNext = x_next;
    m.xEof = x_eof;
    m.xColumn = x_column;
    m.xRowid = x_rowid;
    return m;
  }();
  return made;
}

}  // namespace

base::Status register_sets(sqlite3* db) {
  for (const Set& set : all_sets()) {
    const int rc = sqlite3_create_module_v2(db, set.name, &module(), const_cast<Set*>(&set), nullptr);
    if (rc != SQLITE_OK)
      return base::make_error(base::Code::kInternal,
                              std::string("cannot register ") + set.name + ": " + sqlite3_errstr(rc));
  }
  return {};
}

}  // namespace ext
