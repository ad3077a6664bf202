// What SQLite is running on a handle while it calls the VFS (docs/internals/sqlite.md). On the thread that is inside that handle.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/sqlite.h"

namespace vfs {

// Skips white space and comments as sqlite3GetToken() does.
const char* skip_space(const char* sql);
// `keyword` is in upper case.
bool begins_with(const char* sql, std::string_view keyword);

// Whether the running checkpoint comes from the hook at the end of a statement, and not from the pragma or the C call.
bool checkpoint_is_automatic(sqlite3* db);
// Whether xSleep was called by sqlite3_sleep(), and so by the application.
bool is_inside_sleep();
bool has_running_statement(sqlite3* db);
// Null also when there are several.
sqlite3_stmt* only_running_statement(sqlite3* db);
// The text from its first keyword on. Empty for the statement behind a blob handle.
const char* first_word_of(sqlite3_stmt* statement);
bool has_reading_blob(sqlite3* db);
// Whether a statement that only reads stands on a row.
bool has_open_cursor(sqlite3* db);
// Whether the snapshot will outlive the transaction that is ending: a statement stands on a row or inside a function, or a blob is open.
bool keeps_snapshot(sqlite3* db);

// Who makes the running commit, and so who hears of its failure.
enum class CommitCaller : std::uint8_t {
  kOther,    // the end of an autocommit statement inside sqlite3_step(), or a backup; or no commit runs
  kCommit,   // the statement COMMIT or END
  kRelease,  // RELEASE of the savepoint that began the transaction
  // Drivers ignore the results of these two.
  kReset,  // sqlite3_reset() or sqlite3_finalize() of a statement whose row was handed out
  kBlob,   // a blob handle
};
CommitCaller commit_caller(sqlite3* db);
// Whether that is kReset or kBlob.
bool driver_ignores_commit(sqlite3* db);
// kCommit, kRelease or kOther, by its text.
CommitCaller commit_statement_kind(sqlite3_stmt* statement);
// kCommit, kRelease or kOther, also while a virtual table writes inside that statement. A COMMIT that was busy counts until it is reset.
CommitCaller running_commit_statement(sqlite3* db);

}  // namespace vfs
