// See damage.h.
#include "exec/damage.h"

#include <utility>

#include "base/log.h"
#include "exec/application_code.h"
#include "exec/connection.h"

namespace exec {
namespace {

struct Findings {
  std::string damage;     // the first one; "": none
  std::string explained;  // the first one that the application's code can explain
};

base::Result<Findings> run_check(sqlite3* db, Check check, ApplicationCode& code) {
  const std::string pragma = check == Check::kQuick ? "PRAGMA quick_check" : "PRAGMA integrity_check";
  Findings findings;
  // SQLite checks the b-trees first, and collects those findings in memory. So only a second run has no limit.
  for (const char* const limit : {"(1)", "(2147483647)"}) {
    base::Compiled statement = code.compile(pragma + limit);
    int rc = sqlite3_errcode(db);
    while (statement && (rc = sqlite3_step(statement.get())) == SQLITE_ROW) {
      std::string found = base::column_text(statement.get(), 0);
      if (found == "ok") return findings;
      if (!code.explains(found)) return Findings{std::move(found), ""};
      if (findings.explained.empty()) findings.explained = std::move(found);
    }
    if (rc == SQLITE_DONE) continue;
    if (rc != SQLITE_ERROR) return base::sqlite_error(db);
    // An expression of the schema has failed, which it may not do with the application's functions.
    findings.explained = sqlite3_errmsg(db);
    if (check == Check::kQuick) return findings;
    statement.reset();
    HQL_ASSIGN(quick, run_check(db, Check::kQuick, code));
    findings.damage = quick.damage;
    break;
  }
  return findings;
}

base::Result<Findings> findings_of(sqlite3* db, Check check) {
  // A CHECK may call any function (exec/sandbox/confine.h), and a row that fails one is no damage of the file.
  sqlite3_exec(db, "PRAGMA ignore_check_constraints = ON", nullptr, nullptr, nullptr);
  ApplicationCode code(db);
  return run_check(db, check, code);
}

}  // namespace

base::Result<std::string> find_damage(sqlite3* db, Check check) {
  HQL_ASSIGN(findings, findings_of(db, check));
  return findings.damage;
}

base::Status check_file(const std::string& path, const std::string& name) {
  HQL_ASSIGN(db, open_connection(path, SQLITE_OPEN_READWRITE, "unix", path));
  const auto found = findings_of(db.get(), Check::kWithIndexes);
  const std::string subject = "database \"" + name + "\": ";
  if (!found || !found->damage.empty())
    return base::make_error(base::Code::kCorrupt, subject + (found ? found->damage : found.error().message));
  if (!found->explained.empty())
    base::log_warn(subject + "integrity_check says \"" + found->explained +
                   "\", which is expected if the application has its own function or collation there; to be sure, run "
                   "PRAGMA integrity_check in the application");
  return {};
}

}  // namespace exec
