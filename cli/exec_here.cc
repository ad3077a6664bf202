// exec: statements that call hql_* functions. The leader refuses them in the SQL that it runs for others. So they run
// in this process, over the node's own file.
#include <strings.h>
#include <unistd.h>

#include <cstring>

#include "cli/command.h"
#include "cli/host.h"
#include "exec/json.h"
#include "exec/rows.h"
#include "exec/sandbox/sandbox.h"

namespace cli {
namespace {

base::Result<base::Connection> attach(const node::Config& config, const std::string& name) {
  const std::string file = config.data_dir + "/db/" + name;
  HQL_ASSIGN(db, open_host(::access(file.c_str(), R_OK) == 0 ? read_only_uri(file) : ":memory:"));
  HQL_TRY(ask_sql(db.get(), "SELECT hql_remote('unix:' || ?1)", config.data_dir));
  return std::move(db);
}

}  // namespace

base::Result<std::optional<std::string>> exec_here(const node::Config& config, const std::string& name,
                                                   const exec::Statement& source) {
  const std::optional<std::string> not_here;
  if (::strcasestr(source.sql.c_str(), "hql_") == nullptr) return not_here;
  HQL_ASSIGN(db, attach(config, name));
  bool calls = false;
  // hql_start() would begin a second node, in this process.
  const auto note_call = [&calls](const exec::Sandbox::Action& action, const std::string&) {
    calls = calls || (action.code == SQLITE_FUNCTION && ::strncasecmp(action.two, "hql_", 4) == 0 &&
                      ::strcasecmp(action.two, "hql_start") != 0);
    return SQLITE_OK;
  };
  exec::Sandbox sandbox(std::move(db), {exec::Confined::kOperator, note_call});
  const auto statement = sandbox.prepare(source.sql);
  if (calls && sandbox.found_several()) return statement.error();
  // The leader tells what is wrong with the others.
  if (!statement || !calls || sqlite3_stmt_readonly(statement->get()) == 0 || !exec::bind_all(statement->get(), source))
    return not_here;
  base::JsonText rows;
  rows.begin_array();
  const auto ran = sandbox.run(statement->get(), [&] {
    exec::write_row(rows, statement->get());
    return base::ok();
  });
  if (!ran) return restore_code(ran.error());
  rows.end_array();
  return std::optional(rows.take());
}

}  // namespace cli
