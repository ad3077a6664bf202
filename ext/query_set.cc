// hql_query(sql[, parameters[, level]]): the rows of a SELECT, each as a JSON object, read with the freshness that the caller wants
// (vfs/read_level.h). The statement runs on a connection of its own to the same database, on this node (ext/query_connections.h).
// A process without a node asks one for all rows at once. SQL threads.
#include <cstring>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "exec/confine.h"
#include "exec/json.h"
#include "exec/statements.h"
#include "ext/query_connections.h"
#include "ext/runtime.h"
#include "ext/sql_function.h"
#include "vfs/boundary.h"
#include "vfs/read_level.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::Code;
using base::Status;

enum Column : int { kNumber, kRow, kSql, kParameters, kLevel };
constexpr int kArguments = 3;
constexpr char kSchema[] =
    "CREATE TABLE x(idx INTEGER, row TEXT, sql TEXT HIDDEN, parameters TEXT HIDDEN, level TEXT HIDDEN)";

struct EndStatement {
  void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
};

struct Table {
  sqlite3_vtab base;  // must be first, for SQLite
  sqlite3* db;
};
struct Cursor {
  sqlite3_vtab_cursor base{};
  bool denied = false;  // by the authorizer of `connection`
  QueryConnection connection;
  std::unique_ptr<sqlite3_stmt, EndStatement> statement;  // ends before its connection
  exec::Statement source;                                 // its parameters are bound
  std::string arguments[kArguments];
  std::optional<std::string> fetched;  // all rows, from a node of another host, one on each line
  std::size_t begin = 0;               // of the present row in it, and its end
  std::size_t end = 0;
  sqlite3_int64 number = 0;  // of the row; 0: there is none
};

int set_error(sqlite3_vtab* table, const base::Error& error) {
  sqlite3_free(table->zErrMsg);
  table->zErrMsg = sqlite3_mprintf("%s", base::to_string(error).c_str());
  return error.code == Code::kSql ? error.sqlite_code : base::extended_code(error.code);
}

// The parameters are a JSON array. A blob in it is {"$blob":"base64"}.
base::Result<exec::Statement> parse(const Cursor& cursor) {
  const std::string& parameters = cursor.arguments[kParameters - kSql];
  HQL_ASSIGN(values,
             exec::parameters_of_json(parameters.empty() ? "[]" : parameters, "hql_query(): argument 2 (parameters)"));
  return exec::Statement{cursor.arguments[0], std::move(values)};
}

Status fetch(const Table& table, Cursor& cursor, exec::Statement source) {
  const CallDefaults defaults = defaults_of(table.db);
  exec::Request request{.kind = exec::RequestKind::kReturning, .statements = {}};
  request.statements.push_back(std::move(source));
  const Call call{.op = Op::kQuery,
                  .text = defaults.database,
                  .timeout_ms = defaults.timeout_ms,
                  .request = exec::encode(request),
                  .key = cursor.arguments[kLevel - kSql]};
  HQL_ASSIGN(rows, ext::call(table.db, call, defaults.timeout_ms));
  cursor.fetched = std::string(base::text_of(rows));
  cursor.begin = cursor.end = 0;
  return {};
}

// The statement may do what it may in a process without a node.
int authorize_query(void* cursor, int action, const char* one, const char* two, const char*, const char*) noexcept {
  return vfs::boundary(SQLITE_DENY, [&] {
    if (exec::refusal(exec::Confined::kReading, exec::Sees::kNode, action, one, two).empty()) return SQLITE_OK;
    static_cast<Cursor*>(cursor)->denied = true;
    return SQLITE_DENY;
  });
}

Status prepare_query(Cursor& cursor) {
  sqlite3* const db = cursor.connection.db.get();
  cursor.denied = false;
  sqlite3_set_authorizer(db, authorize_query, &cursor);
  sqlite3_stmt* statement = nullptr;
  const char* tail = nullptr;
  if (sqlite3_prepare_v2(db, cursor.source.sql.c_str(), -1, &statement, &tail) != SQLITE_OK) {
    if (!cursor.denied) return query_error(db);
    return base::make_error(Code::kRefused, std::string("hql_query() only reads its database (") + sqlite3_errmsg(db) +
                                                "); run this as a statement of your own");
  }
  cursor.statement.reset(statement);
  if (statement == nullptr || sqlite3_stmt_readonly(statement) == 0)
    return base::make_error(Code::kArgument, "hql_query() only reads; write with plain SQL or hql_execute()");
  sqlite3_stmt* second = nullptr;  // a comment after the statement is allowed
  const bool more = sqlite3_prepare_v2(db, tail, -1, &second, nullptr) != SQLITE_OK || second != nullptr;
  sqlite3_finalize(second);
  if (more)
    return base::make_error(Code::kArgument, "hql_query(): one statement expected, more follow at \"" +
                                                 std::string(tail).substr(0, 40) + "\"");
  return exec::bind_all(statement, cursor.source);
}

Status open(const Table& table, Cursor& cursor) {
  HQL_TRY(refuse_full_text(table.db, "hql_query", "'.'hql_query'"));  // content=hql_query
  if (cursor.arguments[0].empty())
    return base::make_error(Code::kArgument, "hql_query(sql[, parameters[, level]]): the statement is missing");
  if (uses_remote(table.db)) {
    HQL_ASSIGN(wanted, parse(cursor));
    return fetch(table, cursor, std::move(wanted));
  }
  const vfs::ConnectionInfo info = vfs::connection_info(table.db);
  const std::string name = info.managed ? info.name : defaults_of(table.db).database;
  HQL_ASSIGN(node, node_of(table.db));
  const std::string& level = cursor.arguments[kLevel - kSql];
  if (const auto known = vfs::parse_read_level(level); !level.empty() && !known) return known.error();
  const std::string uri =
      "file:" + name + "?vfs=hiqlite&mode=ro" + (node ? "&node=" + std::to_string(node->value) : "");
  HQL_ASSIGN(connection, take_query_connection(&table, uri, level));
  cursor.connection = std::move(connection);
  HQL_ASSIGN(source, parse(cursor));
  cursor.source = std::move(source);
  return prepare_query(cursor);
}

// Ends the statement, and keeps its connection for the caller's next one.
void finish_query(Cursor& cursor) {
  cursor.statement.reset();
  if (!cursor.connection.db) return;
  sqlite3_set_authorizer(cursor.connection.db.get(), nullptr, nullptr);
  keep_query_connection(cursor.base.pVtab, std::exchange(cursor.connection, {}));
}

int step(sqlite3_vtab_cursor* raw) {
  auto& cursor = *reinterpret_cast<Cursor*>(raw);
  if (cursor.fetched) {
    cursor.begin = cursor.number == 0 ? 0 : cursor.end + 1;
    cursor.end = cursor.fetched->find('\n', cursor.begin);
    cursor.number = cursor.end == std::string::npos ? 0 : cursor.number + 1;
    return SQLITE_OK;
  }
  const int rc = sqlite3_step(cursor.statement.get());
  if (rc == SQLITE_ROW) {
    ++cursor.number;
    return SQLITE_OK;
  }
  cursor.number = 0;
  return rc == SQLITE_DONE ? SQLITE_OK : set_error(raw->pVtab, query_error(cursor.connection.db.get()));
}

int x_connect(sqlite3* db, void*, int, const char* const*, sqlite3_vtab** out, char**) noexcept {
  if (const int rc = sqlite3_declare_vtab(db, kSchema); rc != SQLITE_OK) return rc;
  // A view or a trigger of a foreign file must not run SQL on the cluster's database.
  if (const int rc = sqlite3_vtab_config(db, SQLITE_VTAB_DIRECTONLY); rc != SQLITE_OK) return rc;
  auto* const table = new (std::nothrow) Table{{}, db};
  if (table == nullptr) return SQLITE_NOMEM;
  *out = &table->base;
  return SQLITE_OK;
}

int x_disconnect(sqlite3_vtab* table) noexcept {
  close_query_connection(table);
  delete reinterpret_cast<Table*>(table);
  return SQLITE_OK;
}

// Bit i of idxNum: argument i is given. SQLite passes their values to xFilter in that order.
int x_best_index(sqlite3_vtab*, sqlite3_index_info* info) noexcept {
  info->estimatedCost = 1000;
  info->idxNum = 0;
  int given = 0;
  for (int argument = 0; argument < kArguments; ++argument)
    for (int i = 0; i < info->nConstraint; ++i) {
      const auto& constraint = info->aConstraint[i];
      if (constraint.iColumn != kSql + argument || constraint.op != SQLITE_INDEX_CONSTRAINT_EQ) continue;
      if (constraint.usable == 0) return SQLITE_CONSTRAINT;
      info->aConstraintUsage[i].argvIndex = ++given;
      info->aConstraintUsage[i].omit = 1;
      info->idxNum |= 1 << argument;
      break;
    }
  return SQLITE_OK;
}

int x_open(sqlite3_vtab*, sqlite3_vtab_cursor** out) noexcept {
  auto* const cursor = new (std::nothrow) Cursor;
  if (cursor == nullptr) return SQLITE_NOMEM;
  *out = &cursor->base;
  return SQLITE_OK;
}

int x_close(sqlite3_vtab_cursor* raw) noexcept {
  const std::unique_ptr<Cursor> cursor(reinterpret_cast<Cursor*>(raw));
  return vfs::boundary(SQLITE_NOMEM, [&] {
    finish_query(*cursor);
    return SQLITE_OK;
  });
}

int x_filter(sqlite3_vtab_cursor* raw, int index, const char*, int, sqlite3_value** values) noexcept {
  try {
    auto& cursor = *reinterpret_cast<Cursor*>(raw);
    finish_query(cursor);
    cursor.fetched.reset();
    cursor.number = 0;
    int given = 0;
    for (int argument = 0; argument < kArguments; ++argument) {
      cursor.arguments[argument].clear();
      if ((index >> argument & 1) == 0) continue;
      const auto* const text = sqlite3_value_text(values[given++]);
      if (text != nullptr) cursor.arguments[argument] = reinterpret_cast<const char*>(text);
    }
    if (const Status opened = open(*reinterpret_cast<Table*>(raw->pVtab), cursor); !opened)
      return set_error(raw->pVtab, opened.error());
    return step(raw);
  } catch (...) {
    return SQLITE_NOMEM;
  }
}

int x_next(sqlite3_vtab_cursor* raw) noexcept {
  try {
    return step(raw);
  } catch (...) {
    return SQLITE_NOMEM;
  }
}

int x_eof(sqlite3_vtab_cursor* raw) noexcept { return reinterpret_cast<Cursor*>(raw)->number == 0 ? 1 : 0; }

int x_column(sqlite3_vtab_cursor* raw, sqlite3_context* context, int column) noexcept {
  try {
    const auto& cursor = *reinterpret_cast<Cursor*>(raw);
    if (column == kNumber) {
      sqlite3_result_int64(context, cursor.number);
    } else if (column == kRow && cursor.fetched) {
      give_text(context, cursor.fetched->substr(cursor.begin, cursor.end - cursor.begin));
    } else if (column == kRow) {
      std::string row;
      exec::append_row(row, cursor.statement.get());
      give_text(context, row);
    } else {
      give_text(context, cursor.arguments[column - kSql]);
    }
    return SQLITE_OK;
  } catch (...) {
    return SQLITE_NOMEM;
  }
}

int x_rowid(sqlite3_vtab_cursor* raw, sqlite3_int64* out) noexcept {
  *out = reinterpret_cast<Cursor*>(raw)->number;
  return SQLITE_OK;
}

const sqlite3_module& module() {
  static const sqlite3_module made = [] {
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

Status register_query(sqlite3* db) {
  static std::once_flag watched;
  std::call_once(watched, watch_query_connections);
  const int rc = sqlite3_create_module_v2(db, "hql_query", &module(), nullptr, nullptr);
  if (rc == SQLITE_OK) return {};
  return base::make_error(Code::kInternal, std::string("cannot register hql_query: ") + sqlite3_errstr(rc));
}

}  // namespace ext
