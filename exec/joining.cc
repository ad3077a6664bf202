// The hidden virtual table behind exec/joining.h. SQLite tells a virtual table everything that happens to a transaction:
//
//   join()               INSERT INTO the table: takes WRITER, and xUpdate adds to the list
//   savepoints           xSavepoint, xRelease, xRollbackTo; also for statements that are undone
//   commit, of any kind  xSync, before the commit frame: the list goes to the held commit (vfs::join)
//   afterwards           xCommit or xRollback: the list is forgotten
//
// docs/internals/sqlite.md, "A virtual table that hears of commits", has what was found out by experiment.
#include "exec/joining.h"

#include <cstring>
#include <functional>
#include <new>
#include <utility>
#include <variant>

#include "base/text/error_text.h"
#include "exec/joined_list.h"
#include "pages/tx.h"
#include "vfs/boundary.h"
#include "vfs/shim.h"

namespace exec {
namespace {

static_assert(cache::kJoinedBytesMax <= pages::kJoinedBytesMax);

// SQLite lets nobody create a table whose name begins with "sqlite_", so no table of the application takes this one's place.
constexpr char kTable[] = "sqlite_hql_joined";
constexpr char kInsert[] = "INSERT INTO main.sqlite_hql_joined VALUES (?1)";
// The type of the pointer that join() binds. SQL cannot make such a value, so nobody else can add anything.
constexpr char kPointer[] = "hql_joined";

// What join() passes to x_update(), and the answer.
struct Addition {
  std::function<base::Status(JoinedList&)> add_to;
  base::Status added = base::make_error(base::Code::kInternal, "the transaction did not take the change");
};

struct Table {
  sqlite3_vtab base;  // must be first, for SQLite
  sqlite3* db;
  JoinedList list;
};
Table& of(sqlite3_vtab* table) { return *reinterpret_cast<Table*>(table); }

int fail(sqlite3_vtab* table, const std::string& text, int code) {
  sqlite3_free(table->zErrMsg);
  table->zErrMsg = sqlite3_mprintf("%s", text.c_str());
  return code;
}
int fail(sqlite3_vtab* table, const base::Error& error) {
  vfs::set_last_error(error);
  return fail(table, base::to_string(error), base::extended_code(error.code));
}

int x_connect(sqlite3* db, void*, int, const char* const*, sqlite3_vtab** out, char**) noexcept {
  int rc = sqlite3_declare_vtab(db, "CREATE TABLE x(addition)");
  // Without this, triggers could write to the table.
  if (rc == SQLITE_OK) rc = sqlite3_vtab_config(db, SQLITE_VTAB_DIRECTONLY);
  if (rc != SQLITE_OK) return rc;
  auto* const table = new (std::nothrow) Table{{}, db, {}};
  if (table == nullptr) return SQLITE_NOMEM;
  *out = &table->base;
  return SQLITE_OK;
}

int x_disconnect(sqlite3_vtab* table) noexcept {
  delete &of(table);
  return SQLITE_OK;
}

// Every SELECT, UPDATE and DELETE begins here, and ends.
int x_best_index(sqlite3_vtab* table, sqlite3_index_info*) noexcept {
  return vfs::boundary(SQLITE_NOMEM, [table] {
    return fail(table, std::string(kTable) + " cannot be read: it belongs to hql_notify() and the like", SQLITE_ERROR);
  });
}

// A refusal of the list is no error of this INSERT: for some codes SQLite would roll back the whole transaction.
int x_update(sqlite3_vtab* table, int count, sqlite3_value** values, sqlite3_int64* rowid) noexcept {
  return vfs::boundary(SQLITE_NOMEM, [&] {
    auto* const addition = count < 3 ? nullptr : static_cast<Addition*>(sqlite3_value_pointer(values[2], kPointer));
    if (addition == nullptr)
      return fail(table, std::string(kTable) + " cannot be written: it belongs to hql_notify() and the like",
                  SQLITE_ERROR);
    addition->added = addition->add_to(of(table).list);
    *rowid = sqlite3_last_insert_rowid(of(table).db);  // so that the application's value stays
    return SQLITE_OK;
  });
}

int x_begin(sqlite3_vtab*) noexcept { return SQLITE_OK; }

int x_savepoint(sqlite3_vtab* table, int level) noexcept {
  return vfs::boundary(SQLITE_NOMEM, [&] {
    of(table).list.savepoint(level);
    return SQLITE_OK;
  });
}
int x_release(sqlite3_vtab* table, int level) noexcept {
  return vfs::boundary(SQLITE_NOMEM, [&] {
    of(table).list.release(level);
    return SQLITE_OK;
  });
}
int x_rollback_to(sqlite3_vtab* table, int level) noexcept {
  return vfs::boundary(SQLITE_NOMEM, [&] {
    of(table).list.roll_back_to(level);
    return SQLITE_OK;
  });
}

// Writes page 1 as it is. A transaction without a changed page has no commit frame, and so no log entry.
int write_first_page(sqlite3* db) {
  sqlite3_stmt* read = nullptr;
  int rc = sqlite3_prepare_v2(db, "PRAGMA main.user_version", -1, &read, nullptr);
  if (rc != SQLITE_OK) return rc;
  const bool known = sqlite3_step(read) == SQLITE_ROW;
  const int version = sqlite3_column_int(read, 0);
  rc = sqlite3_finalize(read);
  if (!known) return rc != SQLITE_OK ? rc : SQLITE_ERROR;
  const std::string write = "PRAGMA main.user_version = " + std::to_string(version);
  return sqlite3_exec(db, write.c_str(), nullptr, nullptr, nullptr);
}

// May be called again: after a COMMIT that was busy, the transaction is still open. So the list stays until the end.
int x_sync(sqlite3_vtab* table) noexcept {
  return vfs::boundary(SQLITE_NOMEM, [table] {
    Table& self = of(table);
    const bool carries = !self.list.joined().empty();
    if (carries)
      if (const int rc = write_first_page(self.db); rc != SQLITE_OK) return fail(table, sqlite3_errmsg(self.db), rc);
    const base::Status joined = vfs::join(self.db, cache::encode(self.list.joined()));
    return joined ? SQLITE_OK : fail(table, joined.error());
  });
}

int x_end(sqlite3_vtab* table) noexcept {
  of(table).list.clear();
  return SQLITE_OK;
}

const sqlite3_module& module() {
  static const sqlite3_module made = [] {
    sqlite3_module m;
    std::memset(&m, 0, sizeof m);
    m.iVersion = 2;  // with savepoints
    m.xConnect = x_connect;
    m.xDisconnect = x_disconnect;
    m.xBestIndex = x_best_index;
    m.xUpdate = x_update;
    m.xBegin = x_begin;
    m.xSync = x_sync;
    m.xCommit = x_end;
    m.xRollback = x_end;
    m.xSavepoint = x_savepoint;
    m.xRelease = x_release;
    m.xRollbackTo = x_rollback_to;
    return m;
  }();
  return made;
}

// Whether a statement that writes is calling us. One that waits with a row of its RETURNING has changed everything
// already, and a blob handle (no SQL) runs nothing.
bool called_by_a_write(sqlite3* db) {
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at))
    if (sqlite3_stmt_busy(at) != 0 && sqlite3_stmt_readonly(at) == 0 && sqlite3_data_count(at) == 0 &&
        sqlite3_sql(at) != nullptr)
      return true;
  return false;
}

bool in_transaction_of_main(sqlite3* db) {
  return sqlite3_get_autocommit(db) == 0 && sqlite3_db_readonly(db, "main") == 0 && vfs::connection_info(db).managed;
}

base::Status add(sqlite3* db, Addition addition) {
  if (!joins(db))
    return base::make_error(base::Code::kMisuse,
                            "there is no open transaction of a replicated database; call it between BEGIN and COMMIT");
  if (sqlite3_get_autocommit(db) != 0)
    return base::make_error(base::Code::kMisuse,
                            "a statement that writes has not ended, and could not take it back if it fails; call it by "
                            "a SELECT of its own, with both between BEGIN and COMMIT");
  // The hidden table belongs to the main database.
  if (!in_transaction_of_main(db))
    return base::make_error(base::Code::kMisuse,
                            "it cannot join the transaction of an attached database; open the replicated database as "
                            "the main one, or call it after COMMIT");
  // If an INSERT of one row fails, SQLite has no statement journal to undo what a function did meanwhile.
  if (called_by_a_write(db))
    return base::make_error(base::Code::kMisuse,
                            "inside a transaction it needs a SELECT of its own: an INSERT, UPDATE or DELETE that fails "
                            "could not take it back");
  sqlite3_stmt* insert = nullptr;
  int rc = sqlite3_prepare_v2(db, kInsert, -1, &insert, nullptr);
  if (rc == SQLITE_OK) {
    sqlite3_bind_pointer(insert, 1, &addition, kPointer, nullptr);
    sqlite3_step(insert);
    rc = sqlite3_finalize(insert);
  }
  if (rc == SQLITE_OK) return std::move(addition.added);
  // The code is SQLite's, as for an INSERT. If it has a number of ours (base/code.h), so has the VFS a better text.
  constexpr int kFirstOfOurs = 64;
  base::Error error = base::make_error(base::Code::kSql, sqlite3_errmsg(db));
  error.sqlite_code = sqlite3_extended_errcode(db);
  if (error.sqlite_code >> 8 >= kFirstOfOurs) error.message = base::to_string(vfs::last_error());
  return base::restore_facts(std::move(error));
}

}  // namespace

bool joins(sqlite3* db) {
  return in_transaction_of_main(db) || (sqlite3_txn_state(db, nullptr) == SQLITE_TXN_WRITE && vfs::writes_to_any(db));
}

base::Status join(sqlite3* db, cache::Command command) {
  return add(db, {[&](JoinedList& list) { return list.add(std::move(command)); }});
}

base::Status join_all(sqlite3* db, std::vector<cache::Command> commands) {
  return add(db, {[&](JoinedList& list) { return list.add_all(std::move(commands)); }});
}

base::Result<std::vector<std::string>> joined_counters(sqlite3* db) {
  std::vector<std::string> names;
  const auto collect = [&names](const JoinedList& list) {
    for (const cache::Command& command : list.joined().commands) {
      if (const auto* const sum = std::get_if<cache::CounterAdd>(&command)) names.push_back(sum->name);
      if (const auto* const set = std::get_if<cache::CounterSet>(&command)) names.push_back(set->name);
    }
    return base::ok();
  };
  HQL_TRY(add(db, {collect}));
  return names;
}

base::Status fence(sqlite3* db, const std::string& key, std::uint64_t token) {
  return add(db, {[&](JoinedList& list) { return list.add(cache::Fence{key, token}); }});
}

base::Status register_joining(sqlite3* db) {
  const int rc = sqlite3_create_module_v2(db, kTable, &module(), nullptr, nullptr);
  if (rc == SQLITE_OK) return {};
  return base::make_error(base::Code::kInternal, std::string("cannot register ") + kTable + ": " + sqlite3_errstr(rc));
}

}  // namespace exec
