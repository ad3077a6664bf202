// See config_variables.h.
#include "node/config/config_variables.h"

#include <algorithm>
#include <cctype>
#include <cstddef>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <variant>

#include "base/file_names.h"
#include "node/config/config_text.h"
#include "node/config/config_value.h"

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
constexpr const char* kOtherVariables[] = {"HQL_BIN", "HQL_CONFIG", "HQL_ENC_KEYS_FROM", "HQL_FAULT",
                                           "HQL_NO_DEEPBIND"};

// Variables of hiqlite for which the nearest key by spelling is not the nearest by meaning.
struct Hint {
  const char* name;
  const char* key;
  const char* remark;
};
constexpr Hint kHints[] = {
    {"HQL_PASSWORD_DASHBOARD", "secret_api", ": the dashboard asks for it, or for a user of api_users_file"},
    {"HQL_SYNC_IMMEDIATE", "log_sync", ""},
    {"HQL_LOGS_UNTIL_SNAPSHOT", "log_keep", ""},
    {"HQL_LOG_STATEMENTS", "log_level", ""}};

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
  if (!parse_config("", at.source, lookup_in(alone))) return at.error(std::string("expected ") + alias.expected);
  if (variables.emplace(own, value).second || value_of(variables, own) == value) return {};
  return at.error(own + " sets the same key to another value; remove one of the two");
}

// "0.0.0.0" or "[::]", as hiqlite writes a listen address.
bool is_host_alone(const std::string& value) {
  if (value.empty() || value == "none" || base::is_digits(value)) return false;
  return value.find(':') == std::string::npos || value.ends_with(']');
}

// Until the node's own entry in `nodes` is known, a listen address without a port gets port 0. Returns the host; empty: it had a port.
std::string take_host(const std::string& name, Variables& variables) {
  const auto found = variables.find(name);
  if (found == variables.end() || !is_host_alone(found->second)) return "";
  return std::exchange(found->second, found->second + ":0");
}

std::string with_port_of(const std::string& host, const std::string& address) {
  return host + address.substr(address.rfind(':'));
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

std::string unused_warning(const std::string& variable, const std::vector<ConfigRow>& rows) {
  std::string key = nearest_key(variable, rows);
  std::string remark;
  for (const Hint& hint : kHints) {
    if (variable != hint.name) continue;
    key = hint.key;
    remark = hint.remark;
  }
  return "environment: " + variable + " is not used; the nearest key is " + key + " (" + variable_name(key) + ")" +
         remark;
}

// Whether the configuration takes a secret from this variable: secret_api = "$NAME".
bool is_referenced(const std::string& variable, const ConfigText& table) {
  return std::any_of(table.begin(), table.end(), [&variable](const auto& row) {
    const auto* const text = std::get_if<std::string>(&row.second);
    return (row.first == "secret_raft" || row.first == "secret_api") && text != nullptr &&
           (*text == "$" + variable || *text == "${" + variable + "}");
  });
}

// Empty: there is nothing to say.
std::string alias_warning(const Alias& alias, const Variables& variables, const ConfigText& table,
                          const std::string& source) {
  if (variables.count(alias.name) == 0) return "";
  const std::string start = std::string("environment: ") + alias.name;
  if (value_of(variables, alias.name).empty()) return start + " is empty, and is not used";
  const auto same_key = [&alias](const auto& row) { return row.first == alias.key; };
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
  Variables found;
  for (std::string_view rest = text; rest.find_first_not_of(kSpaces) != std::string_view::npos;) {
    rest.remove_prefix(rest.find_first_not_of(kSpaces));
    const std::size_t offset = text.size() - rest.size();
    const std::size_t end = std::min(rest.find(rest.starts_with('#') ? '\n' : '='), rest.size());
    std::string_view name = rest.substr(0, end);
    rest.remove_prefix(end);
    if (name.starts_with('#')) continue;
    if (name.starts_with("export ")) name.remove_prefix(name.find(' ') + 1);
    const auto is_letter = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
    if (rest.empty() || !std::all_of(name.begin(), name.end(), is_letter)) return wrong_at(offset);
    rest.remove_prefix(1);
    const auto value = take_value(rest);
    if (!value) return wrong_at(offset);
    found[std::string(name)] = *value;
  }
  return found;
}

}  // namespace

std::string variable_name(const std::string& key) {
  std::string name(kVariablePrefix);
  for (const char c : key) name += static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return name;
}

base::Result<Config> parse_config_with(const std::string& text, const std::string& source, const Variables& variables,
                                       const SecretSource& secrets) {
  Variables own = variables;
  for (const Alias& alias : kAliases) HQL_TRY(apply_alias(alias, own));
  const std::string raft_host = take_host("HQL_LISTEN_ADDR_RAFT", own);
  const std::string api_host = take_host("HQL_LISTEN_ADDR_API", own);
  HQL_ASSIGN(config, parse_config(text, source, lookup_in(own), secrets));
  if (raft_host.empty() && api_host.empty()) return config;
  const NodeAddress* const self = config.self();
  if (self == nullptr)
    return ConfigPlace{"environment", api_host.empty() ? "HQL_LISTEN_ADDR_RAFT" : "HQL_LISTEN_ADDR_API"}.error(
        "expected \"host:port\"; a host alone takes its port from `nodes`, which is empty");
  if (!raft_host.empty()) config.listen_addr_raft = with_port_of(raft_host, self->raft_addr);
  if (!api_host.empty()) config.listen_addr_api = with_port_of(api_host, self->api_addr);
  return config;
}

std::vector<std::string> variable_warnings(const std::string& text, const std::string& source,
                                           const Variables& variables) {
  const auto read = read_config_text(text, source, [](const std::string&) { return base::ok(); });
  const ConfigText table = read ? *read : ConfigText();  // parse_config_with() reports the error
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
