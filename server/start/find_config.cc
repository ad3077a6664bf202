// See find_config.h. node/config/config.h describes the syntax.
#include "server/start/find_config.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/os/spawn.h"
#include "node/config/config_variables.h"
#include "server/start/data_dir_place.h"
#include "server/start/secrets.h"

namespace server {
namespace {

constexpr std::size_t kConfigSizeMax = 1 << 20;

// Env opens no links, but a configuration may be one. So find the real file first.
base::Result<std::string> read_text(const std::string& path) {
  char* const real = ::realpath(path.c_str(), nullptr);
  const std::string file = real != nullptr ? real : path;
  ::free(real);
  HQL_ASSIGN(bytes, base::read_file(base::posix_env(), file, kConfigSizeMax));
  return std::string(base::text_of(bytes));
}

// The environment, and the keys in the file that HQL_ENC_KEYS_FROM names.
base::Result<node::Variables> read_variables(Secrets wanted) {
  node::Variables variables;
  for (char* const* entry = base::process_environment(); *entry != nullptr; ++entry) {
    const std::string text = *entry;
    if (const auto equals = text.find('='); equals != std::string::npos)
      variables.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  HQL_ASSIGN(path, node::key_file_path(variables));
  if (path.empty()) return variables;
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
  warnings = node::variable_warnings(text, source, variables);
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
  if (!config->s3_bucket.empty() && config->s3_url.empty())
    warnings.push_back(source + ": s3_bucket is not used, and backups stay on this machine; set s3_url, such as " +
                       "\"https://s3." + config->s3_region + ".amazonaws.com\"");
  return config;
}

// A relative path of a TLS file is relative to the folder of the configuration file `path`.
void place_certificates_beside(const std::string& path, node::Config& config) {
  const std::pair<const char*, std::string*> files[] = {{"tls_raft_key", &config.tls_raft_key},
                                                        {"tls_raft_cert", &config.tls_raft_cert},
                                                        {"tls_api_key", &config.tls_api_key},
                                                        {"tls_api_cert", &config.tls_api_cert},
                                                        {"tls_ca", &config.tls_ca}};
  const std::string folder = path.substr(0, path.rfind('/') + 1);  // empty without a '/'
  for (const auto& [key, file] : files)
    if (!file->empty() && file->front() != '/' && config.overridden.count(key) == 0) *file = folder + *file;
}

// Files that the configuration names are beside it too.
std::string beside(const std::string& path, const std::string& written) {
  const auto slash = path.rfind('/');
  return written.empty() || written.front() == '/' || slash == std::string::npos ? written
                                                                                 : path.substr(0, slash + 1) + written;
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
    if (!known.overridden.contains("secrets_file") && !known.like_hiqlite())
      placed.secrets_file = beside(path, known.secrets_file);
    Found found = find_secret(placed, key);
    if (found || essential) return found;
    if (warnings.empty() || warnings.back() != found.error().message) warnings.push_back(found.error().message);
    if (wanted == Secrets::kSpared) return std::optional(node::FoundSecret{"", "(not readable)"});
    // A configuration that has both essential secrets starts without its secrets_file, as in every release.
    placed.secrets_file.clear();
    return find_secret(placed, key);
  };
}

base::Result<node::Config> parse_file(const std::string& path, const node::Variables& variables, Secrets wanted,
                                      std::vector<std::string>& warnings) {
  if (path.empty())
    return base::make_error(base::Code::kConfig,
                            "the configuration \"\" is no file; give the path of a TOML file or JSON text");
  const auto text = read_text(path);
  if (!text) return not_a_file(path, text.error().message);
  HQL_ASSIGN(config, parse_text(*text, path, variables, secret_source(path, wanted, warnings), warnings));
  if (config.overridden.count("api_users_file") == 0) config.api_users_file = beside(path, config.api_users_file);
  if (config.overridden.count("backup_dir") == 0) config.backup_dir = beside(path, config.backup_dir);
  if (config.overridden.count("data_dir") == 0) {
    HQL_ASSIGN(place, place_data_dir(path, *text, config));
    config.data_dir = place.path;
    if (!place.warning.empty()) warnings.push_back(place.warning);
  }
  if (!config.like_hiqlite()) place_certificates_beside(path, config);
  if (config.overridden.count("extensions") == 0)
    for (std::string& extension : config.extensions) extension = beside(path, extension);
  return config;
}

base::Result<node::Config> read_config(const std::optional<std::string>& given, Secrets secrets,
                                       std::vector<std::string>& found) {
  HQL_ASSIGN(variables, read_variables(secrets));
  const node::SecretSource source = secret_source("", secrets, found);
  if (given) {
    const auto first = given->find_first_not_of(" \t\r\n");
    if (first != std::string::npos && (*given)[first] == '{')
      return parse_text(*given, "hql_start() JSON", variables, source, found);
    return parse_file(*given, variables, secrets, found);
  }
  if (const auto path = variables.find("HQL_CONFIG"); path != variables.end())
    return parse_file(path->second, variables, secrets, found);
  if (::access("hiqlite.toml", F_OK) == 0) return parse_file("hiqlite.toml", variables, secrets, found);
  auto config = parse_text("", "(defaults)", variables, source, found);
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
