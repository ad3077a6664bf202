// See secrets.h.
#include "server/start/secrets.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <utility>

#include "base/os/posix_env.h"

namespace server {
namespace {

constexpr std::size_t kSizeMax = std::size_t{64} << 10;

base::Error wrong(const std::string& path, const std::string& what) {
  return base::make_error(base::Code::kConfig, path + ": " + what);
}

// A file of another user that we may read has been given to our group on purpose, as systemd and Kubernetes do it.
base::Status check_mode(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return wrong(path, "this file with secrets cannot be found");
  const mode_t others = info.st_uid == ::geteuid() ? S_IRWXG | S_IRWXO : S_IWGRP | S_IRWXO;
  if ((info.st_mode & others) == 0) return {};
  return wrong(path, "it holds secrets, and other users of this machine can read or change it: chmod 600 " + path);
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

// TOML with the two secrets. It is read as a configuration, so that its mistakes are told as there.
base::Result<std::string> in_secrets_file(const std::string& path, const std::string& key) {
  HQL_ASSIGN(text, text_of(path));
  const auto none = [](const std::string&) -> std::optional<std::string> { return std::nullopt; };
  HQL_ASSIGN(config, node::parse_config(text, path, none));
  for (const node::ConfigRow& row : node::describe(config))
    if (row.origin != "default" && row.key != "secret_raft" && row.key != "secret_api")
      return wrong(
          path,
          row.key + ": secrets_file has only secret_raft and secret_api; this key belongs into the configuration");
  return key == "secret_raft" ? config.secret_raft : config.secret_api;
}

}  // namespace

base::Result<std::optional<node::FoundSecret>> find_secret(const node::Config& config, const std::string& key) {
  if (!config.secrets_file.empty()) {
    HQL_ASSIGN(secret, in_secrets_file(config.secrets_file, key));
    if (!secret.empty()) return std::optional(node::FoundSecret{secret, config.secrets_file});
  }
  const char* const folder = ::getenv("CREDENTIALS_DIRECTORY");
  const std::string path = folder != nullptr ? std::string(folder) + "/" + key : "";
  if (path.empty() || ::access(path.c_str(), F_OK) != 0) return std::optional<node::FoundSecret>();
  HQL_ASSIGN(text, text_of(path));
  text.erase(text.find_last_not_of(" \t\r\n") + 1);
  return std::optional(node::FoundSecret{text, path});
}

}  // namespace server
