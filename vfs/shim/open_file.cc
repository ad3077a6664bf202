// Opens the main file of a connection. Decides whether it is a replicated
// database, finds or creates that, and refuses what cannot be replicated.
// Called by the VFS's xOpen (shim.cc), on SQL threads.
#include <array>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/future.h"
#include "vfs/mapped/mapped_file.h"
#include "vfs/mapped/placeholder.h"
#include "vfs/process/launcher_fence.h"
#include "vfs/process/moved_file.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/names.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

thread_local ExecutorMark* executor_mark = nullptr;

struct Resolved {
  std::string path;
  std::string spelling;  // what xFullPathname has returned for it
  OpenRequest request;
};
thread_local std::optional<Resolved> last_resolved;

base::Result<OpenRequest> request_of(const char* filename) {
  const std::optional<Resolved> resolved = std::exchange(last_resolved, std::nullopt);
  HQL_ASSIGN(request, parse_open_request(filename));
  if (!request.ours && resolved && filename != nullptr && resolved->spelling == filename) return resolved->request;
  return request;
}

// A file that was opened through the lower VFS. That VFS can close
// one file of an inode without dropping the locks of another.
class LowerFile {
 public:
  LowerFile(sqlite3_vfs* lower, const char* path, int flags)
      : memory_(static_cast<std::size_t>(lower->szOsFile) / 16 + 1) {
    rc_ = lower->xOpen(lower, path, file(), flags, nullptr);
  }
  ~LowerFile() {
    if (file()->pMethods != nullptr) file()->pMethods->xClose(file());
  }
  LowerFile(const LowerFile&) = delete;
  LowerFile& operator=(const LowerFile&) = delete;
  [[nodiscard]] int rc() const { return rc_; }
  sqlite3_file* file() { return reinterpret_cast<sqlite3_file*>(memory_.data()); }

 private:
  struct alignas(16) Unit {
    std::byte bytes[16]{};
  };
  std::vector<Unit> memory_;
  int rc_ = SQLITE_OK;
};

// Whether the name, as a plain path, is an existing SQLite file.
bool plain_file_exists(sqlite3_vfs* lower, const std::string& name, const std::string& managed_path) {
  std::string full(static_cast<std::size_t>(lower->mxPathname) + 1, '\0');
  const int rc = lower->xFullPathname(lower, name.c_str(), static_cast<int>(full.size()), full.data());
  if ((rc & 0xff) != SQLITE_OK) return false;
  full.resize(std::strlen(full.c_str()));
  if (full == managed_path) return false;
  if (look_at(full) != AtPath::kOther) return false;  // a launcher would report the read of a placeholder
  const char* const filename = sqlite3_create_filename(full.c_str(), "", "", 0, nullptr);
  if (filename == nullptr) return false;
  bool sqlite = false;
  {
    LowerFile plain(lower, filename, SQLITE_OPEN_READONLY | SQLITE_OPEN_MAIN_DB);
    std::array<char, 16> magic{};
    sqlite =
        plain.rc() == SQLITE_OK &&
        plain.file()->pMethods->xRead(plain.file(), magic.data(), static_cast<int>(magic.size()), 0) == SQLITE_OK &&
        std::memcmp(magic.data(), "SQLite format 3", magic.size()) == 0;
  }
  sqlite3_free_filename(const_cast<char*>(filename));
  return sqlite;
}

// Creates the database on all nodes and waits until this node has it open.
base::Result<std::shared_ptr<ShimDatabase>> create_database(sqlite3_vfs* lower, BoundNode& node,
                                                            const std::string& name, const OpenRequest& request) {
  if (!request.importing && request.plain.empty() && plain_file_exists(lower, name, node.db_dir() + "/" + name))
    return base::make_error(base::Code::kExists, "./" + name + " exists and is not replicated; SELECT hql_import('" +
                                                     name + "', '" + name +
                                                     "') adopts a copy, or open it without vfs=hiqlite");
  Gate& gate = node.gate();
  const base::Micros deadline = gate.now() + request.timeout.value_or(gate.commit_timeout());
  auto slot = std::make_shared<base::Future<base::Result<base::DatabaseId>>>();
  gate.create_database(make_create(name, request.page_size, request.auto_vacuum), deadline,
                       [slot](base::Result<base::DatabaseId> id) { slot->set(std::move(id)); });
  auto created = slot->wait(
      deadline + base::kSecond, [&gate] { return gate.now(); }, [&node] { return node.stopped(); });
  if (!created) {
    if (node.stopped()) return node.stopped_error();
    return base::make_error(base::Code::kUnknownOutcome,
                            "creation of database " + name + ": no answer in time; open it again");
  }
  if (!*created) return created->error();
  if (auto found = node.binding().find(name)) return found;
  return base::make_error(base::Code::kNotFound,
                          "database " + name + " was created and dropped again before it was opened");
}

base::Result<std::shared_ptr<ShimDatabase>> find_or_create(const Opening& opening) {
  BoundNode& node = *opening.node;
  const std::string& name = opening.name;
  if (auto found = node.binding().find(name)) return found;
  HQL_ASSIGN(exists, look_up(node, name, opening.request).exists());
  if (auto found = exists ? node.binding().find(name) : nullptr) return found;
  if (exists)
    return base::make_error(base::Code::kTimeout,
                            "database " + name + " has changed while it was opened; open it again");
  if (!opening.request.may_create)
    return base::make_error(base::Code::kNotFound,
                            "database " + name + " does not exist, and --no-create forbids to create it");
  if (opening.request.ours && (opening.flags & SQLITE_OPEN_CREATE) != 0)
    return create_database(opening.lower, node, name, opening.request);
  return base::make_error(base::Code::kNotFound, "node " + std::to_string(node.binding().id.value) +
                                                     " has no database " + name + "; opening file:" + name +
                                                     "?vfs=hiqlite&mode=rwc creates it");
}

int open_lower(const Opening& opening, sqlite3_file* file, int* out_flags) {
  sqlite3_vfs* const lower = opening.lower;
  std::memset(file, 0, static_cast<std::size_t>(lower->szOsFile));
  const int rc = open_node_file({lower, opening.filename, opening.flags}, file, out_flags);
  if (rc != SQLITE_OK && file->pMethods != nullptr) file->pMethods->xClose(file);
  return rc;
}

}  // namespace

Presence look_up(BoundNode& node, const std::string& name, const OpenRequest& request) {
  Gate& gate = node.gate();
  const base::Micros deadline = gate.now() + request.timeout.value_or(gate.commit_timeout());
  auto slot = std::make_shared<base::Future<Presence>>();
  gate.find_database(name, request.importing ? Purpose::kImport : Purpose::kUse, deadline,
                     [slot](Presence presence) { slot->set(std::move(presence)); });
  const auto answer = slot->wait(
      deadline + base::kSecond, [&gate] { return gate.now(); }, [&node] { return node.stopped(); });
  if (answer) return *answer;
  if (node.stopped()) return Unknown{node.stopped_error()};
  return Unknown{base::make_error(base::Code::kTimeout,
                                  "the node has not said in time whether database " + name + " exists; open it again")};
}

base::Status create_if_missing(const Opening& opening) {
  HQL_TRY(find_or_create(opening));
  return {};
}

base::Status open_managed(const Opening& opening, sqlite3_file* file, int* out_flags) {
  const OpenRequest& request = opening.request;
  // When the VFS is inherited or the default, the URI names a plain path. It can still have parameters.
  const std::string refused = request.ours ? request.refused : refused_parameter(opening.filename);
  if (!refused.empty())
    return base::make_error(base::Code::kRefused,
                            "database " + opening.name + ": " + refused +
                                " would bypass the locks of the node; open it without that parameter");
  const std::optional<Fence> of_launcher =
      executor_opens() ? std::nullopt : launcher_fence(opening.node->binding().data_dir);
  if (of_launcher && request.fence && request.fence != of_launcher)
    return base::make_error(base::Code::kRefused,
                            "database " + opening.name + ": fence= would replace the fence of the lock \"" +
                                of_launcher->lock + "\"; call hql_fence() in each transaction instead");
  HQL_ASSIGN(database, find_or_create(opening));
  sqlite3_file* const lower_file = lower_of(file);
  database->make_room();
  HQL_TRY(open_with_repair(*database, opening.node->gate(), opening.filename,
                           [&] { return open_lower(opening, lower_file, out_flags); }));
  auto connection = std::make_unique<ShimConnection>(opening.node, database, lower_file, executor_mark);
  connection->main_opening = {opening.lower, opening.filename, opening.flags};
  connection->timeout = request.timeout;
  connection->writable = (opening.flags & SQLITE_OPEN_READWRITE) != 0;
  if (request.ours) connection->opened_by = request.plain.empty() ? OpenedBy::kUri : OpenedBy::kMapping;
  connection->knows_only_sqlite = request.literal || request.failed_commit == FailedCommit::kOpen;
  connection->failure.keeps_open =
      request.failed_commit ? *request.failed_commit == FailedCommit::kOpen : !request.plain.empty();
  connection->failure.exits = request.lost_write == LostWrite::kExit;
  connection->level = request.level;
  connection->fence = of_launcher ? of_launcher : request.fence;
  if (of_launcher && (of_launcher->lock == kInitLock || of_launcher->lock == kExclusiveInitLock))
    connection->activity.work().set_kind(WorkMeter::Kind::kInit);
  connection->mode = executor_mark != nullptr ? PipelineMode::kOff : request.pipeline;
  if (auto attached = database->attach(*connection); !attached) {
    lower_file->pMethods->xClose(lower_file);
    return attached;
  }
  opening.node->add(*connection);
  count_open_file(1);
  auto* const main = reinterpret_cast<MainFile*>(file);
  main->connection = connection.release();  // x_close() deletes it
  main->base.pMethods = main_file_methods();
  return {};
}

ExecutorScope::ExecutorScope(ExecutorMark* mark) {
  CHECK(executor_mark == nullptr);
  executor_mark = mark;
}
ExecutorScope::~ExecutorScope() { executor_mark = nullptr; }
bool executor_opens() { return executor_mark != nullptr; }

std::string note_resolved(const std::string& path, OpenRequest request) {
  std::string spelling = path;
  if (last_resolved && last_resolved->path == path) spelling.insert(path.rfind('/'), "/");
  last_resolved = {path, spelling, std::move(request)};
  return spelling;
}

int open_main_file(sqlite3_vfs* lower, const char* filename, sqlite3_file* file, int flags, int* out_flags) {
  file->pMethods = nullptr;
  auto request = request_of(filename);
  if (!request) return report(nullptr, request.error());
  auto [node, name] =
      filename != nullptr ? node_of_path(filename) : std::pair<std::shared_ptr<BoundNode>, std::string>{};
  if (!node) {
    if (request->ours && !request->at.empty())
      return lower->xOpen(lower, filename, file,
                          (flags & ~(SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE)) | SQLITE_OPEN_READONLY, out_flags);
    // x_full_pathname() turns each of our names into a path in a node's
    // directory. So if we get here, the node was stopped in between.
    if (request->ours)
      return report(nullptr, base::make_error(base::Code::kStopped,
                                              std::string(filename) + ": the node was stopped while it was opened"));
    return lower->xOpen(lower, filename, file, flags, out_flags);
  }
  const NodeUse use(*node);
  if (!use && node->inherited())
    return report(nullptr, base::make_error(base::Code::kForked,
                                            std::string(filename) +
                                                " belongs to a node that only the parent of this process uses; call "
                                                "hql_start() with its configuration, then open it again"));
  if (!use) return report(nullptr, node->stopped_error());
  const Opening opening{lower, node, name, *request, filename, flags};
  if (!request->plain.empty()) return open_mapped(opening, file, out_flags);
  const auto exists = look_up(*node, name, *request).exists();
  if (!exists) return report(nullptr, exists.error());
  if (!*exists && !request->ours) {
    // The node creates its own files in this directory. Nobody would look there for a file of another program.
    if ((flags & SQLITE_OPEN_READWRITE) != 0)
      return report(nullptr,
                    base::make_error(base::Code::kRefused, std::string(filename) + " is no database of node " +
                                                               std::to_string(node->binding().id.value) +
                                                               " but lies in its directory; file:" + name +
                                                               "?vfs=hiqlite creates one, mode=ro reads the file"));
    return lower->xOpen(lower, filename, file, flags, out_flags);
  }
  const base::Status opened = open_managed(opening, file, out_flags);
  return opened ? SQLITE_OK : report(nullptr, opened.error());
}

}  // namespace vfs
