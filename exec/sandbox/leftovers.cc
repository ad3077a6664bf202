// See leftovers.h.
#include "exec/sandbox/leftovers.h"

#include <memory>
#include <utility>

#include "base/sqlite_handle.h"

namespace exec {
namespace {

// As for SQLite's own functions: allowed in triggers and views too.
constexpr int kFunctionFlags = SQLITE_UTF8 | SQLITE_INNOCUOUS;

// The next temporary object to drop. Triggers and views come before the tables that they read, virtual tables before
// the tables that belong to them, and newer objects before older ones.
constexpr const char* kNextTemporary =
    "SELECT type, name FROM sqlite_temp_master WHERE type IN ('table', 'view', 'trigger') AND name NOT LIKE "
    "'sqlite\\_%' ESCAPE '\\' "
    "ORDER BY type = 'trigger' DESC, type = 'view' DESC, sql LIKE 'CREATE VIRTUAL%' DESC, rowid DESC LIMIT 1";

constexpr const char* kAnyTemporary = "SELECT 1 FROM sqlite_temp_master";

struct Free {
  void operator()(char* text) const { sqlite3_free(text); }
};

}  // namespace

std::int64_t changes_of(sqlite3* db) {
  return sqlite3_libversion_number() >= 3037000 ? sqlite3_changes64(db) : sqlite3_changes(db);
}

std::int64_t total_changes_of(sqlite3* db) {
  return sqlite3_libversion_number() >= 3037000 ? sqlite3_total_changes64(db) : sqlite3_total_changes(db);
}

Leftovers::Leftovers(sqlite3* db) : db_(db) {
  sqlite3_create_function_v2(db_, "changes", 0, kFunctionFlags, this, changes, nullptr, nullptr, nullptr);
  sqlite3_create_function_v2(db_, "total_changes", 0, kFunctionFlags, this, total_changes, nullptr, nullptr, nullptr);
}

// changes() returns what the last INSERT, UPDATE or DELETE did. It
// is 0 until a statement of this request has changed something.
void Leftovers::changes(sqlite3_context* context, int, sqlite3_value**) noexcept {
  const auto& self = *static_cast<const Leftovers*>(sqlite3_user_data(context));
  sqlite3_result_int64(context, total_changes_of(self.db_) == self.total_before_ ? 0 : changes_of(self.db_));
}

void Leftovers::total_changes(sqlite3_context* context, int, sqlite3_value**) noexcept {
  const auto& self = *static_cast<const Leftovers*>(sqlite3_user_data(context));
  sqlite3_result_int64(context, total_changes_of(self.db_) - self.total_before_);
}

void Leftovers::begin() {
  sqlite3_set_last_insert_rowid(db_, 0);
  total_before_ = total_changes_of(db_);
  created_ = false;
  if (std::exchange(limited_, false)) sqlite3_exec(db_, "PRAGMA analysis_limit = 0", nullptr, nullptr, nullptr);
  end_deferral();  // not earlier: the executor needs the count of violations of the last request
}

// SQLite sets this flag while it compiles the pragma, so compile it again here. A real commit resets the flag by itself.
void Leftovers::end_deferral() {
  if (std::exchange(deferred_, false)) sqlite3_exec(db_, "PRAGMA defer_foreign_keys = OFF", nullptr, nullptr, nullptr);
}

base::Error Leftovers::failed() const {
  return base::sqlite_error(db_, "the request's temporary objects cannot be dropped");
}

base::Result<int> Leftovers::drop_temporary() {
  stays_ = false;
  if (!std::exchange(created_, false)) return 0;
  int count = 0;
  // Foreign keys off: a parent table may be dropped before its child. Every request sets this flag for itself.
  int enforced = 0;
  sqlite3_db_config(db_, SQLITE_DBCONFIG_ENABLE_FKEY, 0, &enforced);
  for (;;) {
    std::unique_ptr<char, Free> drop;
    {
      const base::Compiled next = base::compile(db_, kNextTemporary);
      sqlite3_stmt* const raw = next.get();
      const int rc = next ? sqlite3_step(raw) : SQLITE_ERROR;
      if (rc == SQLITE_DONE) break;
      if (rc != SQLITE_ROW) return failed();
      drop.reset(sqlite3_mprintf("DROP %s temp.\"%w\"", sqlite3_column_text(raw, 0), sqlite3_column_text(raw, 1)));
    }
    if (!drop) return base::make_error(base::Code::kInternal, "out of memory");
    if (sqlite3_exec(db_, drop.get(), nullptr, nullptr, nullptr) != SQLITE_OK) return failed();
    ++count;
  }
  if (count == 0) return 0;
  const base::Compiled any = base::compile(db_, kAnyTemporary);
  if (!any) return failed();
  stays_ = sqlite3_step(any.get()) == SQLITE_ROW;
  return count;
}

}  // namespace exec
