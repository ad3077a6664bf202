// See migrate.h. The table is the one that hiqlite has, so its users can go on with theirs.
#include "exec/migrations/migrate.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <string_view>

#include "base/error_facts.h"
#include "base/text/ascii.h"
#include "base/text/json.h"
#include "exec/connection.h"
#include "exec/sandbox/interrupter.h"
#include "exec/sandbox/sandbox.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/transaction.h"
#include "exec/violations.h"
#include "vfs/activity/activity_control.h"
#include "vfs/boundary.h"
#include "vfs/shim.h"

namespace exec {
namespace {

using base::Code;
using base::Json;
using base::Result;
using base::Status;

constexpr int kProgressInstructions = 4000;
constexpr char kTable[] =
    "CREATE TABLE IF NOT EXISTS _migrations (id INTEGER NOT NULL PRIMARY KEY, name TEXT NOT NULL, ts INTEGER NOT NULL, "
    "hash TEXT NOT NULL)";
constexpr char kNothingApplied[] = "; nothing of it was applied";

Result<base::Connection> open_database(const std::string& database, const std::optional<base::NodeId>& node,
                                       int flags) {
  HQL_ASSIGN(db, open_connection(uri_of(database, node) + "&hql_migrate=1", flags | SQLITE_OPEN_URI, "hiqlite"));
  sqlite3_extended_result_codes(db.get(), 1);
  sqlite3_busy_timeout(db.get(), kMigrateWaitMs);
  return std::move(db);
}

// Of the value of a PRAGMA.
bool is_on(const char* value) {
  constexpr std::array kOn = {"1", "on", "true", "yes"};
  return std::any_of(kOn.begin(), kOn.end(), [&](const char* word) { return sqlite3_stricmp(value, word) == 0; });
}

// The line of the first word behind `offset`, which is between two statements.
std::size_t line_of(std::string_view sql, std::size_t offset) {
  std::vector<std::size_t> ends;
  for (std::size_t end = sql.find('\n'); end != std::string_view::npos; end = sql.find('\n', end + 1))
    ends.push_back(end);
  const auto is_before = [&](std::size_t end) { return end < offset || is_blank(sql.substr(offset, end - offset)); };
  return static_cast<std::size_t>(std::partition_point(ends.begin(), ends.end(), is_before) - ends.begin()) + 1;
}

int stop_if_cancelled(void* slot) noexcept {
  return slot != nullptr && static_cast<const vfs::ActivitySlot*>(slot)->is_cancelled() ? 1 : 0;
}

// One migration, in its transaction.
class Migrating {
 public:
  Migrating(sqlite3* db, const MigrateParams& params, const Migration& migration)
      : db_(db),
        params_(params),
        migration_(migration),
        title_(title_of(migration)),
        slot_(vfs::activity_slot_of(db)),
        interrupter_(set_progress_handler(db, kProgressInstructions, stop_if_cancelled, slot_)) {}

  // Whether it was applied by this call.
  Result<bool> apply() {
    sqlite3_db_config(db_, SQLITE_DBCONFIG_ENABLE_FKEY, params_.foreign_keys ? 1 : 0, nullptr);
    HQL_TRY(begin());
    auto applied = apply_inside();
    if (sqlite3_get_autocommit(db_) == 0) sqlite3_exec(db_, "ROLLBACK", nullptr, nullptr, nullptr);
    return applied;
  }

 private:
  Status run(const char* sql) {
    vfs::set_last_error({});
    return sqlite3_exec(db_, sql, nullptr, nullptr, nullptr) == SQLITE_OK ? base::ok() : titled(last_error(db_));
  }

  Status begin() {
    sqlite3_busy_timeout(db_, params_.lock_wait_ms);
    Status begun = run("BEGIN IMMEDIATE");
    const auto is_busy = [&begun] { return !begun && begun.error().sqlite_code == SQLITE_BUSY; };
    // Another migration or an import may take any time, and ends by itself.
    while (is_busy() && params_.awaits_commands && vfs::last_lock_holder().find("(hiqlite)") != std::string::npos) {
      params_.warn(title_ + " still waits" + vfs::last_lock_holder());
      begun = run("BEGIN IMMEDIATE");
    }
    if (!is_busy()) return begun;
    base::Error error = begun.error();
    error.message += "; it waited " + std::to_string(params_.lock_wait_ms) + " ms; raise --timeout or the busy timeout";
    return error;
  }

  Result<bool> apply_inside() {
    HQL_TRY(run(kTable));
    HQL_ASSIGN(applied, was_applied());
    if (applied) return false;
    if (!migration_.up) return titled(migration_.up.error(), "; no migration was applied");
    for (const std::string& warning : migration_.up->warnings) params_.warn(title_ + ": " + warning);
    if (sqlite3_set_authorizer == nullptr) return titled(no_authorizer());
    HQL_ASSIGN(tables, tables_of(db_));
    unchanged_ = std::move(tables);
    sqlite3_set_authorizer(db_, authorize, this);
    const Status ran = run_script();
    sqlite3_set_authorizer(db_, nullptr, nullptr);
    if (!ran) return ran.error();
    HQL_ASSIGN(violations, violations_outside(db_, unchanged_));
    HQL_TRY(refuse_new(violations));
    HQL_TRY(note());
    HQL_TRY(run("COMMIT"));
    if (migration_.encoding == "Windows-1252") params_.warn(title_ + " is not UTF-8, and was read as Windows-1252");
    for (const Violation& violation : violations)
      params_.warn(title_ + " was applied, and leaves foreign key violations: " + to_string(violation) +
                   "; see PRAGMA foreign_key_check");
    return true;
  }

  Result<bool> was_applied() {
    HQL_ASSIGN(find, prepare("SELECT name, hash FROM _migrations WHERE id = ?1"));
    sqlite3_bind_int64(find.get(), 1, migration_.id);
    const int rc = sqlite3_step(find.get());
    if (rc == SQLITE_DONE) return false;
    if (rc != SQLITE_ROW) return titled(last_error(db_));
    if (!has_hash(migration_, base::column_text(find.get(), 1)))
      return base::make_error(Code::kRefused,
                              title_ + " was applied with another text (as \"" + base::column_text(find.get(), 0) +
                                  "\"); give it back its text, and put the change into a new migration");
    // Releases that did not decode files took the bytes as they were, up to the first zero.
    if (!migration_.up) {
      const std::string& cause = base::facts_of(migration_.up.error()).cause;  // its advice would change the hash
      params_.warn(title_ + " was applied earlier, " + (migration_.readable ? "as plain SQL: " : "perhaps in part: ") +
                   (cause.empty() ? migration_.up.error().message : cause) + "; leave the file as it is");
    }
    return true;
  }

  Status run_script() {
    const std::string& sql = migration_.up->sql;
    for (const char* at = sql.c_str(); *at != '\0';) {
      const auto offset = static_cast<std::size_t>(at - sql.c_str());
      Status ran = run_next(at);
      if (ran) continue;
      base::Error error = refused_ != nullptr ? base::make_error(Code::kArgument, refused_) : ran.error();
      error.message = "line " + std::to_string(line_of(sql, offset)) + ": " + error.message;
      return titled(error, kNothingApplied);
    }
    if (savepoints_.empty()) return {};
    return titled(base::make_error(Code::kArgument, "it ends with an open SAVEPOINT; add its RELEASE"),
                  kNothingApplied);
  }

  // Runs the statement at `at`, and moves `at` behind it.
  Status run_next(const char*& at) {
    vfs::set_last_error({});
    sqlite3_stmt* raw = nullptr;
    if (sqlite3_prepare_v2(db_, at, -1, &raw, &at) != SQLITE_OK) return last_error(db_);
    const base::Compiled statement(raw);
    HQL_TRY(vfs::refuse_if_cancelled(slot_));
    vfs::announce_statement(db_, raw);
    const Interrupter::Scope scope(interrupter_.get());
    int rc = raw != nullptr ? SQLITE_ROW : SQLITE_DONE;
    while (rc == SQLITE_ROW) rc = sqlite3_step(raw);
    if (rc == SQLITE_INTERRUPT) return vfs::cancelled_error(params_.database);
    if (rc != SQLITE_DONE) return last_error(db_);
    // SQLite ignores the PRAGMA in a transaction, and a rebuild of a table would then delete the rows that refer to it. They stay off to the
    // end of the script: Drizzle turns them on again after the first of several rebuilds.
    if (turned_off_) sqlite3_db_config(db_, SQLITE_DBCONFIG_ENABLE_FKEY, 0, nullptr);
    return {};
  }

  // Where foreign keys are enforced, a migration may keep the violations that it found, but not add any.
  Status refuse_new(const std::vector<Violation>& violations) {
    const bool commit_fails = has_deferred_violations(db_);
    if (violations.empty() || !params_.foreign_keys || !(turned_off_ || commit_fails)) return {};
    HQL_ASSIGN(committed, open_database(params_.database, params_.node, SQLITE_OPEN_READONLY));
    for (const Violation& violation : violations) {
      HQL_ASSIGN(before, violations_in(committed.get(), violation.table));
      const auto was_there = [&](const Violation& old) {
        return sqlite3_stricmp(old.parent.c_str(), violation.parent.c_str()) == 0 && old.rows >= violation.rows;
      };
      if (violation.rows == 0 || std::any_of(before.begin(), before.end(), was_there)) continue;
      base::Error error = violated_foreign_key();
      error.message += ": " + to_string(violation);
      return titled(error, kNothingApplied);
    }
    return {};
  }

  Status note() {
    HQL_ASSIGN(insert,
               prepare("INSERT INTO _migrations (id, name, ts, hash) VALUES (?1, ?2, CAST(strftime('%s', 'now') "
                       "AS INTEGER), ?3)"));
    sqlite3_bind_int64(insert.get(), 1, migration_.id);
    sqlite3_bind_text(insert.get(), 2, migration_.name.c_str(), -1, SQLITE_TRANSIENT);
    sqlite3_bind_text(insert.get(), 3, hash_of(migration_).c_str(), -1, SQLITE_TRANSIENT);
    return sqlite3_step(insert.get()) == SQLITE_DONE ? base::ok() : titled(last_error(db_));
  }

  static int authorize(void* raw, int action, const char* one, const char* two, const char*, const char*) noexcept {
    return vfs::boundary(SQLITE_DENY, [&] { return static_cast<Migrating*>(raw)->watch(action, one, two); });
  }

  int watch(int action, const char* one, const char* two) {
    // A COMMIT in the middle would leave a half.
    if (action == SQLITE_TRANSACTION) {
      refused_ = "leave BEGIN, COMMIT and ROLLBACK out, each migration is one transaction";
      return SQLITE_DENY;
    }
    if (action == SQLITE_SAVEPOINT) follow(control_of(action, one, two));
    if (action == SQLITE_PRAGMA && two != nullptr && sqlite3_stricmp(one, "foreign_keys") == 0 && !is_on(two))
      turned_off_ = true;
    if (action == SQLITE_INSERT || action == SQLITE_UPDATE || action == SQLITE_DELETE || action == SQLITE_DROP_TABLE)
      unchanged_.erase(base::lower_case(one));
    if (action == SQLITE_ALTER_TABLE) unchanged_.erase(base::lower_case(two));
    return SQLITE_OK;
  }

  // Each statement runs right after it is compiled, and an error ends the migration.
  void follow(const Control& control) {
    if (control.verb == Control::Verb::kSavepoint) return savepoints_.push_back(control.name);
    while (!savepoints_.empty() && sqlite3_stricmp(savepoints_.back().c_str(), control.name.c_str()) != 0)
      savepoints_.pop_back();
    if (!savepoints_.empty() && control.verb == Control::Verb::kRelease) savepoints_.pop_back();
  }

  Result<base::Compiled> prepare(const char* sql) {
    base::Compiled statement = base::compile(db_, sql);
    if (!statement) return titled(last_error(db_, "_migrations"));
    return statement;
  }

  [[nodiscard]] base::Error titled(base::Error error, const char* end = "") const {
    error.message = title_ + ": " + error.message + end;
    return error;
  }

  sqlite3* const db_;
  const MigrateParams& params_;
  const Migration& migration_;
  const std::string title_;
  vfs::ActivitySlot* const slot_;
  const std::unique_ptr<Interrupter> interrupter_;
  TableNames unchanged_;                 // by the script so far
  bool turned_off_ = false;              // the script has run PRAGMA foreign_keys = OFF
  std::vector<std::string> savepoints_;  // that the script has open
  const char* refused_ = nullptr;        // why watch() has ended the script
};

}  // namespace

Result<int> migrate(const MigrateParams& params, const std::vector<Migration>& migrations) {
  HQL_ASSIGN(db, open_database(params.database, params.node, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE));
  vfs::declare_never_idle(db.get());
  // These come first. They change nothing: each was applied already, or fails.
  for (const Migration& migration : migrations)
    if (!migration.up) HQL_TRY(Migrating(db.get(), params, migration).apply());
  int applied = 0;
  for (const Migration& migration : migrations) {
    if (!migration.up) continue;
    HQL_ASSIGN(now, Migrating(db.get(), params, migration).apply());
    applied += now ? 1 : 0;
  }
  return applied;
}

Result<std::string> applied_migrations(sqlite3* db) {
  Json rows = Json::array();
  const base::Compiled compiled = base::compile(db, "SELECT id, name, hash, ts FROM main._migrations ORDER BY id");
  sqlite3_stmt* const statement = compiled.get();
  while (compiled && sqlite3_step(statement) == SQLITE_ROW)
    rows.push_back({{"id", sqlite3_column_int64(statement, 0)},
                    {"name", base::column_text(statement, 1)},
                    {"hash", base::column_text(statement, 2)},
                    {"applied_at", sqlite3_column_int64(statement, 3)}});
  return base::dump_json(rows);
}

Result<std::string> applied_migrations(const std::string& database, const std::optional<base::NodeId>& node) {
  const auto db = open_database(database, node, SQLITE_OPEN_READWRITE);
  if (db) return applied_migrations(db->get());
  if (db.error().code == Code::kNotFound) return std::string("[]");
  return db.error();
}

}  // namespace exec
