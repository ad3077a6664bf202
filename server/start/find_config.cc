// See find_config.h. node/config/config.h describes the syntax.
#include "server/start/find_config.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/quoting.h"
#include "node/config/config_text.h"
#include "node/config/config_variables.h"
#include "server/start/data_dir_place.h"
#include "server/start/home_path.h"
#include "server/start/launcher_variables.h"
#include "server/start/own_name.h"
#include "server/start/saved_settings.h"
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

// For files that are opened long after the start, or by other processes. An empty path stays empty.
std::string absolute_of(const std::string& path) {
  std::error_code no_directory;
  const std::string whole = std::filesystem::absolute(path, no_directory).string();
  return no_directory ? path : whole;
}

void warn_of_variables(const std::string& text, const std::string& source, const node::Variables& variables,
                       std::vector<std::string>& warnings) {
  for (std::string& warning : node::variable_warnings(text, source, variables)) warnings.push_back(std::move(warning));
  for (const char* const name : {".env", "hiqlite.env"}) {
    struct stat info {};
    if (::stat(name, &info) != 0 || !S_ISREG(info.st_mode)) continue;  // a password manager may make it a pipe
    const auto dotenv = read_text(name);
    if (auto warning = node::dotenv_warning(dotenv ? *dotenv : "", name, variables); !warning.empty())
      warnings.push_back(std::move(warning));
  }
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
  const std::pair<const char*, std::string*> paths[] = {
      {"api_users_file", &config.api_users_file}, {"backup_dir", &config.backup_dir},
      {"secrets_dir", &config.secrets_dir},       {"tls_raft_key", &config.tls_raft_key},
      {"tls_raft_cert", &config.tls_raft_cert},   {"tls_api_key", &config.tls_api_key},
      {"tls_api_cert", &config.tls_api_cert},     {"tls_ca", &config.tls_ca}};
  for (const auto& [key, path] : paths) *path = place_path(key, *path, file, config, warnings);
  if (config.audit_log != "stderr" && config.audit_log != "none")
    config.audit_log = absolute_of(place_path("audit_log", config.audit_log, file, config, warnings));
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

using Found = base::Result<std::optional<node::FoundSecret>>;

std::string credentials_of(const node::Variables& variables) {
  const auto folder = variables.find("CREDENTIALS_DIRECTORY");
  return folder != variables.end() ? folder->second : "";
}

// `path`: of the configuration file, or empty. `warnings` must outlive the result.
node::SecretSource secret_source(const std::string& path, const std::string& credentials, Secrets wanted,
                                 std::vector<std::string>& warnings) {
  return [path, credentials, wanted, &warnings](const node::Config& known, const std::string& key) -> Found {
    const bool essential = key == "secret_raft" || key == "secret_api";
    if (wanted == Secrets::kSpared && essential)
      return std::optional(node::FoundSecret{"not needed by this program", "(not needed)"});
    Found found =
        find_secret(place_path("secrets_file", known.secrets_file, path, known, warnings), credentials, key, warnings);
    if (found || essential) return found;
    if (warnings.empty() || warnings.back() != found.error().message) warnings.push_back(found.error().message);
    if (wanted == Secrets::kSpared) return std::optional(node::FoundSecret{"", "(not readable)"});
    // A configuration that has both essential secrets starts without its secrets_file, as in every release.
    return find_secret("", credentials, key, warnings);
  };
}

// Where the secrets of a node come from. Paths are absolute, and no function here reads the environment, so any thread may use this later.
struct SecretPlaces {
  std::string file;  // empty: the configuration is `text`
  std::string text;
  std::string source;
  node::Variables variables;
  std::string secrets_file;
  std::string secrets_dir;
  std::string data_dir;
};

// kNotFound: the configuration file is gone, which is no trouble.
base::Result<node::RotatingSecrets> reload_secrets(const SecretPlaces& places) {
  // A program may delete its configuration file after the start.
  const bool has_file = !places.file.empty() && ::access(places.file.c_str(), F_OK) == 0;
  if (!has_file && !places.file.empty()) return base::make_error(base::Code::kNotFound, places.file + " is gone");
  std::vector<std::string> unsaid;  // LiveSecrets warns of what changes
  const auto text = has_file ? read_text(places.file) : places.text;
  if (!text) return base::make_error(base::Code::kConfig, text.error().message);
  HQL_ASSIGN(saved, read_saved_text(places.data_dir));
  const auto apart = [&](const node::Config&, const std::string& key) -> Found {
    const std::string credentials = credentials_of(places.variables);
    Found found = find_secret(places.secrets_file, credentials, key, unsaid);
    return found || key == "secret_raft" || key == "secret_api" ? found : find_secret("", credentials, key, unsaid);
  };
  const auto in_dir = [&](const node::Config&, const std::string& key) {
    return places.secrets_dir.empty() ? Found(std::nullopt) : find_in_secrets_dir(places.secrets_dir, key, unsaid);
  };
  HQL_ASSIGN(config, node::parse_config_with(*text, places.source, places.variables, apart,
                                             {saved, saved_settings_path(places.data_dir), in_dir}));
  return config.rotating_secrets();
}

// `file`: the configuration file, or empty. Its saved keys are in data_dir, which only a first parse tells.
base::Result<node::Config> parse_text(const std::string& file, const std::string& text, const std::string& source,
                                      const node::Variables& variables, Secrets wanted,
                                      std::vector<std::string>& warnings) {
  warn_of_variables(text, source, variables, warnings);
  const node::SecretSource secrets = secret_source(file, credentials_of(variables), wanted, warnings);
  node::FoundValues found;
  if (wanted == Secrets::kNeeded)
    found.in_secrets_dir = [&](const node::Config& known, const std::string& key) {
      return find_in_secrets_dir(place_path("secrets_dir", known.secrets_dir, file, known, warnings), key, warnings);
    };
  found.awaits_saved = true;
  HQL_ASSIGN(placed, node::parse_config_with(text, source, variables, secrets, found));
  std::vector<std::string> unsaid;
  HQL_TRY(place_paths(file, file.empty() ? "" : text, placed, unsaid));
  const auto saved = read_saved_text(placed.data_dir);
  if (!saved && wanted == Secrets::kNeeded) return saved.error();
  found.saved = saved ? *saved : "";
  found.saved_origin = saved_settings_path(placed.data_dir);
  found.awaits_saved = false;
  HQL_ASSIGN(config, node::parse_config_with(text, source, variables, secrets, found));
  if (!found.saved.empty()) config.unsaved = std::make_shared<const node::Config>(std::move(placed));
  for (std::string& warning : node::config_warnings(config, text, variables)) warnings.push_back(std::move(warning));
  if (std::string warning = plaintext_warning(config); !warning.empty()) warnings.push_back(std::move(warning));
  HQL_TRY(place_paths(file, file.empty() ? "" : text, config, warnings));
  const bool has_files = !file.empty() || !found.saved.empty() || !config.secrets_file.empty() ||
                         !config.secrets_dir.empty() || !credentials_of(variables).empty();
  if (wanted == Secrets::kSpared || !has_files || config.rotating_secrets() == node::RotatingSecrets()) return config;
  const std::string secrets_file = place_path("secrets_file", config.secrets_file, file, config, unsaid);
  const auto places = std::make_shared<const SecretPlaces>(  // shared by the copies of the configuration
      SecretPlaces{absolute_of(file), text, source, variables, absolute_of(secrets_file),
                   absolute_of(config.secrets_dir), absolute_of(config.data_dir)});
  config.reload_secrets = [places] { return reload_secrets(*places); };
  return config;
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
  return parse_text(path, *text, path, variables, wanted, warnings);
}

base::Result<node::Config> read_config(const std::optional<std::string>& given, Secrets secrets,
                                       std::vector<std::string>& found) {
  HQL_ASSIGN(variables, read_variables(secrets, found));
  const auto without_file = [&](const std::string& text, const std::string& source) {
    return parse_text("", text, source, variables, secrets, found);
  };
  if (given) {
    const auto first = given->find_first_not_of(" \t\r\n");
    if (first != std::string::npos && (*given)[first] == '{') return without_file(*given, "hql_start() JSON");
    return parse_file(*given, variables, secrets, found);
  }
  if (const auto path = variables.find("HQL_CONFIG"); path != variables.end()) {
    if (path->second.starts_with('{') && ::access(path->second.c_str(), F_OK) != 0)
      return base::make_error(base::Code::kConfig, "HQL_CONFIG must name a file; give JSON text with -c");
    return parse_file(path->second, variables, secrets, found);
  }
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
  for (std::string& path : config.extensions) path = absolute_of(path);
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
                 base::shell_word(config.source));
}

}  // namespace server
