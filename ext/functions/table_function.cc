// See table_function.h.
#include "ext/functions/table_function.h"

#include <new>
#include <utility>

#include "ext/functions/access.h"
#include "ext/functions/caller.h"
#include "vfs/boundary.h"

namespace ext {
namespace {

// The user data of one function of one connection.
struct Module {
  Caller* caller;
  const TableFunction* function;
};
struct Table : sqlite3_vtab {
  Caller* caller;
  const TableFunction* function;
};
struct Cursor : sqlite3_vtab_cursor {
  TableCall call;
  std::unique_ptr<TableRows> rows;  // ends before the call
  sqlite3_int64 rowid = 0;          // 0: there is no row
};

Table& table_of(sqlite3_vtab* raw) { return *static_cast<Table*>(raw); }
Cursor& cursor_of(sqlite3_vtab_cursor* raw) { return *static_cast<Cursor*>(raw); }

int set_error(sqlite3_vtab* table, const base::Error& error) {
  sqlite3_free(std::exchange(table->zErrMsg, sqlite3_mprintf("%s", base::to_string(error).c_str())));
  return error.code == base::Code::kSql ? error.sqlite_code : base::extended_code(error.code);
}

int x_connect(sqlite3* db, void* raw, int, const char* const*, sqlite3_vtab** out, char**) noexcept {
  const auto [caller, function] = *static_cast<const Module*>(raw);
  int rc = sqlite3_declare_vtab(db, function->schema);
  if (rc == SQLITE_OK && function->direct_only) rc = sqlite3_vtab_config(db, SQLITE_VTAB_DIRECTONLY);
  if (rc != SQLITE_OK) return rc;
  *out = new (std::nothrow) Table{{}, caller, function};
  return *out != nullptr ? SQLITE_OK : SQLITE_NOMEM;
}

int x_disconnect(sqlite3_vtab* raw) noexcept {
  const std::unique_ptr<Table> table(&table_of(raw));
  if (table->function->forget != nullptr) table->function->forget(raw);
  return SQLITE_OK;
}

// Bit i of idxNum: argument i is given. SQLite passes their values to xFilter in that order.
int x_best_index(sqlite3_vtab* raw, sqlite3_index_info* info) noexcept {
  const TableFunction& function = *table_of(raw).function;
  info->estimatedCost = 1000;
  info->idxNum = 0;
  int given = 0;
  for (int argument = 0; argument < function.arguments; ++argument) {
    bool unusable = false;
    for (int i = 0; i < info->nConstraint; ++i) {
      const auto& constraint = info->aConstraint[i];
      if (constraint.iColumn != function.columns + argument || constraint.op != SQLITE_INDEX_CONSTRAINT_EQ) continue;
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
  if (function.sorted && info->nOrderBy == 1 && info->aOrderBy[0].iColumn == 0 && info->aOrderBy[0].desc == 0)
    info->orderByConsumed = 1;
  return SQLITE_OK;
}

int x_open(sqlite3_vtab* table, sqlite3_vtab_cursor** out) noexcept {
  *out = new (std::nothrow) Cursor{{}, {table_of(table).caller->db(), table_of(table).caller, table, {}}, {}};
  return *out != nullptr ? SQLITE_OK : SQLITE_NOMEM;
}

int x_close(sqlite3_vtab_cursor* raw) noexcept {
  delete &cursor_of(raw);
  return SQLITE_OK;
}

int x_next(sqlite3_vtab_cursor* raw) noexcept {
  return vfs::boundary(SQLITE_NOMEM, [&cursor = cursor_of(raw)] {
    const auto has_row = cursor.rows->next();
    cursor.rowid = has_row && *has_row ? cursor.rowid + 1 : 0;
    return has_row ? SQLITE_OK : set_error(cursor.pVtab, has_row.error());
  });
}

int x_filter(sqlite3_vtab_cursor* raw, int given, const char*, int, sqlite3_value** values) noexcept {
  return vfs::boundary(SQLITE_NOMEM, [&, &cursor = cursor_of(raw)] {
    cursor.rows.reset();
    cursor.rowid = 0;
    for (auto& argument : cursor.call.arguments) {
      argument.reset((given & 1) != 0 ? sqlite3_value_dup(*values++) : nullptr);
      if ((given & 1) != 0 && !argument) return SQLITE_NOMEM;
      given >>= 1;
    }
    const TableFunction& function = *table_of(raw->pVtab).function;
    if (const auto allowed = check_access(cursor.call.db, function.name); !allowed)
      return set_error(raw->pVtab, allowed.error());
    auto rows = function.open(function, cursor.call);
    if (!rows) return set_error(raw->pVtab, rows.error());
    cursor.rows = std::move(*rows);
    return x_next(raw);
  });
}

int x_eof(sqlite3_vtab_cursor* raw) noexcept { return cursor_of(raw).rowid == 0 ? 1 : 0; }

int x_column(sqlite3_vtab_cursor* raw, sqlite3_context* context, int column) noexcept {
  return vfs::boundary(SQLITE_NOMEM, [&] {
    cursor_of(raw).rows->give(context, column);
    return SQLITE_OK;
  });
}

int x_rowid(sqlite3_vtab_cursor* raw, sqlite3_int64* out) noexcept {
  *out = cursor_of(raw).rowid;
  return SQLITE_OK;
}

// Without xCreate the table cannot be created; a statement can only name it.
constexpr sqlite3_module kModule = {.xConnect = x_connect,
                                    .xBestIndex = x_best_index,
                                    .xDisconnect = x_disconnect,
                                    .xOpen = x_open,
                                    .xClose = x_close,
                                    .xFilter = x_filter,
                                    .xNext = x_next,
                                    .xEof = x_eof,
                                    .xColumn = x_column,
                                    .xRowid = x_rowid};

}  // namespace

std::string TableCall::text(int position) const {
  const auto* const text = argument(position) != nullptr ? sqlite3_value_text(argument(position)) : nullptr;
  return text != nullptr ? reinterpret_cast<const char*>(text) : "";
}

base::Status register_table_function(Caller& caller, const TableFunction& function) {
  // SQLite calls this when the module goes, and also when its creation fails.
  const auto release = [](void* raw) noexcept {
    const std::unique_ptr<Module> module(static_cast<Module*>(raw));
    Caller::release(module->caller);
  };
  const int rc =
      sqlite3_create_module_v2(caller.db(), function.name, &kModule, new Module{caller.share(), &function}, release);
  if (rc == SQLITE_OK) return {};
  return base::make_error(base::Code::kInternal,
                          std::string("cannot register ") + function.name + ": " + sqlite3_errstr(rc));
}

}  // namespace ext
