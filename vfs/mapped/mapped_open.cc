// What the open of a mapped path does with that path (vfs/mapped/mapped_file.h).
#include <dlfcn.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "base/log.h"
#include "base/text/percent.h"
#include "base/text/quoting.h"
#include "vfs/mapped/mapped_file.h"
#include "vfs/mapped/original.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/placeholder.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

void warn_of_path(const std::string& text) { base::tell_once("hiqlite: " + text); }

// Null: no launcher resets the databases of this process. The preload library has the function (ext/preload/launch_state.h).
using AskForReset = int (*)(const char*);
AskForReset reset_function() {
  static const AskForReset function = [] {
    const auto found = reinterpret_cast<AskForReset>(::dlsym(RTLD_DEFAULT, "hiqlite_ask_for_reset"));
    return found != nullptr && found(nullptr) != 0 ? found : nullptr;
  }();
  return function;
}

bool is_folder(const std::filesystem::path& path) {
  std::error_code missing;
  return std::filesystem::is_directory(path, missing);
}

// Null: the process runs under no launcher.
using AwaitPath = void (*)(const char*, int);
AwaitPath await_function() {
  static const auto function = reinterpret_cast<AwaitPath>(::dlsym(RTLD_DEFAULT, "hiqlite_await_path"));
  return function;
}

// Only the launcher can tell a deletion from a deployment, and from a placeholder that has not arrived yet. It also creates the folder,
// and must watch that before a placeholder is put there. Where it has nothing else to do, a paused launcher only delays the open.
void await_launcher(const Opening& opening, bool exists) {
  constexpr int kWatchWaitMs = 1000;
  const AwaitPath await = await_function();
  const std::string& path = opening.request.plain;
  const PathRecord record(opening.node->binding().data_dir);
  if (!is_incomplete(path)) {
    // The launcher must see a copy before renew_copy() makes it an original.
    if (await != nullptr && exists && !is_original(path) && record.had_original(opening.name, path).value_or(false))
      await(path.c_str(), kWatchWaitMs);
    return;
  }
  const bool was_here = exists && record.has_path(opening.name, path);
  if (await != nullptr)
    await(path.c_str(), was_here || !is_folder(std::filesystem::path(path).parent_path()) ? 0 : kWatchWaitMs);
  else if (was_here && is_missing(look_at(path)))
    warn_of_path(path + " is missing or empty, but opens with the data of the database " + opening.name +
                 ". Only hql_drop_database(" + base::sql_text(opening.name) + ") deletes that");
}

// hql_import() leaves its original where it is, and programs rely on that.
base::Status check_other_file(const Opening& opening) {
  const std::string& path = opening.request.plain;
  const NodeBinding& node = opening.node->binding();
  const bool exists = node.find(opening.name) != nullptr;
  if (exists && !opening.request.literal && PathRecord(node.data_dir).may_be_imported(opening.name, path)) {
    warn_of_path(path + " is not read: this path means the replicated database " + opening.name +
                 ". Move the file away if it was imported");
    return {};
  }
  return base::make_error(
      base::Code::kExists,
      path + " exists and is not replicated; " +
          (exists ? "the database " + opening.name + " would hide it. Move it away if its data is there; else " : "") +
          "SELECT hql_import(" + base::sql_text(path) + ", '" + opening.name +
          "') adopts a copy, or open it as file:" + base::encode_percent(path, "/") + "?vfs=unix");
}

// The database works without a placeholder, for example where the folder is read-only.
void mark_path(const Opening& opening, AtPath kind) {
  const std::string& path = opening.request.plain;
  if (kind == AtPath::kPlaceholder && await_function() != nullptr && reset_function() == nullptr &&
      is_missing(look_at(path)))
    await_launcher(opening, true);  // it may have gone since open_path() has looked
  const AtPath found = look_at(path);
  if (found == kind || found == AtPath::kPlaceholder || found == AtPath::kOther) return;
  // A placeholder from here would hide a deletion from the launcher.
  if (kind == AtPath::kPlaceholder && is_missing(found) && reset_function() != nullptr) return await_reset(path);
  const std::string& data_dir = opening.node->binding().data_dir;
  const PathRecord record(data_dir);
  if (const auto other = opening.request.literal ? std::nullopt : record.other_path(opening.name, path))
    warn_of_path(path + " and " + *other + " are one database, " + opening.name +
                 "; hql_default_vfs(1, 'file:<path>?name=<database>') gives a path its own");
  // In a read-only folder each open comes here, and would repeat its line.
  const bool is_new = kind == AtPath::kReserved || found == AtPath::kReserved;
  if (is_new && ::access(path.substr(0, path.rfind('/') + 1).c_str(), W_OK) == 0)
    record.add_new_path(opening.name, path);
  else
    record.add_path(opening.name, path);
  if (const auto put = put_placeholder(path, kind, opening.name, data_dir); !put)
    warn_of_path(put.error().message + "; programs that look for this file will not find it");
}

// kNotFound: where SQLite cannot open a plain file either.
base::Status open_path(const Opening& opening, sqlite3_file* file, int* out_flags) {
  const OpenRequest& request = opening.request;
  if (!request.refused.empty()) return open_managed(opening, file, out_flags);  // says why not
  await_reset(request.plain);
  if (is_folder(request.plain)) return base::make_error(base::Code::kNotFound, request.plain + " is a folder");
  HQL_ASSIGN(exists, look_up(*opening.node, opening.name, request).exists());
  const bool missing = !exists;
  const bool creates = (opening.flags & SQLITE_OPEN_CREATE) != 0;
  if (exists || creates) await_launcher(opening, exists);
  const AtPath found = look_at(request.plain);
  if (found == AtPath::kOther) HQL_TRY(check_other_file(opening));
  if (missing && !request.may_create) return open_managed(opening, file, out_flags);  // says why not
  if (exists) {
    HQL_ASSIGN(was_replaced, renew_copy(request.plain, opening.name, opening.node->binding().data_dir));
    if (was_replaced)
      warn_of_path(
          replacement_warning(request.plain, opening.name, base::data_dir_option(opening.node->binding().data_dir)));
  }
  const auto origin =
      missing && request.of_pattern && found == AtPath::kPlaceholder ? read_placeholder(request.plain) : std::nullopt;
  if (origin && origin->database != opening.name)
    return base::make_error(
        base::Code::kExists,
        request.plain + " is the placeholder of the database " + origin->database + ", not " + opening.name +
            ": it was copied or renamed, or the prefix has changed. Delete it, and copy a database with VACUUM INTO");
  if (missing && creates && found == AtPath::kPlaceholder)
    warn_of_path(request.plain + " stood for a database, but this node has none of the name " + opening.name +
                 "; it begins empty. Was it dropped, or is this another data_dir?");
  if (!missing || !request.literal) return open_with_placeholder(opening, file, out_flags);
  if (!creates && found != AtPath::kReserved && found != AtPath::kEmpty)
    return base::make_error(base::Code::kNotFound, request.plain + " does not exist, and the open does not create it");
  if (!is_folder(std::filesystem::path(request.plain).parent_path()))
    return base::make_error(base::Code::kNotFound, "the folder of " + request.plain + " does not exist");
  mark_path(opening, AtPath::kReserved);
  open_empty({opening}, file);
  return {};
}

}  // namespace

void await_reset(const std::string& path) {
  if (const AskForReset ask = reset_function(); ask != nullptr && is_missing(look_at(path))) ask(path.c_str());
}

base::Status open_with_placeholder(const Opening& opening, sqlite3_file* file, int* out_flags) {
  HQL_TRY(open_managed(opening, file, out_flags));
  if (reset_function() != nullptr) connection_of(file)->resettable_path = opening.request.plain;
  mark_path(opening, AtPath::kPlaceholder);
  return {};
}

int open_mapped(const Opening& opening, sqlite3_file* file, int* out_flags) {
  if (out_flags != nullptr) *out_flags = opening.flags;
  const base::Status opened = open_path(opening, file, out_flags);
  if (opened) return SQLITE_OK;
  const int rc = report(nullptr, opened.error());
  if (!opening.request.literal) return rc;
  if (opened.error().code == base::Code::kNotFound) return SQLITE_CANTOPEN;
  open_empty({opening, base::Error{opened.error().code, opened.error().message, with_stock_busy(rc)}}, file);
  return SQLITE_OK;
}

}  // namespace vfs
