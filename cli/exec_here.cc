// exec: statements that call hql_* functions. The leader refuses them in the SQL that it runs for others. So they run
// in this process, over the node's own file.
// This file includes sqlite3.h; it may, because this program is a host (cli/serve.cc).
#include <sqlite3.h>
#include <strings.h>
#include <unistd.h>

#include <cstring>
#include <memory>

#include "base/base64.h"
#include "base/json.h"
#include "cli/command.h"
#include "exec/sql_outline.h"

namespace cli {
namespace {

struct Close {
  void operator()(sqlite3* db) const { sqlite3_close(db); }
  void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
};
using Database = std::unique_ptr<sqlite3, Close>;
using Compiled = std::unique_ptr<sqlite3_stmt, Close>;

// Notes whether the statement that is compiled calls one of our functions. hql_start() would begin a second node, in this process.
int note_function(void* calls, int action, const char*, const char* function, const char*, const char*) {
  if (action == SQLITE_FUNCTION && ::strncasecmp(function, "hql_", 4) == 0 && ::strcasecmp(function, "hql_start") != 0)
    *static_cast<bool*>(calls) = true;
  return SQLITE_OK;
}

base::Error error_of(sqlite3* db) {
  const int extended = sqlite3_extended_errcode(db);
  const std::string text = sqlite3_errmsg(db);
  for (int i = 0; i < base::code_count(); ++i) {
    const std::string start = base::to_string(base::make_error(base::code_at(i), ""));
    if (base::extended_code(base::code_at(i)) == extended && text.starts_with(start))
      return base::make_error(base::code_at(i), text.substr(start.size()));
  }
  base::Error error = base::make_error(base::Code::kSql, text);
  error.sqlite_code = extended;
  return error;
}

base::Result<Database> open(const node::Config& config, const std::string& name) {
  const std::string file = config.data_dir + "/db/" + name;
  const std::string uri = ::access(file.c_str(), R_OK) == 0 ? read_only_uri(file) : ":memory:";
  sqlite3* raw = nullptr;
  const int opened = sqlite3_open_v2(uri.c_str(), &raw, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI, nullptr);
  Database db(raw);
  if (opened != SQLITE_OK) return error_of(raw);
  sqlite3_db_config(raw, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 1, nullptr);
  char* message = nullptr;
  if (sqlite3_load_extension(raw, extension_path().c_str(), nullptr, &message) != SQLITE_OK) {
    const std::string why = message != nullptr ? message : "out of memory";
    sqlite3_free(message);
    return base::make_error(base::Code::kNotFound, "cannot load " + extension_path() + ": " + why);
  }
  sqlite3_stmt* attach = nullptr;
  sqlite3_prepare_v2(raw, "SELECT hql_remote('unix:' || ?1)", -1, &attach, nullptr);
  const Compiled attaching(attach);
  sqlite3_bind_text(attach, 1, config.data_dir.c_str(), -1, SQLITE_STATIC);
  if (sqlite3_step(attach) != SQLITE_ROW) return error_of(raw);
  return db;
}

void bind(sqlite3_stmt* statement, int position, const exec::Value& value) {
  if (const auto* integer = std::get_if<std::int64_t>(&value)) {
    sqlite3_bind_int64(statement, position, *integer);
  } else if (const auto* real = std::get_if<double>(&value)) {
    sqlite3_bind_double(statement, position, *real);
  } else if (const auto* text = std::get_if<std::string>(&value)) {
    sqlite3_bind_text64(statement, position, text->data(), text->size(), SQLITE_STATIC, SQLITE_UTF8);
  } else if (const auto* blob = std::get_if<exec::Blob>(&value)) {
    sqlite3_bind_zeroblob(statement, position, 0);  // of no bytes, when there are none
    if (!blob->bytes.empty())
      sqlite3_bind_blob64(statement, position, blob->bytes.data(), blob->bytes.size(), SQLITE_STATIC);
  }
}

// As JSON.
std::string cell(sqlite3_stmt* statement, int column) {
  const auto size = static_cast<std::size_t>(sqlite3_column_bytes(statement, column));
  switch (sqlite3_column_type(statement, column)) {
    case SQLITE_INTEGER:
      return std::to_string(sqlite3_column_int64(statement, column));
    case SQLITE_FLOAT:
      return base::json_number(sqlite3_column_double(statement, column));
    case SQLITE_TEXT:
      return base::json_string({reinterpret_cast<const char*>(sqlite3_column_text(statement, column)), size});
    case SQLITE_BLOB:
      return "{\"$blob\":\"" +
             base::base64({static_cast<const std::byte*>(sqlite3_column_blob(statement, column)), size}) + "\"}";
    default:
      return "null";
  }
}

// As text, because several columns may have one name.
std::string row(sqlite3_stmt* statement) {
  std::string out = "{";
  for (int column = 0; column < sqlite3_column_count(statement); ++column)
    out += (column > 0 ? "," : "") + base::json_string(sqlite3_column_name(statement, column)) + ":" +
           cell(statement, column);
  return out + "}";
}

}  // namespace

base::Result<std::optional<std::string>> exec_here(const node::Config& config, const std::string& name,
                                                   const exec::Statement& source) {
  const std::optional<std::string> not_here;
  if (::strcasestr(source.sql.c_str(), "hql_") == nullptr) return not_here;
  HQL_ASSIGN(db, open(config, name));
  bool calls = false;
  sqlite3_set_authorizer(db.get(), note_function, &calls);
  sqlite3_stmt* raw = nullptr;
  const int compiled = sqlite3_prepare_v2(db.get(), source.sql.c_str(), -1, &raw, nullptr);
  const Compiled statement(raw);
  // The leader tells what is wrong with the others.
  if (compiled != SQLITE_OK || !calls || sqlite3_stmt_readonly(raw) == 0) return not_here;
  if (exec::count_statements(source.sql) > 1)
    return base::make_error(base::Code::kArgument,
                            "one statement expected, more follow; run each by itself, or use hql_batch; none was run");
  const int wanted = sqlite3_bind_parameter_count(raw);
  if (static_cast<std::size_t>(wanted) != source.params.size()) return not_here;
  for (int i = 0; i < wanted; ++i) bind(raw, i + 1, source.params[static_cast<std::size_t>(i)]);
  std::string rows;
  int rc = SQLITE_OK;
  while ((rc = sqlite3_step(raw)) == SQLITE_ROW) rows += (rows.empty() ? "" : ",") + row(raw);
  if (rc != SQLITE_DONE) return error_of(db.get());
  return std::optional("[" + rows + "]");
}

}  // namespace cli
