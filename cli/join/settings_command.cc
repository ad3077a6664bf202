// hiqlite config: sets, shows, removes and exports the settings of the cluster (docs/guides/grow.md).
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>

#include "base/os/posix_env.h"
#include "cli/command.h"
#include "cli/join/settings_file.h"
#include "cli/run/mapped_path.h"
#include "node/config/config_doubts.h"
#include "node/config/config_keys.h"
#include "server/audit/record.h"
#include "server/cluster/settings.h"
#include "server/start/inputs.h"
#include "server/start/saved_settings.h"

namespace cli {
namespace {

using base::Code;
using base::Json;

constexpr long kSettingsTimeoutMs = 10'000;

base::Result<std::string> read_all(std::istream& in, const std::string& name) {
  std::string text(node::kConfigSizeMax + 1, '\0');
  text.resize(static_cast<std::size_t>(in.read(text.data(), std::ssize(text)).gcount()));
  if (in.bad() || text.size() > node::kConfigSizeMax)
    return base::make_error(Code::kConfig, name + " cannot be read, or has more than 1 MiB");
  return text.starts_with("\xEF\xBB\xBF") ? text.substr(3) : text;
}

base::Result<std::string> value_from_input(const std::string& key) {
  HQL_ASSIGN(text, ::isatty(STDIN_FILENO) != 0 && key != "api_users" ? read_password(key)
                                                                     : read_all(std::cin, "standard input"));
  // The settings are JSON, which cannot hold such bytes.
  if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF"))
    return base::make_error(Code::kArgument, key + ": standard input is UTF-16; give it as UTF-8. Nothing was changed");
  text.erase(text.find_last_not_of("\r\n") + 1);
  if (text.empty()) return base::make_error(Code::kArgument, key + ": standard input is empty; `unset` removes a key");
  return std::move(text);
}

// An empty value removes its key, and a failed script gives one too.
void warn_of_secrets(const Json& values) {
  for (const auto& [name, value] : values.items()) {
    const node::ConfigKey* const key = node::find_config_key(name);
    if (key == nullptr || !key->is_secret()) continue;
    const std::string doubt = value == "" || value == Json::array() ? "is empty, so it counts as not set"
                              : value.is_string()                   ? node::doubt_of_encoding(value.get<std::string>())
                                                                    : "";
    if (!doubt.empty()) tell_user(("warning: " + name + " ").append(doubt));
  }
}

// Every user of the machine can read a command line.
base::Error refuse_secret_word(const std::string& key) {
  return base::make_error(Code::kArgument, key + " is a secret, and `ps` shows a command line; write " + key +
                                               "=- and give it on standard input, or use --file. Nothing was changed");
}

base::Result<Json> changes_of_words(std::vector<std::string> words) {
  if (words.size() == 2 && words[0].find('=') == std::string::npos) words = {words[0] + "=" + words[1]};
  Json changes = Json::object();
  bool has_read = false;
  for (const std::string& word : words) {
    const std::size_t equals = word.find('=');
    if (equals == std::string::npos) return base::make_error(Code::kArgument, "expected KEY=VALUE in each word");
    const std::string key = word.substr(0, equals);
    const std::string value = word.substr(equals + 1);
    HQL_TRY(server::check_cluster_key(key));
    if (value != "-" && !value.empty() && node::find_config_key(key)->is_secret()) return refuse_secret_word(key);
    if (value == "-" && std::exchange(has_read, true) && ::isatty(STDIN_FILENO) == 0)
      return base::make_error(Code::kArgument,
                              "only one value can come from a pipe; put several secrets into a --file");
    HQL_ASSIGN(text, value == "-" ? value_from_input(key) : value);
    changes[key] = text;
  }
  warn_of_secrets(changes);
  return changes;
}

base::Result<Json> ask_settings(const node::Config& config, long timeout_ms) {
  return rpc::ask_for_object(asker(config, timeout_ms),
                             {.op = rpc::Op::kSettings, .timeout_ms = static_cast<std::uint32_t>(timeout_ms)});
}

base::Status set_settings(const Parsed& parsed, const node::Config& config, const Json& changes, long timeout_ms) {
  if (changes.empty() && !parsed.has("replace")) return base::make_error(Code::kArgument, "no key is given");
  HQL_TRY(change_cluster_settings(config, {{"set", changes}, {"replace", parsed.has("replace")}}, timeout_ms));
  bool concerns_backups = false;
  std::string own;
  for (const auto& [key, value] : changes.items()) {
    concerns_backups = concerns_backups || server::is_backup_key(key);
    if (config.given(key) && !config.is_saved(key)) own += (own.empty() ? "" : ", ") + key;
  }
  if (const auto status = rpc::brief_status(asker(config, timeout_ms)))
    for (const Json& id : status->value("missing", Json::array()))
      tell_user("warning: node " + base::dump_json(id) +
                " is not connected. If it runs, it keeps its former settings and logins until it is");
  if (!own.empty())
    tell_user("warning: the configuration or the environment here has " + own + " too, and wins on this node");
  tell_user("the cluster has the new settings" +
            (concerns_backups ? ". Check them by `hiqlite backup" + config_option(parsed) +
                                    "`, and keep the output of `hiqlite config export" + config_option(parsed) +
                                    "` on another machine: a restore needs it"
                              : ""));
  return {};
}

base::Status print_settings(const node::Config& config, const std::vector<std::string>& keys, long timeout_ms) {
  if (keys.size() > 1) return base::make_error(Code::kArgument, "get takes one KEY, or none");
  for (const std::string& key : keys) HQL_TRY(server::check_cluster_key(key));
  HQL_ASSIGN(shown, ask_settings(config, timeout_ms));
  if (!keys.empty() && !shown.contains(keys[0]))
    return base::make_error(Code::kNotFound, "the cluster does not set " + keys[0]);
  if (shown.empty()) tell_user("the cluster has no settings");
  for (const auto& [key, value] : shown.items())
    if (keys.empty() || key == keys[0])
      std::printf("%s%s\n", keys.empty() ? (key + "=").c_str() : "", value.get<std::string>().c_str());
  return {};
}

// Only who can read the data directory gets the secrets. A value in JSON is one in TOML too.
base::Status export_settings(const node::Config& config, long timeout_ms) {
  if (const auto latest = ask_settings(config, timeout_ms); !latest)
    tell_user("warning: these are the settings that this node has saved, and the cluster may have later ones: " +
              latest.error().message);
  HQL_ASSIGN(saved, server::read_saved_settings(config.data_dir));
  const Json values = server::settings_in(saved);
  if (values.empty())
    return base::make_error(Code::kNotFound, "the node in " + config.data_dir + " has no settings of a cluster");
  audit::record(config, {"config_export"});
  std::string text =
      "# Settings of a libhiqlite cluster, with its secrets. For `hiqlite run --restore FILE` and `hiqlite config set "
      "--file FILE`.\n";
  for (const auto& [key, value] : values.items())
    text +=
        key + " = " + (value.is_string() ? node::toml_string(value.get<std::string>()) : base::dump_json(value)) + "\n";
  if (struct stat file{}; ::fstat(STDOUT_FILENO, &file) == 0 && S_ISREG(file.st_mode))
    ::fchmod(STDOUT_FILENO, file.st_mode & S_IRWXU);
  if (std::fputs(text.c_str(), stdout) < 0 || std::fflush(stdout) != 0)
    return base::make_error(Code::kIo, "cannot write to standard output");
  return {};
}

base::Status run_action(const Parsed& parsed, const node::Config& config) {
  const std::string action = parsed.words.empty() ? "" : parsed.words.front();
  const std::vector<std::string> words(parsed.words.begin() + (action.empty() ? 0 : 1), parsed.words.end());
  const long timeout_ms = parsed.number("timeout", kSettingsTimeoutMs, 1, kTimeoutMsMax);
  if (action != "set" && (parsed.has("file") || parsed.has("replace")))
    return base::make_error(Code::kArgument, "--file and --replace are for set");
  if (action == "get") return print_settings(config, words, timeout_ms);
  if (action == "export" && words.empty()) return export_settings(config, timeout_ms);
  Json changes = Json::object();
  if (action == "unset") {
    HQL_ASSIGN(shown, ask_settings(config, timeout_ms));
    for (const std::string& key : words) {
      HQL_TRY(server::check_cluster_key(key));
      if (shown.contains(key)) changes[key] = nullptr;
      if (!shown.contains(key)) tell_user("the cluster does not set " + key + ", so that stays as it is");
    }
    return changes.empty() && !words.empty() ? base::ok() : set_settings(parsed, config, changes, timeout_ms);
  }
  if (action != "set") return base::make_error(Code::kArgument, "expected set, get, unset or export");
  if (parsed.has("file")) {
    HQL_ASSIGN(read, read_settings_file(parsed.get("file")));
    changes = std::move(read);
  }
  HQL_ASSIGN(given, changes_of_words(words));
  changes.update(given);
  return set_settings(parsed, config, changes, timeout_ms);
}

}  // namespace

base::Result<Json> read_settings_file(const std::string& path) {
  std::ifstream file(path);
  if (path != "-" && !file) return base::make_error(Code::kConfig, "cannot read " + path);
  HQL_ASSIGN(text, read_all(path == "-" ? std::cin : file, path));
  HQL_ASSIGN(values, server::read_settings_text(text, path));
  if (values.empty()) return base::make_error(Code::kConfig, path + " has no key; a failed export leaves such a file");
  warn_of_secrets(values);
  return std::move(values);
}

base::Status change_cluster_settings(const node::Config& config, const Json& request, long timeout_ms) {
  HQL_TRY(asker(config, timeout_ms)({.op = rpc::Op::kChangeSettings,
                                     .text = base::dump_json(request),
                                     .timeout_ms = static_cast<std::uint32_t>(timeout_ms)}));
  return {};
}

int run_settings(const Parsed& parsed) {
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  const base::Status done = run_action(parsed, *config);
  if (!done && done.error().code == Code::kArgument) return usage_error(*parsed.command, done.error().message);
  return done ? kOk : report(done.error());
}

}  // namespace cli
