// See work_folder.h.
#include "server/backup/work_folder.h"

#include "base/file_names.h"
#include "base/os/posix_env.h"
#include "server/backup/file_copy.h"

namespace backup {
namespace {

using base::Status;

bool is_work_file(std::string_view name) {
  for (const std::string_view known :
       {"back", "found.json", "manifest.json", "manifest.json.tmp", "shared", "shared.tmp", "shared.zst", ".log",
        ".shared", ".shared.zst", ".text", ".piece.zst", ".joined.zst", "former", "state", "state.tmp"})
    if (name == known) return true;
  // Replay::path(), and the files beside it.
  const std::string_view database = base::without_suffix(name, {".zst", ".chain", "-wal", "-shm", "-journal"});
  return database.starts_with('.') && base::is_decimal(database.substr(1));
}

}  // namespace

Status empty_folder(base::Env& env, const std::string& folder) {
  HQL_TRY(env.make_dir(folder));
  HQL_ASSIGN(names, env.list(folder));
  const std::string inside = folder + "/";
  for (const std::string& name : names)
    if (is_work_file(name)) HQL_TRY(env.remove(inside + name));
  return {};
}

void remove_work_folder(base::Env& env, const std::string& folder) {
  if (!env.list(folder) || !empty_folder(env, folder)) return;
  static_cast<void>(env.remove(folder + "/"));  // with the slash, a link to a folder stays
}

void remove_leftovers(base::Env& env, const std::string& parent) {
  const auto names = env.list(parent);
  if (!names) return;
  const std::string inside = parent + "/";
  for (const std::string& name : *names)
    if (base::is_hex16(name)) remove_work_folder(env, inside + name);
  remove_work_folder(env, parent);
}

base::Result<std::unique_ptr<WorkFolder>> WorkFolder::inside(const std::string& parent) {
  base::Env& env = base::posix_env();
  HQL_TRY(env.make_dir(parent));
  auto folder = std::make_unique<WorkFolder>(parent + "/" + base::hex16(env.random()));
  HQL_TRY(env.make_dir(folder->path()));
  return folder;
}

WorkFolder::~WorkFolder() { remove_work_folder(base::posix_env(), path_); }

Status put_text(Store& store, const std::string& key, std::string_view text, const std::string& folder) {
  base::Env& env = base::posix_env();
  const std::string path = folder + "/.text";
  HQL_TRY(env.make_dir(folder));
  HQL_ASSIGN(file, FileOutput::create(env, path));
  HQL_TRY(file->write(base::view_of(text)));
  HQL_TRY(store.put(key, path));
  return env.remove(path);
}

}  // namespace backup
