// See protection.h.
#include "server/start/protection.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <map>
#include <nlohmann/json.hpp>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/hex.h"
#include "base/text/json.h"
#include "net/crypto.h"
#include "node/config/config_keys.h"
#include "server/start/find_config.h"
#include "server/start/inputs.h"

namespace server {
namespace {

constexpr char kProtectionFile[] = "server.protection";  // every release takes "server.*" for a file of the node
constexpr char kStarterVariable[] = "HIQLITE_STARTER";
constexpr std::size_t kProtectionSizeMax = std::size_t{64} << 10;
constexpr std::size_t kFingerprintsMax = 32;   // of one secret; no launcher outlives so many rotations
constexpr std::size_t kFingerprintDigits = 8;  // enough to tell those apart

struct Protection {
  const char* name;  // stored, so it never changes
  Guarded part;
  bool is_on;
  bool is_needed;           // false: this configuration does not have the thing that it protects
  std::string secret = {};  // not empty: a rotation revokes the former value
};

struct ProtectionRecord {
  bool of_program = false;
  // By name, with the fingerprints of its secrets. The last one is in use.
  std::map<std::string, std::vector<std::string>> protections;
  bool operator==(const ProtectionRecord&) const = default;
};

// "${NAME}" stays as it is written if that variable is not set.
bool is_real_secret(const char* key, const std::string& value) {
  return !value.empty() && node::variable_of({key, value}).empty();
}

std::vector<Protection> protections_of(const node::Config& config) {
  using enum Guarded;
  const bool has_http = !api_listen_address(config).empty();
  const bool has_login = config.has_login();
  const bool has_raft = config.listens();
  const bool has_s3 = !config.s3_url.empty();
  const bool has_key = !config.tls_api_key.empty() || !config.tls_raft_key.empty();
  const std::string backup_key = active_backup_key(config);
  return {
      {"secret_api", kHttp, !config.secret_api.empty(), has_http, config.secret_api},
      {"api_users_file", kHttp, !config.api_users_file.empty(), has_http},
      {"api_users", kHttp, !config.api_users.empty(), has_http},
      {"listen_addr_api = none", kHttp, config.listen_addr_api == "none", has_http && !has_login},
      {"TLS for clients", kHttp, config.api_tls(), has_http},
      {"tls_api_cert", kHttp, !config.tls_api_cert.empty(), has_http},
      {"secret_raft", kWholeNode, !config.secret_raft.empty(), has_raft, config.secret_raft},
      {"TLS between nodes", kWholeNode, config.raft_tls(), has_raft},
      {"tls_raft_optional = false", kWholeNode, config.raft_tls() && !config.tls_raft_optional,
       config.tls_raft_optional},
      {"verified tls_raft_cert", kWholeNode, !config.tls_raft_cert.empty() && !config.tls_raft_danger_tls_no_verify,
       has_raft},
      {"tls_ca", kWholeNode, !config.tls_ca.empty(), has_raft},
      {"tls_key_password", kWholeNode, is_real_secret("tls_key_password", config.tls_key_password), has_key},
      {"enc_keys", kBackups, is_real_secret("enc_keys", backup_key), true, backup_key},
      {"enc_key_active", kBackups, !config.enc_key_active.empty(), config.enc_keys.size() > 1},
      {"s3_secret", kBackups, is_real_secret("s3_secret", config.s3_secret), has_s3},
      {"s3_sse", kBackups, !config.s3_sse.empty(), has_s3},
      {"s3_sse_kms_key_id", kBackups, !config.s3_sse_kms_key_id.empty(), has_s3},
      {"sql_functions = false", kFunctions, !config.sql_functions, true},
      {"webhook_secret", kWebhook, is_real_secret("webhook_secret", config.webhook_secret),
       !config.webhook_url.empty()},
  };
}

// Every starter finds a setting of the cluster in the data directory, and only the cluster ends it.
bool is_of_cluster(const Protection& protection, const node::Config& config) {
  return protection.is_on && !std::string_view(protection.name).starts_with("secret_") &&
         config.is_saved(protection.name);
}

base::Result<std::string> fingerprint_of(const Protection& protection) {
  const std::string text = std::string(kProtectionFile) + " " + protection.name + " " + protection.secret;
  HQL_ASSIGN(digest, net::sha256(base::view_of(text)));
  return base::hex(digest).substr(0, kFingerprintDigits);
}

std::string protection_path(const std::string& data_dir) { return data_dir + "/" + kProtectionFile; }

bool has_protection_record(const std::string& data_dir) {
  return ::access(protection_path(data_dir).c_str(), F_OK) == 0;
}

base::Result<ProtectionRecord> read_protection(const std::string& data_dir) {
  ProtectionRecord record;
  if (!has_protection_record(data_dir)) return record;
  HQL_ASSIGN(bytes, base::read_file(base::posix_env(), protection_path(data_dir), kProtectionSizeMax));
  base::Json json = base::read_json_or_discard(base::text_of(bytes));
  base::Error damaged = base::make_error(base::Code::kCorrupt, "the record is damaged");
  if (!json.is_object() || !json["of_program"].is_boolean() || !json["protections"].is_object()) return damaged;
  record.of_program = json["of_program"].get<bool>();
  for (const auto& item : json["protections"].items()) {
    std::vector<std::string>& fingerprints = record.protections[item.key()];
    for (const base::Json& fingerprint : item.value()) {
      if (!fingerprint.is_string()) return damaged;
      fingerprints.push_back(fingerprint.get<std::string>());
    }
  }
  return record;
}

using Missing = std::map<std::string, Guarded>;  // by the text for people

// A protection that only a later release knows is missing too.
base::Result<Missing> missing_protections(ProtectionRecord record, const node::Config& config) {
  Missing missing;
  for (const Protection& protection : protections_of(config)) {
    const auto had = record.protections.extract(protection.name);
    if (had.empty() || !protection.is_needed || is_of_cluster(protection, config)) continue;
    if (!protection.is_on) missing.emplace(protection.name, protection.part);
    HQL_ASSIGN(own, fingerprint_of(protection));
    const std::vector<std::string>& known = had.mapped();
    if (std::find(known.begin(), known.end(), own) != known.end() && own != known.back())
      missing.emplace(std::string("the latest value of ") + protection.name, protection.part);
  }
  for (const auto& unknown : record.protections) missing.emplace(unknown.first, Guarded::kWholeNode);
  return missing;
}

std::string names_of(const Missing& missing) {
  std::string text;
  for (const auto& [name, part] : missing) text += (text.empty() ? "" : ", ") + name;
  return text;
}

// A bit for each Guarded. A command runs only one node.
std::atomic<unsigned> g_turned_off{0};

// Returns what the node is without, for people.
const char* turn_off(Guarded part, node::Config& config) {
  g_turned_off |= 1U << static_cast<unsigned>(part);
  switch (part) {
    case Guarded::kHttp:
      config.listen_addr_api = "none";
      return "HTTP";
    case Guarded::kBackups:
      // Without its keys the node could not even read its targets. A restore that is due must still find them.
      config.backup_continuous = false;
      if (config.backup_restore.empty()) config.s3_url.clear();
      return "backups";
    case Guarded::kWebhook:
      return "its webhook";
    case Guarded::kFunctions:
      config.sql_functions = false;
      return "hql_* functions for programs";
    case Guarded::kWholeNode:
      break;
  }
  return "";
}

bool may_lower(Starter starter, const ProtectionRecord& record) {
  return starter == Starter::kService || (starter == Starter::kProgram && record.of_program);
}

base::Error refuse_unprotected(const std::string& data_dir, const std::string& why) {
  return base::make_error(base::Code::kOwned,
                          "this process does not run the node with less protection than it had: " + why +
                              ". Start the node's service, or give this process the same settings. To lower the "
                              "protection on purpose, delete " +
                              protection_path(data_dir));
}

// Returns what a command lacks, and can do without.
base::Result<Missing> check_starter(Starter starter, const node::Config& config, const std::string& data_dir) {
  if (starter == Starter::kService) return Missing();
  const auto record = read_protection(data_dir);
  if (!record) return refuse_unprotected(data_dir, record.error().message);
  if (may_lower(starter, *record)) return Missing();
  HQL_ASSIGN(missing, missing_protections(*record, config));
  for (const auto& [name, part] : missing)
    if (starter != Starter::kCommand || part == Guarded::kWholeNode)
      return refuse_unprotected(data_dir, "it lacks " + names_of(missing));
  return std::move(missing);
}

// A start that may not lower the record keeps the protections that it does not need.
base::Result<ProtectionRecord> record_after(ProtectionRecord record, Starter starter, const node::Config& config) {
  if (record.protections.empty() || starter == Starter::kService) record.of_program = starter == Starter::kProgram;
  auto former = record.protections;
  if (may_lower(starter, record)) record.protections.clear();
  for (const Protection& protection : protections_of(config)) {
    if (is_of_cluster(protection, config)) record.protections.erase(protection.name);
    if (!protection.is_on || is_of_cluster(protection, config)) continue;
    std::vector<std::string>& known = record.protections[protection.name] = former[protection.name];
    if (protection.secret.empty() || !protection.is_needed) continue;
    HQL_ASSIGN(own, fingerprint_of(protection));
    std::erase(known, own);
    known.push_back(own);
    if (known.size() > kFingerprintsMax) known.erase(known.begin());
  }
  return record.protections.empty() ? ProtectionRecord() : record;
}

base::Status update_protection(const node::Config& config) {
  const auto stored = read_protection(config.data_dir);
  const ProtectionRecord before = stored ? *stored : ProtectionRecord();
  HQL_ASSIGN(missing, missing_protections(before, config));
  if (!missing.empty())
    base::log_warn("node: it has less protection than at its last start: it lacks " + names_of(missing));
  HQL_ASSIGN(after, record_after(before, own_starter(), config));
  if (stored && after == before) return {};
  if (after.protections.empty()) return base::posix_env().remove(protection_path(config.data_dir));
  const base::Json json = {{"of_program", after.of_program}, {"protections", after.protections}};
  const std::string text = base::dump_json_indented(json, 2) + "\n";
  return base::write_file_atomic(base::posix_env(), config.data_dir, kProtectionFile, base::view_of(text));
}

std::string command_mark(pid_t pid) { return "command " + std::to_string(pid); }

}  // namespace

void declare_starter(Starter starter) {
  CHECK(starter != Starter::kProgram);
  const std::string name = starter == Starter::kService   ? "service"
                           : starter == Starter::kCommand ? command_mark(::getpid())
                                                          : "automatic";
  ::setenv(kStarterVariable, name.c_str(), 1);
}

std::string active_backup_key(const node::Config& config) {
  for (const std::string& key : config.enc_keys)
    if (config.enc_key_active.empty() || key.starts_with(config.enc_key_active + "/")) return key;
  return "";
}

Starter own_starter() {
  const char* const value = std::getenv(kStarterVariable);
  const std::string_view name = value != nullptr ? value : "";
  if (name == command_mark(::getpid()) || name == command_mark(::getppid())) return Starter::kCommand;
  if (name == "automatic" || name.starts_with("command ")) return Starter::kAutomatic;
  return name == "service" ? Starter::kService : Starter::kProgram;
}

base::Status check_protection(const node::Config& config) {
  HQL_TRY(check_starter(own_starter(), config, config.data_dir));
  return {};
}

base::Status take_protection(node::Config& config) {
  HQL_ASSIGN(missing, check_starter(own_starter(), config, config.data_dir));
  g_turned_off = 0;
  std::string parts;
  for (const auto& [name, part] : missing)
    if (!is_turned_off(part)) parts.append(parts.empty() ? "" : ", ").append(turn_off(part, config));
  if (!missing.empty())
    base::log_warn("node: this command lacks " + names_of(missing) + ", so it runs the node without " + parts);
  return {};
}

bool is_turned_off(Guarded part) { return (g_turned_off >> static_cast<unsigned>(part) & 1U) != 0; }

base::Status check_automatic_start(const std::optional<std::string>& given, const std::string& data_dir) {
  if (!has_protection_record(data_dir)) return {};
  const auto config = find_config(given);
  if (!config)
    return base::make_error(base::Code::kOwned, "this process cannot run the node: " + config.error().message);
  HQL_TRY(
      check_starter(own_starter() == Starter::kCommand ? Starter::kCommand : Starter::kAutomatic, *config, data_dir));
  return {};
}

void record_protection(const node::Config& config) {
  if (g_turned_off != 0) return;  // a revoked secret must not become the latest
  if (const base::Status updated = update_protection(config); !updated)
    base::log_warn("node: its protection is not recorded, so an automatic start could run it with less: " +
                   updated.error().message);
}

}  // namespace server
