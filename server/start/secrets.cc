// See secrets.h.
#include "server/start/secrets.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <variant>

#include "base/os/posix_env.h"
#include "base/text/quoting.h"
#include "node/config/config_keys.h"
#include "node/config/config_text.h"
#include "node/config/config_variables.h"

namespace server {
namespace {

constexpr std::size_t kSizeMax = std::size_t{64} << 10;

base::Error wrong(const std::string& path, const std::string& what) {
  return base::make_error(base::Code::kConfig, path + ": " + what);
}

// A file of another user that we may read has been given to our group on purpose, as systemd and Kubernetes do it. Such a file is
// root's, and root's commands read it too.
base::Status check_mode(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return wrong(path, "this file with secrets cannot be found");
  const bool own = info.st_uid == ::geteuid() && (info.st_uid != 0 || info.st_gid != 0);
  const mode_t others = own ? S_IRWXG | S_IRWXO : S_IWGRP | S_IRWXO;
  if ((info.st_mode & others) == 0) return {};
  return wrong(path, "it holds secrets, and other users of this machine can read or change it: chmod 600 " +
                         base::shell_word(path));
}

base::Result<std::string> text_of(const std::string& path) {
  HQL_TRY(check_mode(path));
  char* const real = ::realpath(path.c_str(), nullptr);  // Env opens no links
  const std::string file = real != nullptr ? real : path;
  std::free(real);
  const auto bytes = base::read_file(base::posix_env(), file, kSizeMax);
  if (!bytes) return wrong(path, bytes.error().message);
  return std::string(base::text_of(*bytes));
}

base::Status only_secrets(const node::ConfigPlace& at) {
  std::string all;
  for (const node::ConfigKey& key : node::config_keys()) {
    if (!key.holds_secret()) continue;
    if (at.key == key.name || at.key == "password_dashboard") return {};  // Hiqlite's; the configuration warns of it
    all += (all.empty() ? "" : ", ") + std::string(key.name);
  }
  return at.error("secrets_file has only " + all + "; other keys belong into the configuration");
}

void warn_once(std::string text, std::vector<std::string>& warnings) {
  if (std::find(warnings.begin(), warnings.end(), text) == warnings.end()) warnings.push_back(std::move(text));
}

// A failed script or template leaves that. Outside a rotation, a previous value is empty on purpose.
void warn_of_empty(const std::string& path, const std::string& key, std::vector<std::string>& warnings) {
  if (key.ends_with("_previous")) return;
  const char* const open = key == "secret_api" ? ", and without a password HTTP has no login"
                           : key == "enc_keys" ? ", and without a key backups are not encrypted"
                                               : "";
  warn_once(path + ": " + key + " is empty, so it counts as not set" + open + "; give it a value, or remove it",
            warnings);
}

// As a variable of the environment would have it. Empty: the file does not have the key.
base::Result<std::string> in_secrets_file(const std::string& path, const std::string& key,
                                          std::vector<std::string>& warnings) {
  HQL_ASSIGN(text, text_of(path));
  HQL_ASSIGN(table, node::read_config_text(text, path, only_secrets));
  if (table.empty())
    warn_once(path + ": secrets_file is empty, so it gives no secret_api and no enc_keys; fill it, or remove the key",
              warnings);
  for (const auto& [name, raw, line] : table) {
    if (name != key) continue;
    std::string value;
    if (const auto* const list = std::get_if<node::ConfigList>(&raw)) {
      for (const std::string& item : list->items) value += (value.empty() ? "" : "\n") + item;
    } else {
      HQL_TRY(node::config_value::set_text({node::place_of(line, path), name}, raw, value));
    }
    if (value.empty()) warn_of_empty(node::place_of(line, path), key, warnings);
    return value;
  }
  return std::string();
}

}  // namespace

base::Result<std::optional<node::FoundSecret>> find_secret(const std::string& secrets_file,
                                                           const std::string& credentials, const std::string& key,
                                                           std::vector<std::string>& warnings) {
  if (!secrets_file.empty()) {
    HQL_ASSIGN(secret, in_secrets_file(secrets_file, key, warnings));
    if (!secret.empty()) return std::optional(node::FoundSecret{secret, secrets_file});
  }
  const std::string path = credentials.empty() ? "" : credentials + "/" + key;
  if (path.empty() || ::access(path.c_str(), F_OK) != 0) return std::optional<node::FoundSecret>();
  HQL_ASSIGN(text, text_of(path));
  text.erase(text.find_last_not_of(" \t\r\n") + 1);
  if (text.empty()) warn_of_empty(path, key, warnings);
  return std::optional(node::FoundSecret{text, path});
}

base::Result<std::optional<node::FoundSecret>> find_in_secrets_dir(const std::string& folder, const std::string& key,
                                                                   std::vector<std::string>& warnings) {
  if (::access(folder.c_str(), X_OK) != 0) return wrong(folder, "secrets_dir cannot be entered; mount or create it");
  const std::string path = folder + "/" + node::variable_name(key);
  if (::access(path.c_str(), F_OK) != 0) return std::optional<node::FoundSecret>();
  HQL_ASSIGN(text, text_of(path));
  if (text.empty()) warn_of_empty(path, key, warnings);
  return text.empty() ? std::nullopt : std::optional(node::FoundSecret{text, path});
}

}  // namespace server
