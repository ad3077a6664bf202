// See copy.h.
#include "exec/copy.h"

#include <unistd.h>

#include <algorithm>
#include <functional>

#include "base/os/named_file.h"
#include "exec/connection.h"
#include "exec/hiqlite_files/directory.h"
#include "pages/tx.h"
#include "vfs/activity/activity_control.h"
#include "vfs/shim.h"

namespace exec {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr int kPagesPerStep = 1024;

Result<base::Connection> open(const std::string& name, int flags, const char* vfs_name) {
  return open_connection(name, flags, vfs_name, name);
}

// Copies all pages in one transaction on the destination. `allowed` is asked before each step, when nobody else can write that any more.
// `step_pages`: -1 for all. Otherwise `from` needs a read transaction, or each commit to it restarts the copy.
Status copy(sqlite3* to, sqlite3* from, const std::string& what, int step_pages,
            const std::function<Status()>& allowed) {
  vfs::set_last_error({});
  sqlite3_backup* backup = sqlite3_backup_init(to, "main", from, "main");
  if (backup == nullptr) return last_error(to, what);
  int step = sqlite3_backup_step(backup, 0);  // takes the write lock
  Status may;
  while (step == SQLITE_OK && may) {
    may = allowed();
    if (may) step = sqlite3_backup_step(backup, step_pages);
  }
  const int finish = sqlite3_backup_finish(backup);
  if (!may) return may;
  if (step == SQLITE_DONE && finish == SQLITE_OK) return {};
  base::Error ours = vfs::last_error();
  if (!ours.message.empty()) return ours;
  base::Error error = base::make_error(Code::kSql, what + ": " + sqlite3_errstr(step == SQLITE_DONE ? finish : step));
  error.sqlite_code = step == SQLITE_DONE ? finish : step;
  if (error.sqlite_code == SQLITE_BUSY) error.message += vfs::last_lock_holder();
  return error;
}

// Open connections cannot follow a change of the page size or of the encoding.
Status has_same_form(sqlite3* to, sqlite3* from, const std::string& name) {
  // A number for each encoding: where the bits of one letter are. To name sqlite_master makes SQLite read the file first.
  constexpr char kEncoding[] = "SELECT instr(hex('a'), '61') + length(hex('a')), count(*) FROM sqlite_master";
  HQL_ASSIGN(encoding, number_of(from, kEncoding, "the file"));
  HQL_ASSIGN(own_encoding, number_of(to, kEncoding, name));
  HQL_ASSIGN(own_pages, number_of(to, "PRAGMA page_count", name));
  if (encoding != own_encoding && own_pages > 1)
    return base::make_error(Code::kArgument, "the file has another PRAGMA encoding than the database \"" + name +
                                                 "\"; nothing was changed; take a new name");
  HQL_ASSIGN(size, number_of(from, "PRAGMA page_size", "the file"));
  HQL_ASSIGN(own_size, number_of(to, "PRAGMA page_size", name));
  if (size == own_size) return {};
  const std::string own = std::to_string(own_size);
  return base::make_error(Code::kArgument, "the file has pages of " + std::to_string(size) +
                                               " bytes, and the database \"" + name + "\" of " + own +
                                               "; nothing was changed; take a new name, or first run on the file: "
                                               "PRAGMA journal_mode = DELETE; PRAGMA page_size = " +
                                               own + "; VACUUM");
}

// By a connection of its own: the one that is copied to may not be used meanwhile.
Status has_no_tables(const std::string& uri, const std::string& name) {
  HQL_ASSIGN(db, open(uri, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI, "hiqlite"));
  sqlite3_busy_timeout(db.get(), kImportWaitMs);
  HQL_ASSIGN(tables, number_of(db.get(), "SELECT count(*) FROM sqlite_master", name));
  if (tables == 0) return {};
  return base::make_error(Code::kExists,
                          "hql_import(): the replicated database \"" + name +
                              "\" already has tables; import under another name, or hql_drop_database('" + name +
                              "') first");
}

}  // namespace

Result<std::int64_t> import_file(const std::string& path, const std::string& name,
                                 const std::optional<base::NodeId>& node, OldTables old, int lock_wait_ms,
                                 const CopyProgress& progress) {
  HQL_TRY(pages::valid_database_name(name));
  if (::access(path.c_str(), R_OK) != 0)
    return base::make_error(Code::kNotFound,
                            "hql_import(): \"" + path + "\" cannot be read; give the path of a SQLite file");
  HQL_ASSIGN(from, open_for_import(path, SQLITE_OPEN_READONLY, path));
  HQL_ASSIGN(page_size, number_of(from.get(), "PRAGMA page_size", path));
  HQL_ASSIGN(page_count, number_of(from.get(), "PRAGMA page_count", path));
  const std::string uri = uri_of(name, node) + "&hql_import=1&page_size=" + std::to_string(page_size);
  HQL_ASSIGN(to, open(uri, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI, "hiqlite"));
  sqlite3_busy_timeout(to.get(), lock_wait_ms);
  vfs::declare_never_idle(to.get());
  const auto allowed = [&] { return old == OldTables::kReplace ? base::ok() : has_no_tables(uri, name); };
  HQL_TRY(allowed());  // before any writer has to wait
  if (page_count > 0) HQL_TRY(has_same_form(to.get(), from.get(), name));
  const bool in_steps = progress && page_count > kPagesPerStep;
  if (in_steps && sqlite3_exec(from.get(), "BEGIN; PRAGMA schema_version", nullptr, nullptr, nullptr) != SQLITE_OK)
    return last_error(from.get(), path);
  std::int64_t done = 0;
  const auto before_step = [&, total = page_count * page_size, step = kPagesPerStep * page_size]() -> Status {
    if (done == 0) HQL_TRY(allowed());
    done = std::min(done + step, total);
    if (in_steps) progress(done, total);
    return {};
  };
  HQL_TRY(copy(to.get(), from.get(), "hql_import(): " + path + " into " + name, in_steps ? kPagesPerStep : -1,
               before_step));
  from.reset();  // it may checkpoint the file
  vfs::note_import(to.get(), base::follow_links(path));
  return page_count;
}

Result<std::int64_t> export_file(const std::string& name, const std::string& path,
                                 const std::optional<base::NodeId>& node, const std::function<Status()>& may_go_on) {
  HQL_TRY(pages::valid_database_name(name));
  // For SQLite these two names mean a temporary database, which disappears when it is closed.
  if (path.empty() || path == ":memory:")
    return base::make_error(
        Code::kArgument, "hql_export(): argument 2 (path): \"" + path + "\" is no file; give the path of a new file");
  if (::access(path.c_str(), F_OK) == 0)
    return base::make_error(Code::kExists, "hql_export(): \"" + path + "\" exists; remove it or give another path");
  HQL_ASSIGN(from, open(uri_of(name, node), SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI, "hiqlite"));
  HQL_ASSIGN(to, open(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "unix"));
  // This statement keeps the read transaction open. It does not parse the schema.
  vfs::set_last_error({});
  const base::Compiled reading = base::compile(from.get(), "PRAGMA schema_version");
  if (!reading || sqlite3_step(reading.get()) != SQLITE_ROW) return last_error(from.get(), "hql_export(): " + path);
  HQL_TRY(copy(to.get(), from.get(), "hql_export(): " + path, kPagesPerStep, may_go_on));
  if (sqlite3_exec(to.get(), "PRAGMA journal_mode=DELETE", nullptr, nullptr, nullptr) != SQLITE_OK)
    return last_error(to.get(), path);
  HQL_ASSIGN(page_count, number_of(to.get(), "PRAGMA page_count", path));
  return page_count;
}

}  // namespace exec
