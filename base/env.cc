// Whole-file helpers over any Env (base/env.h). Callers: config, identity and meta files. Any thread.
#include "base/env.h"

#include "base/log.h"

namespace base {
namespace {

Status write_new_file(Env& env, const std::string& path, ByteView bytes) {
  HQL_ASSIGN(file, env.open(path, OpenMode::kCreate));
  // When a crash ended an earlier attempt, its temporary file is still there and may be longer than `bytes`.
  HQL_TRY(file->truncate(0));
  HQL_TRY(file->write(0, bytes));
  return file->sync();
}

}  // namespace

Status write_file_atomic(Env& env, const std::string& dir, const std::string& name, ByteView bytes) {
  const std::string path = dir + "/" + name;
  const std::string temporary = path + ".tmp";
  Status written = write_new_file(env, temporary, bytes);
  if (written) written = env.rename(temporary, path);
  if (!written) {
    // Best effort: if the temporary file stays, the next attempt overwrites it.
    static_cast<void>(env.remove(temporary));
    return written;
  }
  return env.sync_dir(dir);
}

// Everything that is set aside passes here, so that each file gets its warning.
Result<std::vector<Rename>> set_aside(Env& env, const std::string& dir, std::vector<Rename> names) {
  std::vector<Rename> done;
  for (Rename& each : names) {
    const std::string from = dir + "/" + each.from;
    const std::string to = dir + "/" + each.to;
    const Status renamed = env.rename(from, to);
    if (!renamed && renamed.error().code == Code::kNotFound) continue;
    if (!renamed) {
      // A mount point cannot be renamed. An empty one is not in the way.
      if (const auto inside = env.list(from); inside && inside->empty()) continue;
      return renamed.error();
    }
    log_warn(std::string(from).append(" was quarantined as ").append(to));
    done.push_back(std::move(each));
  }
  HQL_TRY(env.sync_dir(dir));
  return done;
}

Result<Bytes> read_file(Env& env, const std::string& path, std::size_t size_max) {
  HQL_ASSIGN(file, env.open(path, OpenMode::kReadOnly));
  HQL_ASSIGN(size, file->size());
  if (size > size_max) {
    return make_error(Code::kTooLarge, path + ": " + std::to_string(size) + " bytes, at most " +
                                           std::to_string(size_max) + " are expected");
  }
  Bytes bytes(static_cast<std::size_t>(size));
  HQL_ASSIGN(got, file->read(0, bytes));
  bytes.resize(got);
  return bytes;
}

}  // namespace base
