// The command line as a host program: it links SQLite, and loads the extension like any other. Main thread.
#pragma once

#include <string>

#include "base/result.h"
#include "base/sqlite_handle.h"
#include "base/text/error_text.h"
#include "cli/command.h"
#include "node/config/config.h"
#include "vfs/presence.h"

namespace cli {

// Call it before any other use of SQLite: base/sqlite.h calls through a table of routines, also here. It initialises SQLite.
void use_sqlite();
// The extension that belongs to this program: beside it, as it is built and as it is installed.
std::string extension_path();
// Opens a connection, and loads the extension into it. kNotFound: that failed.
base::Result<base::Connection> open_host(const std::string& uri = ":memory:");
// The same, attached to the node of `data_dir`. The node need not run yet.
base::Result<base::Connection> open_attached_host(const std::string& data_dir);
// hql_start() with the command's configuration.
base::Status start_or_attach(sqlite3* host, const Parsed& parsed);
// The first value of the statement's first row, as text. `parameter` is bound to ?1 if there is that. Errors: as restore_code().
base::Result<std::string> ask_sql(sqlite3* db, const char* sql, const std::string& parameter = "");
using base::restore_code;

// Asks the node of `config` whether the database exists.
vfs::Presence find_database(const node::Config& config, const std::string& name, vfs::Purpose purpose, long timeout_ms);

}  // namespace cli
