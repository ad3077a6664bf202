// How the text of an error reaches people. SQLite does not keep the text of a VFS: after a failed COMMIT,
// sqlite3_errmsg() returns SQLite's own sentence for the primary code. So for every error the shim
// 1. puts our number into the extended code;
// 2. keeps the text for hql_last_error(), per thread and per connection;
// 3. sends it once to the host's sqlite3_log(), which few hosts show;
// 4. prints it on standard error (base::tell_once()).
//
// PRAGMA wal_checkpoint and the automatic extension can return a text themselves, so they only call note(). Any thread.
#pragma once

#include "base/result.h"
#include "base/sqlite.h"
#include "vfs/shim.h"

namespace vfs {

class ShimConnection;

// Whether SQLite gets the error as a BUSY code: nothing was written, and another attempt may succeed.
inline bool is_busy(const base::Error& error) { return base::code_info(error.code).sqlite == SQLITE_BUSY; }

// Keeps the error for this thread and for the connection (unless null), sends it to the host's log, and returns `code`.
int note(ShimConnection* connection, const base::Error& error, int code);
// note(), and also prints it for the person at this program. Errors of the
// node's executor are not printed: they go to whoever sent the request.
int report(ShimConnection* connection, const base::Error& error, int code);
// The same, with code_of(error).
int report(ShimConnection* connection, const base::Error& error);
// SQLITE_BUSY_RECOVERY for a BUSY code of ours. That is what the program of a literal mapping gets, also from note() and report():
// drivers name extended codes, and programs retry by that name.
int with_stock_busy(int code);
// For a connection whose activity was cancelled.
int report_cancel(ShimConnection& connection);

}  // namespace vfs
