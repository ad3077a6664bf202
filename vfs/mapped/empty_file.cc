// The main file of a mapped path whose database does not exist yet (vfs/mapped/mapped_file.h). It has no file below it.

#include <cstdlib>
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "base/sqlite_handle.h"
#include "base/text/ascii.h"
#include "vfs/boundary.h"
#include "vfs/mapped/mapped_file.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

struct EmptyHandle {
  sqlite3_file base;
  EmptyFile* state;
};
static_assert(sizeof(EmptyHandle) <= kShimFileSize);

// The name of the file that this thread has just locked for reading. SQLite looks for the -wal in the same call.
thread_local std::string read_empty;

EmptyFile& state_of(sqlite3_file* file) { return *reinterpret_cast<EmptyHandle*>(file)->state; }

int refusal_code(const EmptyFile& state) { return code_of(*state.refusal); }

int fail(const base::Error& error) { return with_stock_busy(report(nullptr, error)); }

// Whether a write can follow under the read lock that is being taken.
bool may_write_next(const EmptyFile& state) {
  sqlite3* const db = state.db;
  if (db == nullptr || (state.opening.flags & SQLITE_OPEN_READWRITE) == 0) return false;
  bool writes = sqlite3_get_autocommit(db) == 0;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0) continue;
    // VACUUM INTO attaches its target, and then wants it empty.
    if (const char* const sql = sqlite3_sql(at); sql != nullptr && base::starts_with_ignoring_case(sql, "ATTACH "))
      return false;
    writes = writes || sqlite3_stmt_readonly(at) == 0;
  }
  return writes;
}

int lock_for_reading(sqlite3_file* file) {
  EmptyFile& state = state_of(file);
  Opening& opening = state.opening;
  if (opening.node->inherited()) {
    auto own = own_binding(*opening.node);
    if (!own) return fail(own.error());
    opening.node = std::move(*own);
  }
  const std::shared_ptr<BoundNode> node = opening.node;
  const NodeUse use(*node);
  if (!use) return fail(node->stopped_error());
  const auto exists = look_up(*node, opening.name, opening.request).exists();
  if (!exists) return fail(exists.error());
  if (!*exists && !may_write_next(state)) {
    read_empty = opening.filename;
    return SQLITE_OK;
  }
  if (auto opened = open_with_placeholder(opening, file, nullptr); !opened) return fail(opened.error());
  const std::unique_ptr<EmptyFile> former(&state);
  connection_of(file)->db = state.db;
  connection_of(file)->busy_invoker = state.busy_invoker;
  connection_of(file)->map.set_limit(&state.mmap_limit);
  return file->pMethods->xLock(file, SQLITE_LOCK_SHARED);
}

// The backup API writes without a statement. It has given the connection the page size of its source, and it tries again after BUSY.
int lock_for_writing(sqlite3_file* file) {
  EmptyFile& state = state_of(file);
  if (empty_main_of(state.db) == &state) {
    const base::Compiled size = base::compile(state.db, "PRAGMA main.page_size");
    if (size && sqlite3_step(size.get()) == SQLITE_ROW)
      state.opening.request.page_size = static_cast<std::uint32_t>(sqlite3_column_int(size.get(), 0));
  }
  const NodeUse use(*state.opening.node);
  const base::Status created = use ? create_if_missing(state.opening) : state.opening.node->stopped_error();
  return created ? SQLITE_BUSY : fail(created.error());
}

int empty_lock(sqlite3_file* file, int level) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    if (state_of(file).refusal) return refusal_code(state_of(file));
    read_empty.clear();
    return level == SQLITE_LOCK_SHARED ? lock_for_reading(file) : lock_for_writing(file);
  });
}

int empty_unlock(sqlite3_file*, int) noexcept {
  read_empty.clear();
  return SQLITE_OK;
}

// SQLite takes these settings as for any empty file. The creation needs them too.
void note_pragma(OpenRequest& request, char** arguments) {
  const char* const pragma = arguments[1];
  const char* const value = arguments[2];
  if (value == nullptr) return;
  if (base::equals_ignoring_case(pragma, "page_size")) {
    request.page_size = parse_page_size(value).value_or(request.page_size);
  } else if (base::equals_ignoring_case(pragma, "auto_vacuum")) {
    request.auto_vacuum = parse_auto_vacuum(value).value_or(AutoVacuum::kNone);
  } else if (!base::equals_ignoring_case(pragma, "journal_mode") ||
             !base::equals_ignoring_case(value, "wal")) {  // that one writes
    restrict_pragma(arguments);
  }
}

int empty_file_control(sqlite3_file* file, int operation, void* argument) noexcept {
  if (operation == SQLITE_FCNTL_PDB) state_of(file).db = *static_cast<sqlite3**>(argument);
  if (operation == SQLITE_FCNTL_BUSYHANDLER) state_of(file).busy_invoker = argument;
  if (operation == SQLITE_FCNTL_PRAGMA) note_pragma(state_of(file).opening.request, static_cast<char**>(argument));
  if (operation != SQLITE_FCNTL_MMAP_SIZE) return SQLITE_NOTFOUND;
  auto& limit = *static_cast<sqlite3_int64*>(argument);
  sqlite3_int64& kept = state_of(file).mmap_limit;
  limit = limit < 0 ? kept : std::exchange(kept, limit);
  return SQLITE_OK;
}

// With immutable=1 or nolock=1 SQLite takes no lock, but it asks for the size. An error before it names its handle would have no text.
int empty_file_size(sqlite3_file* file, sqlite3_int64* size) noexcept {
  *size = 0;
  return state_of(file).refusal && state_of(file).db != nullptr ? refusal_code(state_of(file)) : SQLITE_OK;
}

// xShmMap is never called, but without it SQLite would not change to WAL mode.
constexpr sqlite3_io_methods kEmptyMethods = {
    .iVersion = 3,
    .xClose =
        [](sqlite3_file* file) noexcept {
          delete &state_of(file);
          return SQLITE_OK;
        },
    .xRead =
        [](sqlite3_file*, void* out, int amount, sqlite3_int64) noexcept {
          std::memset(out, 0, static_cast<std::size_t>(amount));
          return SQLITE_IOERR_SHORT_READ;
        },
    .xWrite = [](sqlite3_file*, const void*, int, sqlite3_int64) noexcept { return SQLITE_IOERR_WRITE; },
    .xTruncate = [](sqlite3_file*, sqlite3_int64) noexcept { return SQLITE_IOERR_TRUNCATE; },
    .xSync = [](sqlite3_file*, int) noexcept { return SQLITE_OK; },
    .xFileSize = empty_file_size,
    .xLock = empty_lock,
    .xUnlock = empty_unlock,
    .xCheckReservedLock =
        [](sqlite3_file*, int* reserved) noexcept {
          *reserved = 0;
          return SQLITE_OK;
        },
    .xFileControl = empty_file_control,
    .xSectorSize = [](sqlite3_file*) noexcept { return 4096; },
    .xDeviceCharacteristics = [](sqlite3_file*) noexcept { return SQLITE_IOCAP_POWERSAFE_OVERWRITE; },
    .xShmMap = [](sqlite3_file*, int, int, int, void volatile**) noexcept { return SQLITE_IOERR_SHMMAP; },
    .xShmLock = [](sqlite3_file*, int, int, int) noexcept { return SQLITE_IOERR_SHMLOCK; },
    .xShmBarrier = [](sqlite3_file*) noexcept {},
    .xShmUnmap = [](sqlite3_file*, int) noexcept { return SQLITE_OK; },
    .xFetch =
        [](sqlite3_file*, sqlite3_int64, int, void** out) noexcept {
          *out = nullptr;
          return SQLITE_OK;
        },
    .xUnfetch = [](sqlite3_file*, sqlite3_int64, void*) noexcept { return SQLITE_OK; }};

}  // namespace

void open_empty(EmptyFile state, sqlite3_file* file) {
  // Whoever may write to an empty file makes it a database.
  if ((state.opening.flags & SQLITE_OPEN_READWRITE) != 0) state.opening.flags |= SQLITE_OPEN_CREATE;
  reinterpret_cast<EmptyHandle*>(file)->state = new EmptyFile(std::move(state));  // xClose deletes it
  file->pMethods = &kEmptyMethods;
}

EmptyFile* empty_main_of(sqlite3* db, const char* schema) {
  sqlite3_file* file = nullptr;
  if (db == nullptr || sqlite3_file_control(db, schema, SQLITE_FCNTL_FILE_POINTER, &file) != SQLITE_OK) return nullptr;
  return file != nullptr && file->pMethods == &kEmptyMethods ? &state_of(file) : nullptr;
}

bool hides_wal(const char* path) {
  const std::size_t length = read_empty.size();
  if (length == 0 || std::strncmp(path, read_empty.c_str(), length) != 0 || std::strcmp(path + length, "-wal") != 0)
    return false;
  read_empty.clear();
  return true;
}

}  // namespace vfs
