// See find_config.h. node/config/config.h describes the syntax.
#include "server/start/find_config.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "node/config/config_text.h"
#include "node/config/config_variables.h"
#include "server/start/data_dir_place.h"
#include "server/start/home_path.h"
#include "server/start/launcher_variables.h"
#include "server/start/secrets.h"

namespace server {
namespace {

// Env opens no links, but a configuration may be one. So find the real file first.
base::Result<std::string> read_text(const std::string& path) {
  char* const real = ::realpath(path.c_str(), nullptr);
  const std::string file = real != nullptr ? real : path;
  ::free(real);
  HQL_ASSIGN(bytes, base::read_file(base::posix_env(), file, node::kConfigSizeMax));
  return std::string(base::text_of(bytes));
}

// The environment, what a launcher has withheld from it, and the keys in the file that HQL_ENC_KEYS_FROM names.
base::Result<node::Variables> read_variables(Secrets wanted, std::vector<std::string>& warnings) {
  node::Variables variables = own_variables();
  if (const base::Status added = add_withheld(variables); !added) {
    if (wanted == Secrets::kNeeded) return added.error();
    warnings.push_back(added.error().message);
  }
  HQL_ASSIGN(path, node::key_file_path(variables));
  if (path.empty()) return variables;
  path = place_at_home("HQL_ENC_KEYS_FROM", path, path, warnings);
  const auto text = read_text(path);
  // `hiqlite status` needs no key. `hiqlite restore` names the key that it lacks.
  if (!text && wanted == Secrets::kSpared) return variables;
  if (!text)
    return base::make_error(base::Code::kConfig,
                            "environment: HQL_ENC_KEYS_FROM: cannot read the keys: " + text.error().message);
  HQL_TRY(node::add_key_file(*text, path, variables));
  return variables;
}

// Paths of extensions are absolute: connections are opened long after the start, and also by other processes.
void make_absolute(std::vector<std::string>& paths) {
  for (std::string& path : paths) {
    std::error_code no_directory;
    const std::string whole = std::filesystem::absolute(path, no_directory).string();
    if (!no_directory) path = whole;
  }
}

base::Result<node::Config> parse_text(const std::string& text, const std::string& source,
                                      const node::Variables& variables, const node::SecretSource& secrets,
                                      std::vector<std::string>& warnings) {
  for (std::string& warning : node::variable_warnings(text, source, variables)) warnings.push_back(std::move(warning));
  for (const char* const name : {".env", "hiqlite.env"}) {
    struct stat info {};
    if (::stat(name, &info) != 0 || !S_ISREG(info.st_mode)) continue;  // a password manager may make it a pipe
    const auto dotenv = read_text(name);
    if (auto warning = node::dotenv_warning(dotenv ? *dotenv : "", name, variables); !warning.empty())
      warnings.push_back(std::move(warning));
  }
  auto config = node::parse_config_with(text, source, variables, secrets);
  if (!config) return config;
  for (std::string& warning : node::config_warnings(*config, text, variables)) warnings.push_back(std::move(warning));
  return config;
}

// The place of the path that `key` has. `file`: the configuration file, or empty. A relative path in it is beside it.
std::string place_path(const std::string& key, const std::string& written, const std::string& file,
                       const node::Config& config, std::vector<std::string>& warnings) {
  if (written.empty() || written.front() == '/') return written;
  const bool as_hiqlite = config.like_hiqlite() && (key.starts_with("tls_") || key == "secrets_file");
  const std::string folder = as_hiqlite || config.overridden.contains(key) ? "" : file.substr(0, file.rfind('/') + 1);
  return place_at_home(key, written, folder + written, warnings);
}

// `file` and its `text` are empty for a configuration that has no file.
base::Status place_paths(const std::string& file, const std::string& text, node::Config& config,
                         std::vector<std::string>& warnings) {
  const std::pair<const char*, std::string*> paths[] = {{"api_users_file", &config.api_users_file},
                                                        {"backup_dir", &config.backup_dir},
                                                        {"tls_raft_key", &config.tls_raft_key},
                                                        {"tls_raft_cert", &config.tls_raft_cert},
                                                        {"tls_api_key", &config.tls_api_key},
                                                        {"tls_api_cert", &config.tls_api_cert},
                                                        {"tls_ca", &config.tls_ca}};
  for (const auto& [key, path] : paths) *path = place_path(key, *path, file, config, warnings);
  for (std::string& path : config.extensions) path = place_path("extensions", path, file, config, warnings);
  if (const std::string kind = "file:"; config.backup_restore.starts_with(kind))
    config.backup_restore =
        kind + place_path("backup_restore", config.backup_restore.substr(kind.size()), "", config, warnings);
  DataDirPlace literal{config.data_dir, ""};
  if (!file.empty() && !config.overridden.contains("data_dir")) {
    HQL_ASSIGN(place, place_data_dir(file, text, config));
    literal = std::move(place);
  }
  config.data_dir = place_at_home("data_dir", config.data_dir, literal.path, warnings);
  if (config.data_dir == literal.path && !literal.warning.empty()) warnings.push_back(literal.warning);
  return {};
}

// What was meant to be a path may be the text of a configuration, with its secrets: then it is not quoted.
base::Error not_a_file(const std::string& path, const std::string& why) {
  const std::string what = "give the path of a TOML file or JSON text";
  if (path.find_first_of("=\n\"'{") == std::string::npos)
    return base::make_error(base::Code::kConfig, path + ": " + why + "; " + what);
  return base::make_error(
      base::Code::kConfig,
      "the configuration that was given is neither a file nor JSON text, which begins with \"{\"; " + what);
}

// `path`: of the configuration file, or empty. `warnings` must outlive the result.
node::SecretSource secret_source(const std::string& path, Secrets wanted, std::vector<std::string>& warnings) {
  using Found = base::Result<std::optional<node::FoundSecret>>;
  return [path, wanted, &warnings](const node::Config& known, const std::string& key) -> Found {
    const bool essential = key == "secret_raft" || key == "secret_api";
    if (wanted == Secrets::kSpared && essential)
      return std::optional(node::FoundSecret{"not needed by this program", "(not needed)"});
    node::Config placed = known;
    placed.secrets_file = place_path("secrets_file", known.secrets_file, path, known, warnings);
    Found found = find_secret(placed, key);
    if (found || essential) return found;
    if (warnings.empty() || warnings.back() != found.error().message) warnings.push_back(found.error().message);
    if (wanted == Secrets::kSpared) return std::optional(node::FoundSecret{"", "(not readable)"});
    // A configuration that has both essential secrets starts without its secrets_file, as in every release.
    placed.secrets_file.clear();
    return find_secret(placed, key);
  };
}

base::Result<node::Config> parse_file(const std::string& given, const node::Variables& variables, Secrets wanted,
                                      std::vector<std::string>& warnings) {
  if (given.empty())
    return base::make_error(base::Code::kConfig,
                            "the configuration \"\" is no file; give the path of a TOML file or JSON text");
  std::vector<std::string> unsaid;  // `given` may be text with secrets
  const std::string path = place_at_home("", given, given, unsaid);
  const auto text = read_text(path);
  if (!text) return not_a_file(path, text.error().message);
  HQL_ASSIGN(config, parse_text(*text, path, variables, secret_source(path, wanted, warnings), warnings));
  HQL_TRY(place_paths(path, *text, config, warnings));
  return config;
}

base::Result<node::Config> read_config(const std::optional<std::string>& given, Secrets secrets,
                                       std::vector<std::string>& found) {
  HQL_ASSIGN(variables, read_variables(secrets, found));
  const auto without_file = [&](const std::string& text, const std::string& source) -> base::Result<node::Config> {
    HQL_ASSIGN(parsed, parse_text(text, source, variables, secret_source("", secrets, found), found));
    HQL_TRY(place_paths("", "", parsed, found));
    return parsed;
  };
  if (given) {
    const auto first = given->find_first_not_of(" \t\r\n");
    if (first != std::string::npos && (*given)[first] == '{') return without_file(*given, "hql_start() JSON");
    return parse_file(*given, variables, secrets, found);
  }
  if (const auto path = variables.find("HQL_CONFIG"); path != variables.end())
    return parse_file(path->second, variables, secrets, found);
  if (::access("hiqlite.toml", F_OK) == 0) return parse_file("hiqlite.toml", variables, secrets, found);
  auto config = without_file("", "(defaults)");
  const std::string of_hiqlite = (variables.contains("HOME") ? variables.at("HOME") : "") + "/.hiqlite/hiqlite.toml";
  if (::access(of_hiqlite.c_str(), F_OK) == 0)
    found.push_back(of_hiqlite + " is Hiqlite's default file, and is not read here; name it with -c or HQL_CONFIG");
  return config;
}

}  // namespace

base::Result<node::Config> find_config(const std::optional<std::string>& given, Secrets secrets,
                                       std::vector<std::string>* warnings) {
  std::vector<std::string> unwanted;
  HQL_ASSIGN(config, read_config(given, secrets, warnings != nullptr ? *warnings : unwanted));
  make_absolute(config.extensions);
  HQL_ASSIGN(doubt, check_other_default(config));
  if (!doubt.empty() && warnings != nullptr) warnings->push_back(doubt);
  return config;
}

void warn_of_readable_secrets(const node::Config& config) {
  const auto in_file = [&config](const std::string& secret, const char* key) {
    return !secret.empty() && config.overridden.count(key) == 0 && config.secret_origins.count(key) == 0;
  };
  if (!in_file(config.secret_raft, "secret_raft") && !in_file(config.secret_api, "secret_api")) return;
  struct stat info {};
  if (::stat(config.source.c_str(), &info) != 0 || (info.st_mode & S_IROTH) == 0) return;
  base::log_warn(config.source + " holds a secret, and its mode lets every user of this machine read it: chmod 600 " +
                 config.source);
}

}  // namespace server
