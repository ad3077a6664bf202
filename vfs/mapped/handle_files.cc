// See handle_files.h.
#include "vfs/mapped/handle_files.h"

#include <cstring>
#include <optional>

#include "vfs/mapped/mapped_file.h"
#include "vfs/shim/other_databases.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// Nothing: it is a plain file.
std::optional<OpenedBy> how_opened(sqlite3* db, const char* schema, const char* filename) {
  if (const ShimConnection* const connection = connection_of(db, schema)) return connection->opened_by;
  if (empty_main_of(db, schema) != nullptr) return OpenedBy::kMapping;
  const char* const named = sqlite3_uri_parameter(filename, "vfs");  // a past state, with at=
  if (named != nullptr && std::strcmp(named, kVfsName) == 0) return OpenedBy::kUri;
  return std::nullopt;
}

}  // namespace

HandleFiles files_of_handle(sqlite3* db) {
  HandleFiles files;
  std::optional<bool> writes_replicated;  // nothing: it has no such file
  std::optional<bool> writes_plain;
  for (int at = 0; const char* const schema = schema_name(db, at); ++at) {
    const char* const filename = sqlite3_db_filename(db, schema);
    if (filename == nullptr || *filename == '\0') continue;
    const std::optional<OpenedBy> how = how_opened(db, schema, filename);
    if (at == 0) files.names_vfs = how == OpenedBy::kUri;
    if (how == OpenedBy::kMapping) files.has_mapped = true;
    std::optional<bool>& writes = how ? writes_replicated : writes_plain;
    writes = writes.value_or(false) || sqlite3_db_readonly(db, schema) == 0;
  }
  files.read_only = sqlite3_db_readonly(db, "main") != 0 || !writes_replicated.value_or(writes_plain.value_or(true));
  return files;
}

}  // namespace vfs
