// Parsing of the configuration: one table of keys drives TOML, JSON, the environment, hql_config and the error messages.
// Called at start-up on the caller's thread. toml++ and nlohmann/json read the syntax; every rule about values stands here.
#include "node/config/config.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>
#include <variant>

#include "base/text/ascii.h"
#include "base/text/placeholder.h"
#include "node/config/config_keys.h"
#include "node/config/config_text.h"
#include "node/config/config_value.h"
#include "node/config/hiqlite_keys.h"

namespace node {
namespace {

using base::Code;
using base::Result;
using base::Status;
using Context = ConfigPlace;
using Raw = ConfigValue;
using Table = ConfigText;
using config_value::number;
using config_value::port_of;

base::Error key_error(const Config& config, const Table& table, const std::string& key, const std::string& why) {
  const std::string place = config.overridden.contains(key) ? config.source : place_of(key, table, config.source);
  return base::make_error(Code::kConfig, place + ": " + key + ": " + why);
}

Status check_tls(const Config& config, const Table& table) {
  const auto fail = [&](const auto& key, const std::string& why) { return key_error(config, table, key, why); };
  const auto alone = [&](const std::string& one, const std::string& one_key, const std::string& other,
                         const std::string& other_key) {
    return one.empty() || !other.empty() ? Status() : Status(fail(one_key, other_key + " is missing"));
  };
  HQL_TRY(alone(config.tls_raft_key, "tls_raft_key", config.tls_raft_cert, "tls_raft_cert"));
  HQL_TRY(alone(config.tls_raft_cert, "tls_raft_cert", config.tls_raft_key, "tls_raft_key"));
  HQL_TRY(alone(config.tls_api_key, "tls_api_key", config.tls_api_cert, "tls_api_cert"));
  HQL_TRY(alone(config.tls_api_cert, "tls_api_cert", config.tls_api_key, "tls_api_key"));
  if (!config.tls_ca.empty() && config.tls_raft_cert.empty())
    return fail("tls_ca", "this node has no certificate from that CA; set tls_raft_key and tls_raft_cert");
  if (!config.tls_ca.empty() && config.tls_raft_danger_tls_no_verify)
    return fail("tls_ca", "tls_raft_danger_tls_no_verify says that nothing is checked; remove one of them");
  if (config.tls_raft_optional && !config.raft_tls())
    return fail("tls_raft_optional",
                "this node does not speak TLS; set tls_auto_certificates, or tls_raft_key and "
                "tls_raft_cert");
  return {};
}

Status check_whole(const Config& config, const Table& table) {
  const auto fail = [&](const auto& key, const std::string& why) { return key_error(config, table, key, why); };
  HQL_TRY(check_tls(config, table));
  if (!config.nodes.empty() && config.self() == nullptr)
    return fail("node_id", "" + std::to_string(config.node_id.value) + " is not in nodes (" + join_nodes(config) + ")");
  if (config.heartbeat_ms * 3 > config.election_timeout_ms)
    return fail("heartbeat_ms",
                "" + std::to_string(config.heartbeat_ms) + " is more than a third of election_timeout_ms (" +
                    std::to_string(config.election_timeout_ms) + "): followers would campaign against a living leader");
  if (config.read_lease_ms > Config().read_lease_ms && config.read_lease_ms * 2 > config.commit_timeout_ms)
    return fail("read_lease_ms", std::to_string(config.read_lease_ms) + " is more than half of commit_timeout_ms (" +
                                     std::to_string(config.commit_timeout_ms) +
                                     "): writes would time out while they wait for a lease to end");
  const bool joins = !config.join.empty();
  if (joins && config.nodes.empty())
    return fail("nodes", "a node that joins a cluster says here where it can be reached: nodes = [\"" +
                             std::to_string(config.node_id.value) + " HOST:PORT HOST:PORT\"]");
  if (config.nodes.size() > 1 || joins) {
    for (const auto& node : config.nodes)
      if (port_of(node.raft_addr) == 0)
        return fail("nodes", "\"" + node.raft_addr + "\": port 0 is for a single node; the others must know the port");
    // Any user of the machine could take the address of a node that is down, join in its name, and keep it out for ever.
    const std::string count = std::to_string(std::max<std::size_t>(config.nodes.size(), 2));
    if (config.secret_raft.empty())
      return fail("secret_raft",
                  "missing; a cluster of " + count +
                      " nodes needs one, the same on each: the output of `openssl rand -hex 32`, or let `hiqlite "
                      "generate-config --nodes " +
                      count + " --out DIR` write the files");
  }
  return {};
}

// "hiqlite-0" is node 1.
Status take_id_from_host(Config& config, const Table& table, const Environment& environment) {
  const std::string host = environment("HOSTNAME").value_or("");
  const auto dash = host.rfind('-');
  std::uint64_t number = 0;
  if (dash != std::string::npos) {
    const char* const last = host.data() + host.size();
    const auto [end, ec] = std::from_chars(host.data() + dash + 1, last, number);
    if (ec == std::errc() && end == last && end != host.data() + dash + 1 && number < 65535) {
      config.node_id = base::NodeId(number + 1);
      config.overridden.insert("node_id");
      return {};
    }
  }
  return key_error(config, table, "node_id_from",
                   "HOSTNAME is \"" + host +
                       "\", expected a name with a number at its end, such as \"hiqlite-0\"; "
                       "or set node_id instead");
}

// A listen address without a port has that of the node's entry in `nodes`, else the usual one.
void complete_listen_addresses(Config& config) {
  const NodeAddress usual{{}, ":8100", ":8200"};
  const NodeAddress& own = config.self() != nullptr ? *config.self() : usual;
  const auto complete = [](std::string& address, const std::string& listed) {
    if (config_value::is_host_alone(address)) address += listed.substr(listed.rfind(':'));
  };
  complete(config.listen_addr_raft, own.raft_addr);
  complete(config.listen_addr_api, own.api_addr);
}

// The variables of AWS's own tools give what the configuration leaves open. An empty one counts as not set.
void take_aws_variables(const Environment& environment, Config& config) {
  const auto take = [&](const char* key, std::string& value, std::initializer_list<const char*> variables) {
    if (config.given(key)) return;
    for (const char* const variable : variables) {
      const std::string given = environment(variable).value_or("");
      if (given.empty()) continue;
      value = given;
      config.overridden.insert(key);
      return;
    }
  };
  if (config.s3_bucket.empty() || config.is_saved("s3_bucket"))
    return;  // that of the cluster is the same place for all nodes
  // With s3_key, the variables may be those of the host application, for another server.
  if (config.s3_key.empty()) take("s3_region", config.s3_region, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  take("s3_url", config.s3_url, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
}

// For these, a variable that is not set is a missing secret. Other keys then keep their text, which may be a password.
bool needs_its_variable(const std::string& key) { return key == "secret_raft" || key == "secret_api"; }

// Nothing: the entry means its own text.
std::optional<std::string> read_variable(const ConfigEntry& entry, const Environment& environment) {
  const std::string variable = variable_of(entry);
  if (variable.empty()) return std::nullopt;
  if (entry.name.ends_with("_previous") && variable != "SECRETS") return environment(variable).value_or("");
  if (needs_its_variable(entry.name)) return environment(variable).value_or(variable == "SECRETS" ? "$SECRETS" : "");
  const std::string value = variable == "SECRETS" ? "" : environment(variable).value_or("");
  return value.empty() ? std::nullopt : std::optional(value);
}

Status set_key(const ConfigKey& key, const Context& at, const Raw& raw, Config& config) {
  Status done = key.set(at, raw, config);
  const auto* const text = std::get_if<std::string>(&raw);
  if (done || text == nullptr || !base::has_placeholder(*text)) return done;
  return base::make_error(
      Code::kConfig,
      done.error().message + ". This variable is not replaced; put its value into HQL_" + base::upper_case(key.name));
}

// Hiqlite's way to say that the value is in secrets_file.
bool is_kept_apart(const ConfigKey& key, const Raw& raw) {
  const auto* const given = std::get_if<std::string>(&raw);
  return key.holds_secret() && given != nullptr && *given == "$SECRETS";
}

// `wanted`: keys that must be found.
Status find_secrets(const Table& table, const std::set<std::string>& wanted, const SecretSource& secrets,
                    Config& config) {
  for (const ConfigKey& key : config_keys()) {
    const std::string name = key.name;
    if (!key.holds_secret() || !key.get(config).empty()) continue;
    std::optional<FoundSecret> found;
    if (secrets) {
      HQL_ASSIGN(other, secrets(config, name));
      found = std::move(other);
    }
    if (found) {
      HQL_TRY(key.set({found->origin, name}, Raw(found->text), config));
      config.secret_origins[name] = found->origin;
      config.overridden.erase(name);  // by an empty variable
      continue;
    }
    if (wanted.contains(name))
      return key_error(config, table, name,
                       "it is \"$SECRETS\", and no secrets_file or credential has it; add it there");
    // The name of the variable is not quoted: it could be a secret after all.
    for (const ConfigEntry& entry : table)
      if (entry.name == name && needs_its_variable(name) && !variable_of(entry).empty())
        return key_error(config, table, name, "it names a variable of the environment, and that is not set");
  }
  return {};
}

// A key that only a later release knows is left out, so that a downgrade works.
Status take_saved_keys(const FoundValues& found, Config& config) {
  if (found.saved.empty()) return {};
  HQL_ASSIGN(table, read_config_text(found.saved, found.saved_origin, [](const Context&) { return base::ok(); }));
  for (const ConfigEntry& entry : table) {
    const ConfigKey* const key = find_config_key(entry.name);
    if (key == nullptr) continue;
    const bool may_be_empty = key->holds_secret() || std::string_view(key->type) == "list";
    if (may_be_empty ? !key->get(config).empty() : config.given(entry.name)) continue;

    HQL_TRY(key->set({found.saved_origin, entry.name}, entry.value, config));
    config.secret_origins[entry.name] = found.saved_origin;
    config.saved.insert(entry.name);
    config.overridden.erase(entry.name);  // by an empty variable
  }
  return {};
}

// A variable cannot change while the node runs. So a secret of the folder has its previous value there, or none.
Status take_secrets_dir(const SecretSource& source, Config& config) {
  if (!source || config.secrets_dir.empty()) return {};
  for (const std::string name : {"secret_raft", "secret_api"}) {
    HQL_ASSIGN(current, source(config, name));
    if (!current) continue;
    HQL_ASSIGN(previous, source(config, name + "_previous"));
    for (const auto& [key, secret] :
         {std::pair(name, *current), std::pair(name + "_previous", previous.value_or(FoundSecret()))}) {
      HQL_TRY(find_config_key(key)->set({secret.origin, key}, Raw(secret.text), config));
      config.overridden.erase(key);
      if (!secret.origin.empty()) config.secret_origins[key] = secret.origin;
    }
  }
  return {};
}

// If only one of the two keys is given, the other one is in proportion to it, up to 1 s and 100 ms.
void complete_timeouts(Config& config) {
  constexpr int kHeartbeatsInElection = 10;
  const auto is_set = [&config](const char* key) { return config.given(key) || config.secret_origins.contains(key); };
  const bool election = is_set("election_timeout_ms");
  const bool heartbeat = is_set("heartbeat_ms");
  if (election && !heartbeat) config.heartbeat_ms = std::min(config.election_timeout_ms / kHeartbeatsInElection, 100);
  if (heartbeat && !election)
    config.election_timeout_ms =
        std::clamp(config.heartbeat_ms * kHeartbeatsInElection, config.election_timeout_ms, 1000);
  // Whoever sets the limit of the age expects no other one.
  if (config.given("transaction_timeout_ms") && !config.given("idle_transaction_timeout_ms"))
    config.idle_transaction_timeout_ms = 0;
}

}  // namespace

base::Error unknown_key(const std::string& source, const std::string& name) {
  const ConfigKey* best = nullptr;
  std::size_t best_distance = 4;  // more typing errors than three are another word
  for (const ConfigKey& key : config_keys()) {
    const std::string known = key.name;
    const bool is_swap = std::is_permutation(name.begin(), name.end(), known.begin(), known.end());
    const std::size_t d = is_swap ? 1 : config_value::edit_distance(name, known);
    if (d < best_distance) {
      best = &key;
      best_distance = d;
    }
  }
  std::string message = source + ": unknown key \"" + name + "\"";
  message += best != nullptr ? std::string("; did you mean \"") + best->name + "\"?"
                             : "; `hiqlite generate-config` prints all keys";
  return base::make_error(Code::kConfig, message);
}

base::Micros Config::peer_timeout() const { return std::max(base::kSecond, election_timeout_ms * base::kMillisecond); }

std::string Config::acknowledged_means() const {
  const auto milliseconds = sync_interval() / base::kMillisecond;
  if (milliseconds == 0) return "on disk on a quorum";
  return "in memory on a quorum, on disk " + std::to_string(milliseconds) + " ms later";
}

const NodeAddress* Config::self() const {
  for (const auto& node : nodes)
    if (node.id == node_id) return &node;
  return nullptr;
}

bool Config::lists(base::NodeId id) const {
  return std::any_of(nodes.begin(), nodes.end(), [id](const NodeAddress& node) { return node.id == id; });
}

Result<Config> parse_config(const std::string& content, const std::string& source, const Environment& environment,
                            const SecretSource& secrets, const FoundValues& found) {
  const auto known = [](const Context& at) {
    const bool is_known = find_config_key(at.key) != nullptr || why_unused(at.key) != nullptr;
    return is_known ? base::ok() : Status(unknown_key(at.source, at.key));
  };
  HQL_ASSIGN(table, read_config_text(content, source, known));
  Config config;
  config.source = source;
  std::set<std::string> kept_apart;
  const auto set = [&](const ConfigKey& key, const Context& at, const Raw& raw) {
    if (!is_kept_apart(key, raw)) return set_key(key, at, raw, config);
    kept_apart.insert(key.name);
    return key.set(at, Raw(std::string()), config);
  };
  for (const ConfigEntry& entry : table) {
    const std::string& name = entry.name;
    if (find_config_key(name) == nullptr) continue;  // config_warnings() reports it
    config.written.insert(name);
    const auto variable = read_variable(entry, environment);
    HQL_TRY(set(*find_config_key(name), {place_of(entry.line, source), name}, variable ? Raw(*variable) : entry.value));
    if (variable) config.secret_origins[name] = "environment";
  }
  for (const ConfigKey& key : config_keys()) {
    const std::string variable = "HQL_" + base::upper_case(key.name);
    const auto value = environment(variable);
    if (!value) continue;
    HQL_TRY(set(key, {"environment", variable}, Raw(*value)));
    config.overridden.insert(key.name);
  }
  HQL_TRY(take_secrets_dir(found.in_secrets_dir, config));
  HQL_TRY(find_secrets(table, kept_apart, secrets, config));
  HQL_TRY(take_saved_keys(found, config));
  take_aws_variables(environment, config);
  if (config.in_stateful_set()) HQL_TRY(take_id_from_host(config, table, environment));
  if (config.like_hiqlite()) take_hiqlite_defaults(config);
  complete_listen_addresses(config);
  complete_timeouts(config);
  if (!found.awaits_saved) HQL_TRY(check_whole(config, table));
  return config;
}

Status add_saved_keys(const std::string& saved, const std::string& origin, Config& config) {
  return take_saved_keys({saved, origin, {}}, config);
}

std::vector<ConfigRow> describe(const Config& config) {
  const Config defaults;
  std::vector<ConfigRow> rows;
  for (const ConfigKey& key : config_keys()) {
    const std::string value = key.get(config);
    const std::string default_value = key.get(defaults);
    const bool overridden = config.overridden.count(key.name) != 0;
    const auto elsewhere = config.secret_origins.find(key.name);
    rows.push_back({key.name, value,
                    overridden                                 ? "environment"
                    : elsewhere != config.secret_origins.end() ? elsewhere->second
                    : config.written.contains(key.name)        ? config.source
                                                               : "default",
                    key.description, key.type, default_value});
  }
  return rows;
}

Status valid_address(const std::string& what, const std::string& address) {
  if (const auto port = port_of(address); port && *port != 0) return {};
  return base::make_error(Code::kArgument,
                          what + " \"" + address + "\": expected \"host:port\", such as \"10.0.0.4:8100\"");
}

}  // namespace node
