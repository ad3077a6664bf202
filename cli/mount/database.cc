// See database.h.
#include "cli/mount/database.h"

#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/percent.h"
#include "cli/host.h"
#include "cli/run/database_listing.h"
#include "exec/connection.h"
#include "vfs/lock/busy_wait.h"

namespace cli::mount {
namespace {

constexpr base::Micros kAskAgainAfter = 50 * base::kMillisecond;

}  // namespace

MountedDatabase::MountedDatabase(MappedPath mapped, std::string data_dir, std::string parameters, vfs::ReadLevel level)
    : mapped_(std::move(mapped)), data_dir_(std::move(data_dir)), parameters_(std::move(parameters)), level_(level) {}

void MountedDatabase::tell(const std::string& text) const {
  base::tell_once("hiqlite: " + mapped_.given + ": " + text);
}

std::string MountedDatabase::uri(const std::string& parameters) const {
  return "file:" + base::encode_percent(mapped_.name, "") + "?vfs=hiqlite" + parameters;
}

// The creator's lock is earlier in the log than its database, so a node that has the database also knows the lock.
base::Result<bool> MountedDatabase::ask_node() {
  HQL_ASSIGN(names, existing_of(data_dir_, {mapped_}));
  if (names.empty()) return false;
  HQL_ASSIGN(host, open_host());
  HQL_ASSIGN(holders, ask_sql(host.get(), "SELECT count(*) FROM hql_locks WHERE key = ?1", lock_key()));
  if (holders != "0") return base::make_error(base::Code::kBusy, "another connection is creating the database");
  exists_ = true;
  return true;
}

base::Result<bool> MountedDatabase::exists(base::Micros deadline) {
  while (!exists_) {
    base::Result<bool> answer = ask_node();
    if (answer || base::now() >= deadline) return answer;
    vfs::pause_for(kAskAgainAfter);
  }
  return true;
}

base::Result<base::Connection> MountedDatabase::open(Reads reads) {
  HQL_ASSIGN(db, exec::open_connection(uri(reads == Reads::kLocal ? "&consistency=local" : parameters_),
                                       SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI));
  sqlite3_busy_handler(db.get(), nullptr, nullptr);  // the program has its own
  if (sqlite3_exec(db.get(), "PRAGMA schema_version", nullptr, nullptr, nullptr) != SQLITE_OK)
    return base::sqlite_error(db.get());
  return std::move(db);
}

MountedDatabase::CreationLock::CreationLock(base::Connection host, std::string key, std::string token)
    : host_(std::move(host)), key_(std::move(key)), token_(std::move(token)) {}

// After a failure the lock ends with its TTL.
MountedDatabase::CreationLock::~CreationLock() {
  static_cast<void>(ask_sql(host_.get(), ("SELECT hql_unlock(?1, " + token_ + ")").c_str(), key_));
}

std::unique_ptr<MountedDatabase::CreationLock> MountedDatabase::lock_creation() {
  auto host = open_host();
  const auto token = host ? ask_sql(host->get(), "SELECT hql_try_lock(?1, 5000)", lock_key()) : host.error();
  if (!token) tell(base::to_string(token.error()));
  if (!token || token->empty()) return nullptr;
  auto lock = std::make_unique<CreationLock>(std::move(*host), lock_key(), *token);
  const auto names = existing_of(data_dir_, {mapped_});
  return names && names->empty() ? std::move(lock) : nullptr;
}

base::Status MountedDatabase::create(std::uint32_t page_size) {
  HQL_TRY(exec::open_connection(uri("&page_size=" + std::to_string(page_size)),
                                SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI));
  return {};
}

}  // namespace cli::mount
