// See postponed_commit.h.
#include "vfs/shim/postponed_commit.h"

#include <cstring>
#include <string>

#include "vfs/shim/held_commit.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/other_databases.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// The last connection whose commit this thread has postponed, until that commit is made or dropped. The thread stays inside SQLite meanwhile.
thread_local ShimConnection* postponed_here = nullptr;

}  // namespace

void postpone_commit(ShimConnection& connection) {
  connection.postponed = Postponed::kFrames;
  postponed_here = &connection;
}

int commit_postponed(ShimConnection& connection) {
  postponed_here = nullptr;
  const NodeUse use(*connection.node);
  return final_commit_code(connection, use ? commit_now(connection) : report(&connection, connection.usable().error()));
}

std::optional<int> commit_before_deletion(sqlite3_vfs* lower, const char* path) {
  ShimConnection* const connection = postponed_here;
  if (connection == nullptr || connection->postponed != Postponed::kFrames || path == nullptr ||
      std::strstr(path, "-mj") == nullptr)
    return std::nullopt;
  const int rc = commit_postponed(*connection);
  connection->postponed = rc == SQLITE_OK ? Postponed::kNo : Postponed::kRefused;
  // The rollback of a changed file needs the super-journal, and deletes it.
  if (rc != SQLITE_OK && changes_plain_file(connection->db)) return rc;
  const int deleted = lower->xDelete(lower, path, 1);
  if (rc != SQLITE_OK || deleted == SQLITE_OK) return rc;
  return refuse_commit(
      *connection,
      committed_error(*connection, std::string(path) + " cannot be deleted, so SQLite rolls the plain files back"));
}

void forget_postponed(const ShimConnection& connection) {
  if (postponed_here == &connection) postponed_here = nullptr;
}

void drop_postponed(ShimConnection& connection) {
  if (connection.postponed == Postponed::kUnlocked) unlock_writer(connection);
}

}  // namespace vfs
