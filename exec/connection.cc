// See connection.h.
#include "exec/connection.h"

#include <utility>

#include "base/text/error_text.h"
#include "exec/extensions.h"
#include "vfs/shim.h"

namespace exec {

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

}  // namespace exec
