// See config_variables.h.
#include "node/config/config_variables.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "base/text/ascii.h"
#include "node/config/config_doubts.h"
#include "node/config/config_keys.h"
#include "node/config/config_text.h"
#include "node/config/config_value.h"
#include "node/config/hiqlite_keys.h"

namespace node {
namespace {

// A variable of hiqlite whose name is not HQL_<KEY>.
struct Alias {
  const char* name;
  const char* key;
  const char* expected;
};
constexpr char kRate[] = "a whole number from 0 to 100000000";
constexpr Alias kAliases[] = {{"ENC_KEYS", "enc_keys", "one key on each line"},
                              {"ENC_KEY_ACTIVE", "enc_key_active", "the name of a key"},
                              {"HQL_TLS_AUTO_CERTS", "tls_auto_certificates", "true or false"},
                              {"HQL_RL_DB_RPS", "rate_limit_db_rps", kRate},
                              {"HQL_RL_DB_BURST", "rate_limit_db_burst", kRate},
                              {"HQL_RL_CACHE_RPS", "rate_limit_cache_rps", kRate},
                              {"HQL_RL_CACHE_BURST", "rate_limit_cache_burst", kRate}};

// Variables that the product reads and that set no key.
constexpr const char* kOtherVariables[] = {"HQL_BIN",        "HQL_CONFIG",          "HQL_ENC_KEYS_FROM", "HQL_FAULT",
                                           "HQL_JOIN_TOKEN", "HQL_JOIN_TOKEN_FILE", "HQL_NO_DEEPBIND"};

constexpr std::string_view kVariablePrefix = "HQL_";
constexpr char kSpaces[] = " \t\r\n";

Environment lookup_in(const Variables& variables) {
  return [&variables](const std::string& name) -> std::optional<std::string> {
    const auto found = variables.find(name);
    if (found == variables.end()) return std::nullopt;
    return found->second;
  };
}

// The items of a value, one on each line. hiqlite allows blank lines and indentation in a list of keys.
std::string normalized(const std::string& value) {
  std::string out;
  for (const char c : value) {
    if (c == ' ' || c == '\t' || c == '\r') continue;
    if (c != '\n' && c != ',') {
      out += c;
    } else if (!out.empty() && out.back() != '\n') {
      out += '\n';
    }
  }
  if (out.ends_with('\n')) out.pop_back();
  return out;
}

// Empty when it is not set.
std::string value_of(const Variables& variables, const std::string& name) {
  return normalized(lookup_in(variables)(name).value_or(""));
}

// An empty one counts as not set: an empty ENC_KEYS must not switch off the keys of the configuration file.
base::Status apply_alias(const Alias& alias, Variables& variables) {
  const std::string value = value_of(variables, alias.name);
  if (value.empty()) return {};
  const std::string own = variable_name(alias.key);
  const ConfigPlace at{"environment", std::string(alias.name) + " (" + alias.key + ")"};
  const Variables alone = {{own, value}};
  if (value != "$SECRETS" && !parse_config("", at.source, lookup_in(alone)))
    return at.error(std::string("expected ") + alias.expected);
  if (variables.emplace(own, value).second || value_of(variables, own) == value) return {};
  return at.error(own + " sets the same key to another value; remove one of the two");
}

std::string nearest_key(const std::string& variable, const std::vector<ConfigRow>& rows) {
  std::string best;
  std::size_t best_distance = std::string::npos;
  const auto consider = [&](const std::string& name, const std::string& key) {
    const std::size_t distance = config_value::edit_distance(variable, name);
    if (distance >= best_distance) return;
    best = key;
    best_distance = distance;
  };
  for (const ConfigRow& row : rows) consider(variable_name(row.key), row.key);
  for (const Alias& alias : kAliases) consider(alias.name, alias.key);
  return best;
}

// "HQL_DATA_DIR" gives "data_dir".
std::string key_name(const std::string& variable) { return base::lower_case(variable.substr(kVariablePrefix.size())); }

std::string unused_warning(const std::string& variable, const std::vector<ConfigRow>& rows) {
  const std::string start = "environment: " + variable + " is not used";
  if (const char* const why = why_unused(key_name(variable))) return start + ": " + why;
  const std::string key = nearest_key(variable, rows);
  return start + "; the nearest key is " + key + " (" + variable_name(key) + ")";
}

// A key or variable that only a configuration for Hiqlite has. Empty: there is none.
std::string sign_of_hiqlite(const ConfigText& table, const Variables& variables) {
  for (const auto& [name, value, line] : table)
    if (why_unused(name) != nullptr) return name;
  for (const auto& [name, value] : variables)
    if (name.starts_with(kVariablePrefix) && why_unused(key_name(name)) != nullptr) return name;
  return "";
}

// Keys that are accepted, and do not do what they say.
void warn_of_values(const Config& config, const ConfigText& table, const Variables& variables,
                    std::vector<std::string>& warnings) {
  const auto warn = [&](const std::string& key, const std::string& text) {
    const auto apart = config.secret_origins.find(key);
    const std::string place =
        apart != config.secret_origins.end() ? apart->second : place_of(key, table, config.source);
    const bool is_variable = config.overridden.contains(key);
    const std::string name = variables.contains(variable_name(key)) && is_variable ? variable_name(key) : key;
    warnings.push_back((is_variable ? "environment" : place) + ": " + name + text);
  };
  for (const ConfigDoubt& doubt : find_doubts(config)) warn(doubt.key, " " + doubt.text);
  if (!config.s3_bucket.empty() && config.s3_url.empty())
    warn("s3_bucket", " is not used, and backups stay on this machine; set s3_url, such as \"https://s3." +
                          config.s3_region + ".amazonaws.com\"");
  if (config.tls_api_danger_tls_no_verify)
    warn("tls_api_danger_tls_no_verify", " is not used: nodes do not connect to each other's API");
  if (!config.listens() && !config.listen_addr_raft.empty()) warn("listen_addr_raft", " is not used: `nodes` is empty");
  const NodeAddress* const own = config.self();
  if (own != nullptr && own->raft_addr == own->api_addr && !own->raft_addr.ends_with(":0") &&
      config.listen_addr_api.empty())
    warn("nodes", " gives this node one address for Raft and HTTP, so it serves no HTTP; give each its own port");
  std::optional<ConfigValue> wal_size;
  for (const auto& [name, value, line] : table)
    if (name == "wal_size") wal_size = value;
  if (config.overridden.contains("wal_size")) wal_size = variables.at("HQL_WAL_SIZE");
  if (wal_size && config_value::byte_count({}, *wal_size, 0, static_cast<std::int64_t>(config.wal_size) - 1))
    warn("wal_size", " is raised to the minimum, " + std::to_string(config.wal_size));
}

// Whether the configuration takes a secret from this variable: secret_api = "$NAME".
bool is_referenced(const std::string& variable, const ConfigText& table) {
  return std::any_of(table.begin(), table.end(),
                     [&variable](const ConfigEntry& entry) { return variable_of(entry) == variable; });
}

// Empty: there is nothing to say.
std::string alias_warning(const Alias& alias, const Variables& variables, const ConfigText& table,
                          const std::string& source) {
  if (variables.count(alias.name) == 0) return "";
  const std::string start = std::string("environment: ") + alias.name;
  if (value_of(variables, alias.name).empty()) return start + " is empty, and is not used";
  const auto same_key = [&alias](const auto& row) { return row.name == alias.key; };
  return std::any_of(table.begin(), table.end(), same_key) ? start + " overrides " + alias.key + " of " + source : "";
}

// Removes the value from the start of `rest`. Nothing: its quote does not end.
std::optional<std::string> take_value(std::string_view& rest) {
  const bool quoted = rest.starts_with('"') || rest.starts_with('\'');
  const std::size_t end = quoted ? rest.find(rest.front(), 1) : std::min(rest.find_first_of("#\n"), rest.size());
  if (end == std::string_view::npos) return std::nullopt;
  std::string value(quoted ? rest.substr(1, end - 1) : rest.substr(0, end));
  rest.remove_prefix(quoted ? end + 1 : end);
  for (std::size_t at = value.find("\\n"); at != std::string::npos; at = value.find("\\n", at))
    value.replace(at, 2, "\n");
  return value;
}

base::Result<Variables> parse_key_file(std::string_view text, const ConfigPlace& at) {
  const auto wrong_at = [&](std::size_t offset) {
    const std::string_view before = text.substr(0, offset);
    const auto line = std::count(before.begin(), before.end(), '\n') + 1;
    return at.error("line " + std::to_string(line) + ": expected NAME=VALUE or NAME=\"VALUE\"");
  };
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);  // byte order mark
  Variables found;
  for (std::string_view rest = text; rest.find_first_not_of(kSpaces) != std::string_view::npos;) {
    rest.remove_prefix(rest.find_first_not_of(kSpaces));
    const std::size_t offset = text.size() - rest.size();
    const std::size_t end = std::min(rest.find(rest.starts_with('#') ? '\n' : '='), rest.size());
    std::string_view name = rest.substr(0, end);
    rest.remove_prefix(end);
    if (name.starts_with('#')) continue;
    if (name.starts_with("export ")) name.remove_prefix(name.find(' ') + 1);
    const auto is_letter = [](char c) { return base::is_alphanumeric(c) || c == '_'; };
    if (rest.empty() || !std::all_of(name.begin(), name.end(), is_letter)) return wrong_at(offset);
    rest.remove_prefix(1);
    const auto value = take_value(rest);
    if (!value) return wrong_at(offset);
    found[std::string(name)] = *value;
  }
  return found;
}

}  // namespace

std::string variable_name(const std::string& key) { return std::string(kVariablePrefix) + base::upper_case(key); }

base::Result<Config> parse_config_with(const std::string& text, const std::string& source, const Variables& variables,
                                       const SecretSource& secrets, const FoundValues& found) {
  Variables own = variables;
  for (const Alias& alias : kAliases) HQL_TRY(apply_alias(alias, own));
  return parse_config(text, source, lookup_in(own), secrets, found);
}

std::vector<std::string> config_warnings(const Config& config, const std::string& text, const Variables& variables) {
  const ConfigText table = read_config_text_or_nothing(text);
  std::vector<std::string> warnings;
  const auto unused = [&warnings](const std::string& place, const std::string& name, const std::string& why) {
    warnings.push_back(place + ": " + name + " is not used: " + why);
  };
  for (const auto& [name, value, line] : table) {
    const std::string place = place_of(line, config.source);
    if (const std::string last = config.written.contains(name) ? place_of(name, table, config.source) : place;
        last != place)
      unused(place, name, last + " sets it again");
    if (const char* const why = why_unused(name)) unused(place, name, why);
    if (name.starts_with('[') && config.defaults.empty())
      unused(place, name, "only the top level and [hiqlite] are read");
  }
  warn_of_values(config, table, variables, warnings);
  const std::string sign = config.defaults.empty() ? sign_of_hiqlite(table, variables) : "";
  std::string effects;
  for (const std::string& effect : differences_from_hiqlite(config)) effects += (effects.empty() ? "" : "; ") + effect;
  if (!sign.empty() && !effects.empty())
    warnings.push_back(sign + " is a setting of Hiqlite, but this node has its own defaults: " + effects +
                       ". Set defaults = \"hiqlite\" (HQL_DEFAULTS) for Hiqlite's, or \"libhiqlite\" to keep these");
  return warnings;
}

std::string dotenv_warning(const std::string& text, const std::string& path, const Variables& variables) {
  const auto found = parse_key_file(text, {});
  if (!found) return "";  // another program's
  const auto missing = std::find_if(found->begin(), found->end(), [&variables](const auto& each) {
    return (each.first.starts_with(kVariablePrefix) || each.first == "ENC_KEYS") && !variables.contains(each.first);
  });
  if (missing == found->end()) return "";
  return path + " is not read, so its " + missing->first + " is not used; export its variables: set -a; . ./" + path;
}

std::vector<std::string> variable_warnings(const std::string& text, const std::string& source,
                                           const Variables& variables) {
  const ConfigText table = read_config_text_or_nothing(text);
  const std::vector<ConfigRow> rows = describe(Config());
  std::set<std::string> used;
  for (const ConfigRow& row : rows) used.insert(variable_name(row.key));
  for (const char* const name : kOtherVariables) used.insert(name);
  std::vector<std::string> warnings;
  for (const Alias& alias : kAliases) {
    used.insert(alias.name);
    if (auto warning = alias_warning(alias, variables, table, source); !warning.empty())
      warnings.push_back(std::move(warning));
  }
  for (const auto& [name, value] : variables)
    if (name.starts_with(kVariablePrefix) && used.count(name) == 0 && !is_referenced(name, table))
      warnings.push_back(unused_warning(name, rows));
  return warnings;
}

base::Result<std::string> key_file_path(const Variables& variables) {
  constexpr std::string_view kFile = "file:";
  const std::string from = lookup_in(variables)("HQL_ENC_KEYS_FROM").value_or("");
  if (from.empty() || from == "env") return std::string();
  if (from.starts_with(kFile) && from.size() > kFile.size()) return from.substr(kFile.size());
  return ConfigPlace{"environment", "HQL_ENC_KEYS_FROM"}.error("expected env, or file:PATH");
}

base::Status add_key_file(const std::string& text, const std::string& path, Variables& variables) {
  const ConfigPlace at{"environment: HQL_ENC_KEYS_FROM", path};
  HQL_ASSIGN(found, parse_key_file(text, at));
  if (value_of(found, "ENC_KEYS").empty()) return at.error("it has no ENC_KEYS; write ENC_KEYS=\"name/key\"");
  for (const char* const name : {"ENC_KEYS", "ENC_KEY_ACTIVE"}) {
    const std::string value = value_of(found, name);
    if (value.empty()) continue;
    if (const std::string other = value_of(variables, name); !other.empty() && other != value)
      return at.error(std::string(name) + " has another value in the environment; remove one of the two");
    variables[name] = value;
  }
  return {};
}

}  // namespace node
