// From the name that a program opens to a database of a node (ARCHITECTURE 4);
// and page 1 of a new database. Pure functions, except those that read URIs.
//   file:app.db?vfs=hiqlite[&node=2][&page_size=4096][&auto_vacuum=full][&timeout_ms=3000][&consistency=linearizable][&pipeline=full]
//              [&failed_commit=open][&lost_write=exit][&fence=17:job]
// Drivers that open without SQLITE_OPEN_URI pass this text as a
// file name. If our VFS is the default one, it means the same.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "pages/tx.h"
#include "vfs/mapped/mappings.h"
#include "vfs/pipeline/fence.h"
#include "vfs/pipeline_mode.h"
#include "vfs/read_level.h"

namespace vfs {

inline constexpr const char* kVfsName = "hiqlite";

// How the names of files end that hold a database as it was (OpenRequest::at).
inline constexpr std::string_view kPastSuffix = ".past";

enum class AutoVacuum : std::uint8_t { kNone = 0, kFull = 1, kIncremental = 2 };

// What a COMMIT that fails with a SQLITE_BUSY code does to its transaction (failed_commit.h).
enum class FailedCommit : std::uint8_t { kRollback, kOpen };
// What happens when a commit fails after its rows were handed out, in a call whose result drivers ignore.
enum class LostWrite : std::uint8_t { kError, kExit };

struct OpenRequest {
  bool ours = false;     // its own URI says vfs=hiqlite
  std::string name;      // as written; node and directory are not known yet
  std::string plain;     // the path that hql_default_vfs(1, ...) maps to this database, or empty
  bool literal = false;  // of that mapping
  bool of_pattern = false;
  std::optional<base::NodeId> node;
  std::uint32_t page_size = 4096;
  AutoVacuum auto_vacuum = AutoVacuum::kNone;
  std::optional<base::Micros> timeout;
  ReadLevel level;
  std::optional<PipelineMode> pipeline;       // empty: as the node is configured
  std::optional<FailedCommit> failed_commit;  // empty: kOpen on a mapped path, else kRollback
  LostWrite lost_write = LostWrite::kError;
  std::optional<Fence> fence;
  std::string at;  // a time: the database as it was then, to be read only; empty: as it is
  // hql_import: a plain file of that name is allowed, because it is the file to copy.
  bool importing = false;
  bool may_create = true;  // false: hql_no_create, which the mappings of `hiqlite run --no-create` have
  // The first parameter that a replicated database cannot have ("nolock=1"), or empty.
  std::string refused;
};

// `filename` comes from SQLite's pager, so that sqlite3_uri_parameter()
// works with it (a sqlite3_filename); or it is null.
// kArgument names the parameter with a bad value, but only when `ours`.
base::Result<OpenRequest> parse_open_request(const char* filename);

// The same for a name without vfs=hiqlite that has this mapping.
base::Result<OpenRequest> parse_plain_request(const char* filename, const Mapping& mapping);

// "<token>:<key of a lock>". kArgument.
base::Result<Fence> parse_fence(const std::string& text);
// The values of these URI parameters and pragmas. Nothing: it is none.
std::optional<std::uint32_t> parse_page_size(const char* text);
std::optional<AutoVacuum> parse_auto_vacuum(const char* text);

// The first parameter in `filename` that a replicated database cannot
// have, or empty. It does not matter whether the name says vfs=hiqlite.
std::string refused_parameter(const char* filename);

// The name of the database. `written` may be "app.db", "./app.db" or
// "<db_dir>/app.db". kArgument for any other path, or a bad name.
base::Result<std::string> database_name(const std::string& written, const std::string& db_dir);

// Page 1 of an empty database in WAL mode. Every node writes the same bytes.
base::Bytes make_first_page(std::uint32_t page_size, AutoVacuum auto_vacuum);
pages::CreateDatabase make_create(const std::string& name, std::uint32_t page_size, AutoVacuum auto_vacuum);

}  // namespace vfs
