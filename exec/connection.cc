// See connection.h.
#include "exec/connection.h"

#include <utility>

#include "base/text/error_text.h"
#include "exec/extensions.h"
#include "vfs/shim.h"

namespace exec {
namespace {

std::string in_quotes(std::string_view text, char quote) {
  std::string out(1, quote);
  for (std::size_t at = 0; (at = text.find(quote)) != std::string_view::npos; text.remove_prefix(at + 1))
    out.append(text.substr(0, at + 1)).push_back(quote);
  return out.append(text) + quote;
}

}  // namespace

std::string uri_of(const std::string& database, const std::optional<base::NodeId>& node) {
  return "file:" + database + "?vfs=hiqlite" + (node ? "&node=" + std::to_string(node->value) : "");
}

base::Result<base::Connection> open_connection(const std::string& name, int flags, const char* vfs_name,
                                               const std::string& what) {
  if (base::sqlite_is_gone())
    return base::make_error(base::Code::kStopped, "the process of this node has shut SQLite down; restart it");
  vfs::clear_last_error();
  sqlite3* raw = nullptr;
  const int rc = sqlite3_open_v2(name.c_str(), &raw, flags, vfs_name);
  base::Connection db(raw);
  if (rc != SQLITE_OK) return last_error(raw, what);
  HQL_TRY(load_extensions(raw));
  return db;
}

base::Error last_error(sqlite3* db, const std::string& what) {
  base::Error ours = vfs::last_error();
  if (!ours.message.empty()) return base::restore_facts(std::move(ours));
  base::Error error = base::sqlite_error(db, what);
  if (error.sqlite_code == SQLITE_BUSY) error.message += vfs::last_lock_holder();
  return error;
}

std::string quoted_name(std::string_view name) { return in_quotes(name, '"'); }
std::string quoted_text(std::string_view text) { return in_quotes(text, '\''); }

base::Status for_rows(sqlite3* db, const std::string& sql, const std::function<void(sqlite3_stmt*)>& each) {
  const base::Compiled statement = base::compile(db, sql.c_str());
  if (!statement) return last_error(db);
  int rc = SQLITE_OK;
  while ((rc = sqlite3_step(statement.get())) == SQLITE_ROW) each(statement.get());
  return rc == SQLITE_DONE ? base::ok() : last_error(db);
}

base::Result<std::int64_t> number_of(sqlite3* db, const std::string& sql, const std::string& what) {
  const base::Compiled statement = base::compile(db, sql.c_str());
  const int rc = statement ? sqlite3_step(statement.get()) : SQLITE_ERROR;
  if (rc != SQLITE_ROW && rc != SQLITE_DONE) return last_error(db, what);
  return std::int64_t{rc == SQLITE_ROW ? sqlite3_column_int64(statement.get(), 0) : 0};
}

}  // namespace exec
