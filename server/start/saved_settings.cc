// See saved_settings.h.
#include "server/start/saved_settings.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <nlohmann/json.hpp>

#include "base/os/descriptors.h"
#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "node/config/config_keys.h"
#include "node/config/config_text.h"

namespace server {
namespace {

constexpr char kSavedSettingsFile[] = "server.cluster";

base::Status write_for_owner(const std::string& data_dir, const std::string& path, const std::string& text) {
  HQL_ASSIGN(file, base::posix_env().open(path, base::OpenMode::kCreate));
  if (const int fd = ::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC); fd >= 0) {
    base::give_to_owner_of(data_dir, fd);
    ::close(fd);
  }
  HQL_TRY(file->write(0, base::view_of(text)));
  return file->sync();
}

}  // namespace

std::string saved_settings_path(const std::string& data_dir) { return data_dir + "/" + kSavedSettingsFile; }

base::Result<std::string> read_saved_text(const std::string& data_dir) {
  const std::string path = saved_settings_path(data_dir);
  if (::access(path.c_str(), F_OK) != 0) return std::string();
  const auto bytes = base::read_file(base::posix_env(), path, node::kConfigSizeMax);
  if (!bytes) return base::make_error(base::Code::kConfig, bytes.error().message + "; run this as the node's user");
  std::string text(base::text_of(*bytes));
  if (base::read_json_or_discard(text).is_object()) return text;
  return base::make_error(base::Code::kConfig, path + " is damaged; restore it, or move " + data_dir +
                                                   " away and join again with a new token");
}

base::Result<base::Json> read_saved_settings(const std::string& data_dir) {
  HQL_ASSIGN(text, read_saved_text(data_dir));
  return text.empty() ? base::Json::object() : base::read_json_or_discard(text);
}

bool has_new_saved_address(const node::Config& config) {
  if (config.listens() && !config.is_saved("nodes")) return false;
  const auto saved = read_saved_settings(config.data_dir);
  return saved && saved->contains("nodes") && saved->at("nodes") != base::Json::array({node::join_nodes(config)});
}

base::Status write_private_file(const std::string& data_dir, const std::string& name, const base::Json& content) {
  base::Env& env = base::posix_env();
  const std::string path = data_dir + "/" + name;
  const std::string temporary = path + ".tmp";
  ::unlink(temporary.c_str());
  base::Status written = write_for_owner(data_dir, temporary, base::dump_json_indented(content, 2) + "\n");
  if (written) written = env.rename(temporary, path);
  if (!written) ::unlink(temporary.c_str());
  return written ? env.sync_dir(data_dir) : written;
}

base::Status edit_saved_settings(const std::string& data_dir, const std::function<void(base::Json&)>& edit) {
  const std::string path = saved_settings_path(data_dir) + ".lock";
  const int lock = base::open_tracked(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW);
  if (lock < 0) return base::make_error(base::Code::kIo, "cannot open " + path + ": " + base::errno_text(errno));
  base::give_to_owner_of(data_dir, lock);
  while (::flock(lock, LOCK_EX) != 0 && errno == EINTR) continue;
  base::Status edited = [&]() -> base::Status {
    HQL_ASSIGN(before, read_saved_settings(data_dir));
    base::Json after = before;
    edit(after);
    return after == before ? base::ok() : write_private_file(data_dir, kSavedSettingsFile, after);
  }();
  base::close_tracked(lock);
  return edited;
}

}  // namespace server
