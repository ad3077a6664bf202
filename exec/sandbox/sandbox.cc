// See sandbox.h.
#include "exec/sandbox/sandbox.h"

#include <cstring>
#include <string_view>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/json_writer.h"
#include "exec/rows.h"
#include "exec/sandbox/leftovers.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/sandbox/statistics.h"
#include "exec/sandbox/text_functions.h"
#include "vfs/activity/served_statement.h"
#include "vfs/boundary.h"
#include "vfs/shim.h"

namespace exec {
namespace {

constexpr int kProgressInstructions = 4000;  // some ten microseconds; reading the clock costs as much as about 50
// The longest value, row or statement. SQLite's own limit is a gigabyte each: with
// it, one statement of a client could use up the memory of one leader after another.
constexpr int kValueSizeMax = 256 << 20;
constexpr std::size_t kPragmaSizeMax = 4096;  // with the comments before it; the rest of a script may be long

}  // namespace

base::Error out_of_time(Confined how) {
  return base::make_error(
      base::Code::kTimeout,
      std::string("the statement ran longer than its limit ") +
          (how == Confined::kForwarded
               ? "(commit_timeout_ms, statement_timeout_ms, or the call's timeout_ms, db_timeout or timeout)"
               : "(db_timeout, statement_timeout_ms, or `time_ms` of the user)"));
}

base::Error no_authorizer() {
  return base::make_error(base::Code::kRefused,
                          "the node that would run this SQL has a SQLite built with SQLITE_OMIT_AUTHORIZATION; use "
                          "plain SQL on a connection with vfs=hiqlite, or a SQLite built without that option");
}

base::Status refuse_zero_byte(const std::string& sql) {
  const auto at = sql.find('\0');
  if (at == std::string::npos) return {};
  return base::make_error(base::Code::kArgument, "the SQL text has a zero byte, behind " + std::to_string(at) +
                                                     " others: pass such a value as a parameter");
}

// Within its life, SQL of the user is compiled or run.
class Sandbox::Inside {
 public:
  explicit Inside(Sandbox& sandbox) : sandbox_(sandbox), confinement_(sandbox.policy_.how, sandbox.sees_) {
    sandbox_.inside_ = true;
    sandbox_.served_ = vfs::ServedStatement::current();
  }
  ~Inside() {
    sandbox_.inside_ = sandbox_.compiling_ = sandbox_.finishing_ = false;
    sandbox_.served_ = nullptr;
  }
  Inside(const Inside&) = delete;
  Inside& operator=(const Inside&) = delete;

 private:
  Sandbox& sandbox_;
  const Confinement confinement_;
};

Sandbox::Sandbox(base::Connection db, Policy policy)
    : db_(std::move(db)), policy_(std::move(policy)), disarmed_(disarm(db_.get())) {
  sqlite3_extended_result_codes(db_.get(), 1);
  if (sqlite3_set_authorizer != nullptr) sqlite3_set_authorizer(db_.get(), authorize, this);  // else next() refuses
  // These run in the process of their caller, who can harm only himself.
  if (policy_.how == Confined::kQuery || policy_.how == Confined::kOperator) return;
  sqlite3_limit(db_.get(), SQLITE_LIMIT_LENGTH, kValueSizeMax);
  interrupter_ = set_progress_handler(db_.get(), kProgressInstructions, progress, this);
  replace_text_functions(db_.get(), progress, this);
}

int Sandbox::authorize(void* self, int action, const char* one, const char* two, const char*,
                       const char* trigger) noexcept {
  auto& sandbox = *static_cast<Sandbox*>(self);
  if (!sandbox.inside_) return SQLITE_OK;
  return vfs::boundary(SQLITE_DENY, [&] {
    const Policy& policy = sandbox.policy_;
    std::string refused = refusal(policy.how, sandbox.sees_, action, one, two);
    const int rc =
        policy.authorize ? policy.authorize({action, one, two, trigger, sandbox.compiling_}, refused) : SQLITE_OK;
    if (refused.empty()) return rc;
    sandbox.denied_ = std::move(refused);
    return SQLITE_DENY;
  });
}

int Sandbox::progress(void* self) noexcept {
  const auto& sandbox = *static_cast<Sandbox*>(self);
  if (!sandbox.inside_ || sandbox.finishing_) return 0;
  return vfs::boundary(1, [&] { return sandbox.may_go_on() ? 0 : 1; });
}

base::Status Sandbox::may_go_on() const {
  if (served_ != nullptr) HQL_TRY(served_->may_go_on());
  if (policy_.may_go_on) HQL_TRY(policy_.may_go_on());
  if (deadline_ != 0 && base::now() > deadline_) return out_of_time(policy_.how);
  return {};
}

void Sandbox::let_finish() {
  if (interrupter_) interrupter_->disarm();
  finishing_ = true;
}

// An error of the shim concerns the executor's whole batch. So it stays for the executor to judge, and the statement has SQLite's.
void Sandbox::forget_errors() {
  denied_.clear();
  if (policy_.how != Confined::kForwarded) vfs::clear_last_error();
}

base::Error Sandbox::error() {
  // For a denied function SQLite returns SQLITE_ERROR, otherwise SQLITE_AUTH. So check our own reason first.
  if (!denied_.empty()) return base::make_error(base::Code::kRefused, std::exchange(denied_, {}));
  if (const int code = sqlite3_errcode(db()) & 0xff; code == SQLITE_INTERRUPT || code == SQLITE_ABORT)
    if (const base::Status why = may_go_on(); !why) return why.error();
  if (policy_.how == Confined::kForwarded || vfs::last_error().message.empty()) return error_of(db());
  broken_ = true;
  return vfs::last_error();
}

// Inside a transaction the probe takes no lock and reads only page 1.
base::Result<bool> Sandbox::refresh_schema() {
  forget_errors();
  // The probe would give a deferred transaction its snapshot, and its first write could then not wait for another writer. When a table is
  // not found, SQLite checks the schema too, and keeps no lock (schemaIsValid() in prepare.c).
  if (sqlite3_get_autocommit(db()) == 0 && sqlite3_txn_state(db(), "main") == SQLITE_TXN_NONE) {
    const int rc = sqlite3_exec(db(), "SELECT 1 FROM main.sqlite_hql_absent", nullptr, nullptr, nullptr);
    if (rc == SQLITE_OK || (rc == SQLITE_ERROR && !vfs::has_last_error())) return true;
    return error();
  }
  if (!probe_) probe_ = base::compile(db(), "SELECT 1 FROM main.sqlite_master LIMIT 0", SQLITE_PREPARE_PERSISTENT);
  if (!probe_) return error();
  sqlite3_step(probe_.get());
  if (sqlite3_reset(probe_.get()) != SQLITE_OK) return error();
  return sqlite3_stmt_status(probe_.get(), SQLITE_STMTSTATUS_REPREPARE, 1) != 0;
}

base::Result<base::Compiled> Sandbox::next(const char*& sql, unsigned flags) {
  if (sqlite3_set_authorizer == nullptr) return no_authorizer();
  if (!disarmed_) return base::Error{base::Code::kSql, "out of memory", SQLITE_NOMEM};
  if (is_optimize({sql, ::strnlen(sql, kPragmaSizeMax)}) && sqlite3_db_readonly(db(), "main") == 0)
    mark_tables_as_queried(db());
  forget_errors();
  const Inside inside(*this);  // some pragmas act while they are compiled
  compiling_ = true;
  const Interrupter::Scope scope(interrupter_.get());
  sqlite3_stmt* raw = nullptr;
  while (*sql != '\0' && raw == nullptr)
    if (sqlite3_prepare_v3(db(), sql, -1, flags, &raw, &sql) != SQLITE_OK) return error();
  base::Compiled statement(raw);
  HQL_TRY(refuse_harmful_schema(raw, sees_));
  return statement;
}

base::Result<base::Compiled> Sandbox::prepare(const std::string& sql, unsigned flags) {
  several_ = false;
  HQL_TRY(refuse_zero_byte(sql));
  const char* tail = sql.c_str();
  HQL_ASSIGN(statement, next(tail, flags));
  const std::string_view rest(tail, sql.c_str() + sql.size());
  if (is_blank(rest)) return std::move(statement);
  several_ = true;
  return base::make_error(
      base::Code::kArgument,
      "one statement expected, more follow at \"" + std::string(base::whole_characters(rest, 40)) +
          "\": " + (policy_.how == Confined::kForwarded ? "use hql_batch or hql_txn" : "send each by itself"));
}

base::Result<bool> Sandbox::step(sqlite3_stmt* statement) {
  const Inside inside(*this);
  if (interrupter_) return step_with_interrupter(statement);
  const int rc = sqlite3_step(statement);
  if (rc == SQLITE_ROW || rc == SQLITE_DONE) return rc == SQLITE_ROW;
  return error();
}

// The interrupter ends a long step. This thread ends a series of short ones: the rows of a query, or the INSERTs of an import.
base::Result<bool> Sandbox::step_with_interrupter(sqlite3_stmt* statement) {
  base::Status allowed;
  if (static_cast<unsigned>(sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 0)) >= kProgressInstructions) {
    sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1);
    allowed = may_go_on();
  }
  if (!allowed && sqlite3_stmt_busy(statement) == 0) return allowed.error();
  const Interrupter::Scope scope(interrupter_.get());
  // SQLite itself must fail a statement that has begun. A reset would commit an INSERT with RETURNING.
  if (!allowed) interrupter_->interrupt();
  const int rc = sqlite3_step(statement);
  // An interrupt that came too late for this row ends the statement now, and not the owner's SQL between two rows.
  if (interrupter_->disarm() && rc == SQLITE_ROW) {
    sqlite3_interrupt(db());  // SQLite has forgotten one that came before the first step
    sqlite3_step(statement);
    HQL_TRY(may_go_on());
    return error();
  }
  if (rc == SQLITE_ROW || rc == SQLITE_DONE) return rc == SQLITE_ROW;
  return error();
}

base::Result<std::int64_t> Sandbox::run(sqlite3_stmt* statement, const std::function<base::Status()>& on_row) {
  if (vfs::ServedStatement* const served = vfs::ServedStatement::current(); served != nullptr && statement != nullptr) {
    const char* const sql = sqlite3_sql(statement);
    served->begin_run(sql);
    // A cancelled transaction can only end. If it has written, the shim refuses its commit.
    if (auto allowed = served->may_go_on();
        !allowed && verb_of(sql) != Verb::kRollback && verb_of(sql) != Verb::kCommit)
      return allowed.error();
  }
  const std::int64_t before = total_changes_of(db());
  for (;;) {
    HQL_ASSIGN(has_row, step(statement));
    if (!has_row) break;
    if (on_row) HQL_TRY(on_row());
  }
  // For other statements than INSERT, UPDATE and DELETE, changes() still has the
  // value of an earlier one. total_changes() shows whether this one changed anything.
  return total_changes_of(db()) != before ? changes_of(db()) : 0;
}

}  // namespace exec
