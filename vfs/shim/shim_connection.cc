// The state of one managed connection (vfs/shim/shim_connection.h).
#include "vfs/shim/shim_connection.h"

#include "vfs/mapped/mapped_file.h"

namespace vfs {

ShimConnection::ShimConnection(std::shared_ptr<BoundNode> bound, std::shared_ptr<ShimDatabase> of,
                               sqlite3_file* lower_file, ExecutorMark* executor)
    : node(std::move(bound)),
      database(std::move(of)),
      database_id(database->params().id),
      name(database->params().name),
      path(database->file_path()),
      page_size(database->params().page_size),
      lower(lower_file),
      mark(executor),
      commit_timeout(node->gate().commit_timeout()),
      pin(lower_file, page_size),
      map(lower_file),
      own(database->params().dir, page_size),
      lock(*this, database->local_writers()),
      checkpoint(*this),
      activity(node->binding().activity, name,
               executor != nullptr ? Activity::Of::kExecutor : Activity::Of::kConnection) {}

void ShimConnection::doom(const base::Error& reason) {
  const base::MutexLock guard(mutex_);
  if (reason.code == base::Code::kDropped) dropped_.store(true);
  if (doomed_.load()) return;
  doom_reason_ = reason;
  doomed_.store(true);
}

base::Error ShimConnection::doom_reason() {
  const base::MutexLock guard(mutex_);
  return doom_reason_;
}

void ShimConnection::clear_doom() {
  if (!doomed_.load()) return;
  const base::MutexLock guard(mutex_);
  doomed_.store(false);
  doom_reason_ = {};
}

void ShimConnection::cut_off() {
  if (database == nullptr) return;
  database->detach(*this);
  database = nullptr;
}

void ShimConnection::remember(const base::Error& error) {
  const base::MutexLock guard(mutex_);
  last_error_ = error;
}

base::Error ShimConnection::last_error() {
  const base::MutexLock guard(mutex_);
  return last_error_;
}

base::Status ShimConnection::usable() const {
  if (node->inherited()) return forked_error();
  if (node->stopped()) return node->stopped_error();
  if (dropped_.load())
    return base::make_error(base::Code::kDropped, "database " + name + " was dropped while this connection was open");
  return base::ok();
}

ShimConnection* connection_of(sqlite3* db, const char* schema) {
  sqlite3_file* file = nullptr;
  if (db == nullptr || sqlite3_file_control(db, schema, SQLITE_FCNTL_FILE_POINTER, &file) != SQLITE_OK) return nullptr;
  return file == nullptr ? nullptr : connection_of(file);
}

std::optional<ReadLevel> read_level_of(void* db) {
  if (const ShimConnection* const connection = connection_of(static_cast<sqlite3*>(db), "main"))
    return connection->level;
  const EmptyFile* const empty = empty_main_of(static_cast<sqlite3*>(db));
  return empty != nullptr ? std::optional(empty->opening.request.level) : std::nullopt;
}

base::Result<std::string> set_read_level(void* db, const std::string& level) {
  ShimConnection* const connection = connection_of(static_cast<sqlite3*>(db), "main");
  EmptyFile* const empty = empty_main_of(static_cast<sqlite3*>(db));
  if (connection == nullptr && empty == nullptr)
    return base::make_error(base::Code::kArgument,
                            "the main database of this connection is not replicated; open file:<name>?vfs=hiqlite");
  ReadLevel& present = connection != nullptr ? connection->level : empty->opening.request.level;
  if (!level.empty()) {
    HQL_ASSIGN(parsed, parse_read_level(level));
    present = parsed;
  }
  return to_string(present);
}

base::Error last_error_of(void* db) {
  ShimConnection* const connection = connection_of(static_cast<sqlite3*>(db), "main");
  return connection != nullptr ? connection->last_error() : base::Error{};
}

}  // namespace vfs
