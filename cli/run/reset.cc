// See reset.h.
#include "cli/run/reset.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/percent.h"
#include "base/text/quoting.h"
#include "cli/host.h"
#include "cli/run/child.h"
#include "cli/run/node_keeper.h"
#include "client/client.h"
#include "exec/connection.h"
#include "server/audit/record.h"
#include "vfs/mapped/folder_lock.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

// `tar x`, `git checkout` and `cp` remove or empty a file before they write its copy.
constexpr base::Micros kCopyWait = 500 * base::kMillisecond;
constexpr base::Micros kOpenCopyWait = 2 * base::kSecond;  // while the writer has the empty file open
constexpr int kLookEveryMs = 10;
constexpr std::uint32_t kResetAnswerMs = 10'000;
constexpr base::Micros kOtherResetsWait = 30 * base::kSecond;

struct DatabaseState {
  std::string version;  // another one after each write, and after a drop
  bool has_tables = false;
};
using DatabaseStates = std::map<std::string, DatabaseState>;

rpc::AskNode node_of(const std::string& data_dir) { return client::socket_asker(data_dir, kResetAnswerMs); }

base::Result<DatabaseStates> database_states(const std::string& data_dir) {
  HQL_TRY(rpc::wait_readable(node_of(data_dir), {}, rpc::kAcknowledged, kResetAnswerMs));
  HQL_ASSIGN(rows, rpc::all_rows(node_of(data_dir), {.op = rpc::Op::kDatabases}));
  DatabaseStates states;
  for (const auto& row : rows)
    states[row.value("name", "")] = {std::to_string(row.value("id", std::uint64_t{0})) + "," + row.value("digest", ""),
                                     row.value("page_count", std::uint64_t{0}) != 1};
  return states;
}

base::Result<bool> database_exists(const std::string& data_dir, const std::string& name) {
  return rpc::find_database(node_of(data_dir), name, vfs::Purpose::kUse, kResetAnswerMs).exists();
}

base::Status drop_database(const std::string& data_dir, const std::string& name) {
  const auto dropped = node_of(data_dir)({.op = rpc::Op::kDrop, .text = name, .timeout_ms = kResetAnswerMs});
  return dropped || dropped.error().code == base::Code::kNotFound ? base::ok() : dropped.error();
}

// One ordinary transaction, so open connections go on: the backup of an empty database.
base::Status empty_database(const std::string& data_dir, const std::string& name, const ClusterLock* lock) {
  HQL_ASSIGN(host, open_attached_host(data_dir));
  std::string uri = exec::uri_of(name, {});
  if (lock != nullptr)
    uri += "&fence=" + base::encode_percent(std::to_string(lock->fence().token) + ":" + lock->fence().lock);
  HQL_ASSIGN(db, exec::open_connection(uri, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI));
  HQL_ASSIGN(page_size, ask_sql(db.get(), "SELECT page_size FROM pragma_page_size, pragma_schema_version"));
  HQL_ASSIGN(empty, exec::open_connection(":memory:", SQLITE_OPEN_READWRITE));
  if (sqlite3_exec(empty.get(), ("PRAGMA page_size = " + page_size).c_str(), nullptr, nullptr, nullptr) != SQLITE_OK)
    return base::sqlite_error(empty.get());
  sqlite3_backup* const backup = sqlite3_backup_init(db.get(), "main", empty.get(), "main");
  if (backup == nullptr) return base::sqlite_error(db.get());
  const int rc = sqlite3_backup_step(backup, -1);
  if (sqlite3_backup_finish(backup) == SQLITE_OK && rc == SQLITE_DONE) return {};
  const auto why = ask_sql(host.get(), "SELECT hql_last_error()");
  return restore_code({base::Code::kSql, why && !why->empty() ? *why : sqlite3_errstr(rc), rc});
}

// The launchers of a node take turns, so a second reset never follows the program's next write.
base::Status check_turn(const vfs::FolderLock& turn, const std::string& data_dir) {
  if (turn.is_held()) return {};
  return base::make_error(base::Code::kBusy, "--allow-reset cannot lock the folder " + data_dir +
                                                 "/db; is another launcher of this node paused?");
}

vfs::FolderLock take_turn(const std::string& data_dir) { return {data_dir + "/db", kOtherResetsWait}; }

bool lacks_placeholder(const std::string& place) { return vfs::is_missing(vfs::look_at(place)); }

}  // namespace

Resetter::Resetter(const Parsed& parsed, std::vector<MappedPath> paths, std::string data_dir, PathGuard& guard,
                   std::function<bool()> pause)
    : is_allowed_(parsed.has("allow-reset")),
      paths_(std::move(paths)),
      data_dir_(std::move(data_dir)),
      guard_(guard),
      pause_(std::move(pause)) {}

// Whoever has made such a copy takes it for a backup. Empty: there is none.
std::string Resetter::copy_beside(const MappedPath& mapped) const {
  std::error_code error;
  for (std::filesystem::directory_iterator at(mapped.folder(), error), end; !error && at != end; at.increment(error)) {
    std::string file = at->path().string();
    if (vfs::look_at(file) != vfs::AtPath::kPlaceholder ||
        at->path().filename().string().starts_with(vfs::kSparePrefix))
      continue;
    const auto other = file_at(paths_, file);
    if (other && *other && vfs::PathRecord(data_dir_).has_path((*other)->name, file)) continue;
    if (const auto origin = vfs::read_placeholder(file); origin && origin->database == mapped.name) return file;
  }
  return {};
}

// A new folder can get the inode of the one that it replaces, but not its birth time. Empty: the file system does not tell.
std::string Resetter::folder_identity(const MappedPath& mapped) const {
  const auto pattern = std::find_if(paths_.begin(), paths_.end(), [&mapped](const MappedPath& each) {
    return mapped.is_member && each.is_pattern() && maps(each, mapped.name);
  });
  const std::string folder = pattern != paths_.end() ? pattern->place() : mapped.folder();
  struct statx info {};
  if (::statx(AT_FDCWD, folder.c_str(), 0, STATX_INO | STATX_BTIME, &info) != 0 || (info.stx_mask & STATX_BTIME) == 0)
    return {};
  return std::to_string(info.stx_ino) + "," + std::to_string(info.stx_btime.tv_sec) + "," +
         std::to_string(info.stx_btime.tv_nsec) + ",";
}

base::Status Resetter::start(Names& existing) {
  if (!is_allowed_) return {};
  const vfs::FolderLock turn = take_turn(data_dir_);
  HQL_TRY(check_turn(turn, data_dir_));
  HQL_ASSIGN(files, files_of(paths_, existing));
  std::erase_if(files,
                [&](const MappedPath& each) { return !existing.contains(each.name) || !lacks_placeholder(each.path); });
  if (files.empty()) return {};
  HQL_ASSIGN(states, across_restart([&] { return database_states(data_dir_); }, pause_));
  const vfs::PathRecord record(data_dir_);
  for (const MappedPath& mapped : files) {
    const auto state = states.find(mapped.name);
    const std::string folder = folder_identity(mapped);
    if (state == states.end()) {
      existing.erase(mapped.name);
    } else if (!folder.empty() && record.was_left_in({{mapped.name, mapped.place()}, folder + state->second.version}) &&
               copy_beside(mapped).empty()) {
      HQL_TRY(across_restart([&] { return drop_database(data_dir_, mapped.name); }, pause_));
      existing.erase(mapped.name);
      say(mapped.given + " was deleted or emptied after the last run; the database " + mapped.name +
          " was reset on all nodes");
    } else if (!state->second.has_tables) {
      guard_.leave_missing(mapped.name);  // perhaps another launcher has just emptied it
    } else if (!mapped.is_member || record.has_path(mapped.name, mapped.place())) {
      say(mapped.given + " is missing or empty, but the database " + mapped.name +
          " keeps its data: the folder may be new, the file renamed, or the database changed since the last run with "
          "--allow-reset. To reset it, delete the file again");
    }
  }
  return {};
}

base::Status Resetter::reset(const MappedPath& mapped) {
  const std::string place = mapped.place();
  const bool was_emptied = vfs::look_at(place) == vfs::AtPath::kEmpty;
  const std::string change = mapped.given + (was_emptied ? " was emptied" : " was deleted");
  if (const std::string copy = copy_beside(mapped); !copy.empty()) {
    HQL_TRY(vfs::put_placeholder(place, vfs::AtPath::kPlaceholder, mapped.name, data_dir_));
    return base::make_error(base::Code::kRefused,
                            change + ", but the database " + mapped.name + " keeps its data, because " + copy +
                                " is only a copy of its placeholder, and no backup. To allow the reset: rm " +
                                base::shell_word(copy));
  }
  if (const auto emptied = across_restart([&] { return empty_database(data_dir_, mapped.name, lock_); }, pause_);
      !emptied)
    return base::Error{
        emptied.error().code,
        change + ", but the reset of the database " + mapped.name + " has failed: " + emptied.error().message,
        emptied.error().sqlite_code};
  say(change + "; the database " + mapped.name + " was reset on all nodes");
  const audit::Entry entry = audit::Entry{"reset"}.with("database", mapped.name);
  if (const auto recorded = node_of(data_dir_)(audit::call_to_record(entry)); !recorded)
    say("the audit log lacks this reset: " + recorded.error().message);
  guard_.leave_missing(mapped.name);
  emptied_.insert_or_assign(mapped.name, mapped);
  return was_emptied ? guard_.put_back(place) : base::ok();
}

// A deletion that follows a drop is no reset: another node may create the database again during the wait.
base::Status Resetter::reset_all(PathGuard::OpenFiles open_files) {
  Names checked;
  for (guard_.read_events(); const auto deletion = guard_.next_deletion(open_files); guard_.read_events()) {
    const std::string& name = deletion->mapped.name;
    const bool is_due = base::now() >= deletion->at + (deletion->is_open ? kOpenCopyWait : kCopyWait);
    if (!checked.insert(name).second && !is_due) {
      ::poll(nullptr, 0, kLookEveryMs);
      continue;
    }
    HQL_ASSIGN(exists, across_restart([&] { return database_exists(data_dir_, name); }, pause_));
    if (!exists) guard_.note_drop(name);
    if (exists && is_due && lacks_placeholder(deletion->mapped.place())) HQL_TRY(reset(deletion->mapped));
  }
  return {};
}

base::Status Resetter::reset_deleted() {
  if (!guard_.next_deletion(PathGuard::OpenFiles::kSkip)) return {};
  const vfs::FolderLock turn = take_turn(data_dir_);
  HQL_TRY(check_turn(turn, data_dir_));
  return reset_all(PathGuard::OpenFiles::kSkip);
}

base::Status Resetter::prepare_use(const std::string& place) {
  HQL_ASSIGN(mapped, file_at(paths_, place));
  if (!is_allowed_ || !mapped) return {};
  const vfs::FolderLock turn = take_turn(data_dir_);
  HQL_TRY(check_turn(turn, data_dir_));
  HQL_TRY(reset_all(PathGuard::OpenFiles::kInclude));
  // Without an answer the open asks the node itself, and reports why there is none.
  const std::string& name = mapped->name;
  const auto exists = across_restart([&] { return database_exists(data_dir_, name); }, pause_);
  return exists && *exists ? guard_.put_back(place) : base::ok();
}

base::Status Resetter::finish() {
  if (!is_allowed_) return {};
  const vfs::FolderLock turn = take_turn(data_dir_);
  HQL_TRY(check_turn(turn, data_dir_));
  HQL_TRY(reset_all(PathGuard::OpenFiles::kInclude));
  // Without a quorum an emptied database stays empty, and the next start resets nothing.
  const auto states = across_restart([&] { return database_states(data_dir_); }, pause_);
  if (!states) return {};
  for (const auto& each : std::exchange(emptied_, {})) {
    const auto& [name, mapped] = each;
    const auto state = states->find(name);
    if (state == states->end() || state->second.has_tables || !lacks_placeholder(mapped.path)) continue;
    HQL_TRY(across_restart([&] { return drop_database(data_dir_, each.first); }, pause_));
    guard_.note_drop(name);
  }
  std::vector<vfs::PathRecord::Left> left;
  for (const MappedPath& mapped : guard_.files())
    if (const auto state = states->find(mapped.name);
        state != states->end() && vfs::look_at(mapped.path) == vfs::AtPath::kPlaceholder)
      left.push_back({{mapped.name, mapped.place()}, folder_identity(mapped) + state->second.version});
  vfs::PathRecord(data_dir_).set_left(left);
  return {};
}

void wait_for_resets(const std::string& data_dir) { const vfs::FolderLock turn = take_turn(data_dir); }

}  // namespace cli
