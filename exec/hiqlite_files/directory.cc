// See directory.h.
#include "exec/hiqlite_files/directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "base/file_names.h"
#include "base/os/descriptors.h"
#include "base/os/posix_env.h"
#include "base/text/percent.h"
#include "exec/connection.h"
#include "exec/hiqlite_files/encrypted_header.h"
#include "exec/hiqlite_files/formats.h"

namespace exec {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr std::size_t kLogFileMax = std::size_t{4} << 30;  // its offsets have 32 bits
constexpr char kCatchUp[] =
    "start Hiqlite on all its nodes without HQL_BACKUP_RESTORE, wait until they are healthy, stop the writers, and "
    "shut it down cleanly";

bool is_there(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

bool is_locked(const std::string& path) {
  const int fd = base::open_tracked(path.c_str(), O_RDONLY);
  if (fd < 0) return false;
  const bool locked = ::flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  base::close_tracked(fd);
  return locked;
}

Result<std::vector<std::string>> names_in(const std::string& folder) {
  auto names = base::posix_env().list(folder);
  if (names || names.error().code == Code::kNotFound) return names ? *names : std::vector<std::string>();
  return base::make_error(names.error().code, "cannot read the files of Hiqlite: " + names.error().message +
                                                  "; run as their owner, or change the owner (chown -R)");
}

// An ordinary reader writes the -shm, and creates a -wal. In exclusive mode SQLite keeps the wal-index in memory, and "unix-none"
// grants that mode to a reader.
Result<base::Connection> open_untouched(const std::string& file) {
  std::error_code missing;
  const std::string real = std::filesystem::canonical(file, missing).string();
  const bool has_wal = std::filesystem::file_size(real + "-wal", missing) > 0 && !missing;
  const std::string uri = "file:" + base::encode_percent(real, "/") + (has_wal ? "" : "?immutable=1");
  HQL_ASSIGN(db, open_connection(uri, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, "unix-none", file));
  sqlite3_db_config(db.get(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
  if (sqlite3_exec(db.get(), "PRAGMA locking_mode = EXCLUSIVE", nullptr, nullptr, nullptr) != SQLITE_OK)
    return last_error(db.get(), file);
  return std::move(db);
}

Result<HiqliteMetadata> metadata_of(const std::string& file) {
  HQL_ASSIGN(db, open_untouched(file));
  const base::Compiled has_table = base::compile(db.get(), "SELECT 1 FROM sqlite_master WHERE name = '_metadata'");
  if (has_table && sqlite3_step(has_table.get()) == SQLITE_DONE) return HiqliteMetadata();
  const base::Compiled row = base::compile(db.get(), "SELECT data FROM _metadata WHERE key = 'meta'");
  const int rc = row ? sqlite3_step(row.get()) : SQLITE_ERROR;
  if (rc == SQLITE_DONE) return HiqliteMetadata();
  if (rc != SQLITE_ROW) return last_error(db.get(), file);
  const auto* const bytes = static_cast<const std::byte*>(sqlite3_column_blob(row.get(), 0));
  auto metadata = decode_hiqlite_metadata({bytes, static_cast<std::size_t>(sqlite3_column_bytes(row.get(), 0))});
  if (metadata) return metadata;
  return base::make_error(Code::kCorrupt, file + ": the table _metadata is " + metadata.error().message);
}

// By SQLite's descriptor: closing another one would drop the locks that this process has on the file.
bool is_encrypted_backup(sqlite3* db) {
  sqlite3_file* file = nullptr;
  std::array<char, EncryptedHeader::kFixedSize> head{};
  sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, static_cast<void*>(&file));
  return file != nullptr && file->pMethods != nullptr &&
         file->pMethods->xRead(file, head.data(), static_cast<int>(head.size()), 0) == SQLITE_OK &&
         encrypted_header_of({head.data(), head.size()});
}

}  // namespace

HiqliteDirectory HiqliteDirectory::around(const std::string& file) {
  std::error_code unknown;
  for (const auto& path : {std::filesystem::absolute(file, unknown).lexically_normal(),
                           std::filesystem::weakly_canonical(file, unknown)}) {
    const std::filesystem::path folder = path.parent_path();
    if (folder.filename() == "db" && folder.parent_path().filename() == "state_machine")
      return HiqliteDirectory(folder.parent_path().parent_path().string());
  }
  return HiqliteDirectory("");
}

bool HiqliteDirectory::exists() const {
  if (is_there(database_folder()) || (errno == EACCES && is_there(path_ + "/state_machine"))) return true;
  return is_there(path_ + "/logs/meta.hql") || is_there(path_ + "/logs_cache/meta.hql") ||
         is_there(path_ + "/state_machine_cache");
}

Result<std::vector<std::string>> HiqliteDirectory::databases() const {
  HQL_ASSIGN(names, names_in(database_folder()));
  std::erase_if(names, [](const std::string& name) { return base::without_journal_suffix(name) != name; });
  return std::move(names);
}

// Oldest first: the numbers in the names have leading zeros.
Result<std::vector<std::string>> HiqliteDirectory::log_files() const {
  HQL_ASSIGN(names, names_in(path_ + "/logs"));
  std::erase_if(names, [](const std::string& name) {
    return !name.ends_with(".wal") || !base::is_digits(base::without_suffix(name, {".wal"}));
  });
  for (std::string& name : names) name.insert(0, path_ + "/logs/");
  return std::move(names);
}

Result<std::uint64_t> HiqliteDirectory::last_write() const {
  HQL_ASSIGN(files, log_files());
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    HQL_ASSIGN(bytes, base::read_file(base::posix_env(), *file, kLogFileMax));
    const auto index = last_write_in_hiqlite_log(bytes);
    if (!index) return base::make_error(Code::kCorrupt, *file + " is " + index.error().message);
    if (*index != 0) return *index;
  }
  return std::uint64_t{0};
}

Status HiqliteDirectory::is_stopped() const {
  if (is_locked(path_ + "/logs/lock.hql") || is_locked(path_ + "/logs_cache/lock.hql"))
    return base::make_error(Code::kRefused,
                            "Hiqlite still runs on \"" + path_ + "\"; stop the writers, and shut it down cleanly");
  if (!is_there(path_ + "/state_machine/lock")) return {};
  return base::make_error(Code::kRefused, "Hiqlite was not shut down cleanly (" + path_ +
                                              "/state_machine/lock exists), so its database may lack writes; " +
                                              kCatchUp + way_around());
}

Result<HiqlitePosition> HiqliteDirectory::position(const std::string& file) const {
  HQL_TRY(is_stopped());
  const auto unreadable = [this](const base::Error& error) {
    return base::make_error(error.code, "cannot tell how far Hiqlite has got: " + error.message + way_around());
  };
  const auto metadata = file.empty() ? HiqliteMetadata() : metadata_of(file);
  if (!metadata) return unreadable(metadata.error());
  HQL_ASSIGN(files, log_files());
  const auto written = last_write();
  if (!written) return unreadable(written.error());
  // Early versions kept their log in RocksDB. Then only the node that led is sure to have applied what it acknowledged.
  return HiqlitePosition{metadata->applied, std::max(metadata->applied, *written),
                         files.empty() ? metadata->nodes : metadata->quorum};
}

base::Error HiqliteDirectory::is_behind(std::uint64_t applied, std::uint64_t written) const {
  return base::make_error(Code::kRefused, "the database of Hiqlite in " + database_folder() + " has entry " +
                                              std::to_string(applied) + " of its log, which goes on to entry " +
                                              std::to_string(written) + "; " + kCatchUp + way_around());
}

std::string HiqliteDirectory::way_around() const {
  return ". Or take what there is, unchecked: a backup of Hiqlite, or the database in a copy of the whole folder " +
         database_folder() + ", as in backup_restore = \"file:COPY/hiqlite.db\"";
}

Result<base::Connection> open_for_import(const std::string& file, int flags, const std::string& what) {
  const HiqliteDirectory directory = HiqliteDirectory::around(file);
  if (!directory.path().empty()) {
    HQL_ASSIGN(position, directory.position(file));
    if (position.applied < position.written) return directory.is_behind(position.applied, position.written);
    return open_untouched(file);
  }
  HQL_ASSIGN(db, open_connection(file, flags, "unix", what));
  if (is_encrypted_backup(db.get())) return base::make_error(Code::kArgument, "\"" + file + "\" " + kIsEncryptedBackup);
  return std::move(db);
}

}  // namespace exec
