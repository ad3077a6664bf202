// Fuzz target: the node's configuration (node/config/config.h). An error names what is wrong: the place in the file or the key. What is accepted
// keeps the ranges that the descriptions promise, and written out again, as TOML and as JSON, gives the same configuration.
//
// input: the text of the file; behind a zero byte, lines KEY=VALUE of the environment
#include "node/config/config.h"

#include <map>

#include "node/config/config_variables.h"
#include "tests/fuzz/fuzz.h"

namespace {

constexpr char kSource[] = "fuzz.toml";

bool names_the_place(const std::string& message) {
  if (message.rfind("fuzz.toml", 0) != 0 && message.rfind("environment: HQL_", 0) != 0) return false;
  if (message.find("unknown key \"") != std::string::npos) return true;
  if (message.find("the JSON is nested deeper") != std::string::npos) return true;
  const std::string place = "fuzz.toml:";
  if (message.size() > place.size() && message[place.size()] >= '0' && message[place.size()] <= '9')
    return true;  // line:column
  std::string folded = message;
  for (char& c : folded)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c + 32);
  for (const node::ConfigRow& row : node::describe(node::Config{}))
    if (folded.find(row.key) != std::string::npos) return true;
  return false;
}

std::string write(const node::Config& config, const char* equals, const char* separator, const char* quote) {
  std::string nodes;
  for (const node::NodeAddress& each : config.nodes)
    nodes += (nodes.empty() ? "" : ", ") +
             node::toml_string(std::to_string(each.id.value) + " " + each.raft_addr + " " + each.api_addr);
  const auto list = [](const std::vector<std::string>& texts) {
    std::string out;
    for (const std::string& text : texts) out += (out.empty() ? "" : ", ") + node::toml_string(text);
    return "[" + out + "]";
  };
  const std::vector<std::pair<std::string, std::string>> rows = {
      {"node_id", std::to_string(config.node_id.value)},
      {"nodes", "[" + nodes + "]"},
      {"join", list(config.join)},
      {"learner_only", config.learner_only ? "true" : "false"},
      {"node_id_from", node::toml_string(config.node_id_from)},
      {"defaults", node::toml_string(config.defaults)},
      {"health_check_delay_secs", std::to_string(config.health_check_delay_secs)},
      {"data_dir", node::toml_string(config.data_dir)},
      {"data_group", node::toml_string(config.data_group)},
      {"filename_db", node::toml_string(config.filename_db)},
      {"secret_raft", node::toml_string(config.secret_raft)},
      {"secret_api", node::toml_string(config.secret_api)},
      {"secret_raft_previous", node::toml_string(config.secret_raft_previous)},
      {"secret_api_previous", node::toml_string(config.secret_api_previous)},
      {"secrets_dir", node::toml_string(config.secrets_dir)},
      {"audit_log", node::toml_string(config.audit_log)},
      {"secrets_file", node::toml_string(config.secrets_file)},
      {"api_users_file", node::toml_string(config.api_users_file)},
      {"api_users", node::toml_string(config.api_users)},
      {"log_sync", node::toml_string(config.log_sync)},
      {"wal_size", std::to_string(config.wal_size)},
      {"log_keep", std::to_string(config.log_keep)},
      {"format_max", std::to_string(config.format_max)},
      {"databases_max", std::to_string(config.databases_max)},
      {"scrub_interval_ms", std::to_string(config.scrub_interval_ms)},
      {"wal_file_max", std::to_string(config.wal_file_max)},
      {"listen_addr_raft", node::toml_string(config.listen_addr_raft)},
      {"listen_addr_api", node::toml_string(config.listen_addr_api)},
      {"http_body_max", std::to_string(config.http_body_max)},
      {"api_load_replaces", config.api_load_replaces ? "true" : "false"},
      {"foreign_keys", config.foreign_keys ? "true" : "false"},
      {"sql_functions", config.sql_functions ? "true" : "false"},
      {"extensions", list(config.extensions)},
      {"tls_auto_certificates", config.tls_auto_certificates ? "true" : "false"},
      {"tls_raft_key", node::toml_string(config.tls_raft_key)},
      {"tls_raft_cert", node::toml_string(config.tls_raft_cert)},
      {"tls_api_key", node::toml_string(config.tls_api_key)},
      {"tls_api_cert", node::toml_string(config.tls_api_cert)},
      {"tls_key_password", node::toml_string(config.tls_key_password)},
      {"tls_ca", node::toml_string(config.tls_ca)},
      {"tls_raft_danger_tls_no_verify", config.tls_raft_danger_tls_no_verify ? "true" : "false"},
      {"tls_api_danger_tls_no_verify", config.tls_api_danger_tls_no_verify ? "true" : "false"},
      {"tls_raft_optional", config.tls_raft_optional ? "true" : "false"},
      {"election_timeout_ms", std::to_string(config.election_timeout_ms)},
      {"heartbeat_ms", std::to_string(config.heartbeat_ms)},
      {"read_lease_ms", std::to_string(config.read_lease_ms)},
      {"commit_timeout_ms", std::to_string(config.commit_timeout_ms)},
      {"statement_timeout_ms", std::to_string(config.statement_timeout_ms)},
      {"idle_transaction_timeout_ms", std::to_string(config.idle_transaction_timeout_ms)},
      {"transaction_timeout_ms", std::to_string(config.transaction_timeout_ms)},
      {"pipeline", node::toml_string(config.pipeline)},
      {"slow_log_ms", std::to_string(config.slow_log_ms)},
      {"log_statements", config.log_statements ? "true" : "false"},
      {"cache_size_max", std::to_string(config.cache_size_max)},
      {"cache_size_each_max", std::to_string(config.cache_size_each_max)},
      {"cache_full", node::toml_string(config.cache_full)},
      {"kv_size_max", std::to_string(config.kv_size_max)},
      {"kv_weight", std::to_string(config.kv_weight)},
      {"kv_file", config.kv_file ? "true" : "false"},
      {"session_timeout_ms", std::to_string(config.session_timeout_ms)},
      {"rate_limit_db_rps", std::to_string(config.rate_limit_db_rps)},
      {"rate_limit_db_burst", std::to_string(config.rate_limit_db_burst)},
      {"rate_limit_cache_rps", std::to_string(config.rate_limit_cache_rps)},
      {"rate_limit_cache_burst", std::to_string(config.rate_limit_cache_burst)},
      {"backup_dir", node::toml_string(config.backup_dir)},
      {"backup_cron", node::toml_string(config.backup_cron)},
      {"backup_keep_days", std::to_string(config.backup_keep_days)},
      {"backup_keep_days_local", std::to_string(config.backup_keep_days_local)},
      {"backup_continuous", config.backup_continuous ? "true" : "false"},
      {"backup_verify_cron", node::toml_string(config.backup_verify_cron)},
      {"backup_restore", node::toml_string(config.backup_restore)},
      {"enc_keys", list(config.enc_keys)},
      {"enc_key_active", node::toml_string(config.enc_key_active)},
      {"s3_url", node::toml_string(config.s3_url)},
      {"s3_bucket", node::toml_string(config.s3_bucket)},
      {"s3_prefix", node::toml_string(config.s3_prefix)},
      {"s3_region", node::toml_string(config.s3_region)},
      {"s3_storage_class", node::toml_string(config.s3_storage_class)},
      {"s3_sse", node::toml_string(config.s3_sse)},
      {"s3_sse_kms_key_id", node::toml_string(config.s3_sse_kms_key_id)},
      {"s3_path_style", config.s3_path_style ? "true" : "false"},
      {"s3_key", node::toml_string(config.s3_key)},
      {"s3_secret", node::toml_string(config.s3_secret)},
      {"s3_session_token", node::toml_string(config.s3_session_token)},
      {"webhook_url", node::toml_string(config.webhook_url)},
      {"webhook_db", node::toml_string(config.webhook_db)},
      {"webhook_tables", list(config.webhook_tables)},
      {"webhook_secret", node::toml_string(config.webhook_secret)},
      {"heartbeat_url", node::toml_string(config.heartbeat_url)},
      {"log_format", node::toml_string(config.log_format)},
      {"log_level", node::toml_string(config.log_level)}};
  FUZZ_REQUIRE(rows.size() == node::describe(config).size());  // a new key: write it here too
  std::string out;
  for (const auto& [key, value] : rows) out += (out.empty() ? "" : separator) + (quote + key + quote) + equals + value;
  return out;
}

bool same(const node::Config& a, const node::Config& b) { return write(a, "=", "\n", "") == write(b, "=", "\n", ""); }

// host:port with a port that is a number.
bool is_address(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string::npos || colon == 0 || colon + 1 == address.size()) return false;
  return address.find_first_not_of("0123456789", colon + 1) == std::string::npos &&
         std::stoul(address.substr(colon + 1)) <= 65535;
}

void check_ranges(const node::Config& config) {
  FUZZ_REQUIRE(config.node_id.value >= 1 && config.node_id.value <= 65535);
  FUZZ_REQUIRE(config.nodes.empty() || config.self() != nullptr);
  for (const node::NodeAddress& each : config.nodes)
    FUZZ_REQUIRE(is_address(each.raft_addr) && is_address(each.api_addr));
  FUZZ_REQUIRE(config.listen_addr_raft.empty() || is_address(config.listen_addr_raft));
  const std::string& api = config.listen_addr_api;
  FUZZ_REQUIRE(api.empty() || api == "none" || is_address(api));
  FUZZ_REQUIRE(config.http_body_max >= 65536 && config.http_body_max <= 1 << 30);
  FUZZ_REQUIRE(config.tls_raft_cert.empty() == config.tls_raft_key.empty());
  FUZZ_REQUIRE(config.tls_api_cert.empty() == config.tls_api_key.empty());
  FUZZ_REQUIRE(!config.data_dir.empty());
  FUZZ_REQUIRE(config.s3_prefix.empty() || (config.s3_prefix.ends_with('/') && !config.s3_prefix.starts_with('/')));
  FUZZ_REQUIRE(config.secret_raft.empty() ? config.nodes.size() <= 1 : config.secret_raft.size() >= 16);
  FUZZ_REQUIRE(config.wal_size >= 65536 && config.wal_size <= 1 << 30 && config.wal_size % 4096 == 0);
  FUZZ_REQUIRE(config.election_timeout_ms >= 50 && config.election_timeout_ms <= 60000);
  FUZZ_REQUIRE(config.heartbeat_ms >= 5 && config.heartbeat_ms * 3 <= config.election_timeout_ms);
  for (const int timeout : {config.commit_timeout_ms, config.statement_timeout_ms})
    FUZZ_REQUIRE(timeout >= 10 && timeout <= 3600000);
  const int transaction_timeout = config.transaction_timeout_ms;
  FUZZ_REQUIRE(transaction_timeout == 0 || (transaction_timeout >= 10 && transaction_timeout <= 3600000));
}

// The same input as the file of HQL_ENC_KEYS_FROM. What is accepted has keys, and agrees with itself.
void check_key_file(const std::string& text) {
  node::Variables variables;
  const base::Status added = node::add_key_file(text, "keys", variables);
  if (!added) {
    FUZZ_REQUIRE(added.error().message.starts_with("environment: HQL_ENC_KEYS_FROM: keys: "));
    return;
  }
  FUZZ_REQUIRE(!variables["ENC_KEYS"].empty());
  FUZZ_REQUIRE(node::add_key_file(text, "keys", variables).has_value());
}

}  // namespace

void fuzz::run(base::ByteView input) {
  const std::string text(base::text_of(input));
  const std::size_t zero = text.find('\0');
  std::map<std::string, std::string> variables;
  for (std::size_t at = zero; at < text.size();) {
    const std::size_t end = std::min(text.find('\n', at + 1), text.size());
    const std::string line = text.substr(at + 1, end - at - 1);
    if (const std::size_t equals = line.find('='); equals != std::string::npos)
      variables["HQL_" + line.substr(0, equals)] = line.substr(equals + 1);
    at = end;
  }
  check_key_file(text);
  for (const std::string& warning : node::variable_warnings(text.substr(0, zero), kSource, variables))
    FUZZ_REQUIRE(warning.starts_with("environment: HQL_"));
  const auto config = node::parse_config_with(text.substr(0, zero), kSource, variables);
  if (!config) {
    FUZZ_REQUIRE(config.error().code == base::Code::kConfig);
    if (!names_the_place(config.error().message))
      fail(__FILE__, __LINE__, "the error names its place", config.error().message);
    return;
  }
  accepted();
  FUZZ_CANARY(config->heartbeat_ms > 100 && config->nodes.empty());
  check_ranges(*config);
  for (const std::string& warning : node::config_warnings(*config, text.substr(0, zero), variables))
    FUZZ_REQUIRE(warning.starts_with(kSource) || warning.starts_with("environment: ") ||
                 warning.find("is a setting of Hiqlite") != std::string::npos);
  for (const node::ConfigRow& row : node::describe(*config))
    FUZZ_REQUIRE(row.key.rfind("secret_", 0) != 0 || row.value.empty() || row.value == "***");
  // The environment gives bytes, a file gives UTF-8.
  if (!variables.empty()) return;
  const auto none = [](const std::string&) -> std::optional<std::string> { return std::nullopt; };
  const auto toml = node::parse_config(write(*config, " = ", "\n", ""), kSource, none);
  FUZZ_REQUIRE_OK(toml);
  FUZZ_REQUIRE(same(*config, *toml));
  const auto json = node::parse_config("{" + write(*config, ":", ",", "\"") + "}", kSource, none);
  FUZZ_REQUIRE_OK(json);
  FUZZ_REQUIRE(same(*config, *json));
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto bytes = [](std::string_view text) { return base::copy_of(base::view_of(text)); };
  using std::string_view_literals::operator""sv;
  return {
      {"valid-generated", bytes(node::generate_config(2, 3, "./node2", 8100, "0123456789abcdefghij"))},
      {"valid-short", bytes("node_id = 1\nheartbeat_ms = 100\nwal_size = \"64MiB\"\n")},
      {"valid-section",
       bytes("[hiqlite]\nnode_id = 2\nnodes = [\"1 a:1 a:2\", \"2 b:1 b:2\"]\nsecret_raft = \"0123456789abcdef\"\n")},
      {"valid-json",
       bytes(
           R"({"node_id": 1, "nodes": ["1 [::1]:1 h:2"], "secret_api": "abcdefghijklmnop", "commit_timeout_ms": 50})")},
      {"valid-environment",
       bytes("node_id = 1\n\0NODES=1 a:1 a:2,2 b:1 b:2\nSECRET_RAFT=0123456789abcdef\nHEARTBEAT_MS=20"sv)},
      {"unknown-key", bytes("node_idd = 1\n")},
      {"syntax", bytes("node_id = = 1\n")},
      {"not-an-address", bytes("nodes = [\"1 a:99999 b\"]\n")}};
}
