// See host.h.
#include "cli/host.h"

#include <unistd.h>

#include "client/rpc/queries.h"
#include "exec/connection.h"

// The library's own functions, not the entries of the table that is still empty.
#undef sqlite3_auto_extension
#undef sqlite3_open

namespace cli {

// SQLite shows its table of routines only to an extension.
void use_sqlite() {
  if (sqlite3_api != nullptr) return;
  int (*const take)(sqlite3*, char**, const sqlite3_api_routines*) = [](sqlite3*, char**,
                                                                        const sqlite3_api_routines* api) {
    sqlite3_api = api;
    return SQLITE_OK;
  };
  const auto entry = reinterpret_cast<void (*)()>(take);
  sqlite3_auto_extension(entry);
  sqlite3* db = nullptr;
  CHECK(sqlite3_open(":memory:", &db) == SQLITE_OK);
  sqlite3_close(db);
  sqlite3_cancel_auto_extension(entry);
}

std::string extension_path() {
  char self[4096];
  const ssize_t length = ::readlink("/proc/self/exe", self, sizeof self - 1);
  const std::string path(self, length > 0 ? static_cast<std::size_t>(length) : 0);
  const std::string bin = path.substr(0, path.rfind('/'));
  const std::string lib = bin.substr(0, bin.rfind('/')) + "/lib/";
  for (const std::string& place : {lib + "libhiqlite.so", lib + HQL_ARCHITECTURE "/libhiqlite.so"})
    if (::access(place.c_str(), R_OK) == 0) return place;
  return "libhiqlite.so";  // where the system looks for libraries
}

base::Result<base::Connection> open_host(const std::string& uri) {
  use_sqlite();
  HQL_ASSIGN(db, exec::open_connection(uri, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI));
  sqlite3_db_config(db.get(), SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 1, nullptr);
  char* message = nullptr;
  if (sqlite3_load_extension(db.get(), extension_path().c_str(), nullptr, &message) == SQLITE_OK) return std::move(db);
  const std::string why = message != nullptr ? message : "out of memory";
  sqlite3_free(message);
  return base::make_error(base::Code::kNotFound, "cannot load " + extension_path() + ": " + why);
}

base::Result<base::Connection> open_attached_host(const std::string& data_dir) {
  HQL_ASSIGN(host, open_host());
  HQL_TRY(ask_sql(host.get(), "SELECT hql_remote('unix:' || ?1, '{\"lazy\":true}')", data_dir));
  return std::move(host);
}

base::Status start_or_attach(sqlite3* host, const Parsed& parsed) {
  HQL_TRY(ask_sql(host, parsed.has("config") ? "SELECT hql_start(?1)" : "SELECT hql_start()", parsed.get("config")));
  return {};
}

base::Result<std::string> ask_sql(sqlite3* db, const char* sql, const std::string& parameter) {
  const base::Compiled statement = base::compile(db, sql);
  if (statement && sqlite3_bind_parameter_count(statement.get()) == 1)
    sqlite3_bind_text(statement.get(), 1, parameter.data(), static_cast<int>(parameter.size()), SQLITE_STATIC);
  if (!statement || sqlite3_step(statement.get()) != SQLITE_ROW) return restore_code(base::sqlite_error(db));
  return base::column_text(statement.get(), 0);
}

vfs::Presence find_database(const node::Config& config, const std::string& name, vfs::Purpose purpose,
                            long timeout_ms) {
  return rpc::find_database(asker(config, timeout_ms), name, purpose, static_cast<std::uint32_t>(timeout_ms));
}

}  // namespace cli
