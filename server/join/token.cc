// See token.h.
#include "server/join/token.h"

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include "base/os/posix_env.h"
#include "base/text/integer.h"
#include "base/text/json.h"
#include "server/cluster/settings.h"
#include "server/start/saved_settings.h"

namespace server {
namespace {

constexpr std::string_view kTokenPrefix = "hql1.";
constexpr std::string_view kRecordPrefix = "server.token.";
constexpr std::size_t kIdDigits = 8;
constexpr std::size_t kClusterDigits = 16;
constexpr std::size_t kSecretDigits = 32;
constexpr std::size_t kAddressesMax = 128;  // all voters and learners
constexpr char kAddressLetters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:-_[],%";
constexpr std::size_t kRecordSizeMax = 4096;

// Removes `count` hexadecimal digits and `end` from the start of `rest`. Empty: they are not there.
std::string_view take_digits(std::string_view& rest, std::size_t count, char end) {
  if (rest.find_first_not_of("0123456789abcdef") != count || rest[count] != end) return {};
  const std::string_view digits = rest.substr(0, count);
  rest.remove_prefix(count + 1);
  return digits;
}

std::string record_name(std::uint32_t id) { return std::string(kRecordPrefix) + token_id_text(id); }

// `text` begins behind the prefix.
std::optional<JoinToken> token_at(std::string_view text) {
  const auto id = base::parse_integer<std::uint32_t>(take_digits(text, kIdDigits, '.'), 16);
  const auto cluster = base::parse_integer<std::uint64_t>(take_digits(text, kClusterDigits, '.'), 16);
  const std::string_view secret = take_digits(text, kSecretDigits, '@');
  if (!id || *id == 0 || !cluster || secret.empty()) return std::nullopt;
  text = text.substr(0, text.find_first_not_of(kAddressLetters));
  const auto addresses = parse_addresses(text.substr(0, text.find_last_not_of(".,") + 1));  // a sentence may end there
  if (addresses.empty()) return std::nullopt;
  return JoinToken{*id, *cluster, std::string(secret), addresses};
}

}  // namespace

std::vector<net::Address> parse_addresses(std::string_view text) {
  std::vector<net::Address> addresses;
  if (text.find_first_not_of(kAddressLetters) != std::string_view::npos) return {};
  for (std::size_t at = 0; at <= text.size();) {
    const std::size_t end = std::min(text.find(',', at), text.size());
    const auto address = net::parse_address(std::string(text.substr(at, end - at)), "");
    if (!address || address->port == 0 || address->host.find_first_of("[]") != std::string::npos ||
        addresses.size() == kAddressesMax)
      return {};
    addresses.push_back(*address);
    at = end + 1;
  }
  return addresses;
}

std::string to_string(const std::vector<net::Address>& addresses) {
  std::string text;
  for (const net::Address& address : addresses) text += (text.empty() ? "" : ",") + net::to_string(address);
  return text;
}

std::string token_id_text(std::uint32_t id) { return base::hex16(id).substr(kIdDigits); }

std::string to_string(const JoinToken& token) {
  return std::string(kTokenPrefix) + token_id_text(token.id) + "." + base::hex16(token.cluster) + "." + token.secret +
         "@" + to_string(token.addresses);
}

base::Result<JoinToken> parse_token(std::string_view text) {
  std::optional<JoinToken> found;
  for (std::size_t at = text.find(kTokenPrefix); at != std::string_view::npos; at = text.find(kTokenPrefix, at + 1)) {
    const auto token = token_at(text.substr(at + kTokenPrefix.size()));
    if (token && found && to_string(*token) != to_string(*found))
      return base::make_error(base::Code::kConfig, "this has several join tokens; keep only one");
    if (token) found = token;
  }
  if (found) return *found;
  return base::make_error(base::Code::kConfig,
                          "this is no join token, or only a part of one; `hiqlite token` prints one line, "
                          "hql1.ID.CLUSTER.SECRET@HOST:PORT");
}

base::Json to_json(const TokenRecord& record) {
  base::Json json = {{"expires", record.is_revoked ? 0 : record.expires}, {"replaces", record.replaces.value}};
  if (record.is_revoked) json["revoked"] = record.expires;
  if (record.lost) json["lost"] = record.lost.value;
  if (!record.used_at.empty()) json["used_at"] = record.used_at;
  if (!record.secret_id.empty()) json["secret_id"] = record.secret_id;
  return json;
}

std::optional<TokenRecord> token_record_of(std::uint32_t id, base::Json json) {
  if (!json.is_object() || !json["expires"].is_number_integer() || !json["replaces"].is_number_unsigned())
    return std::nullopt;
  TokenRecord record{id, json["expires"].get<base::Micros>(), base::NodeId(json["replaces"].get<std::uint64_t>())};
  record.is_revoked = json["revoked"].is_number_integer();
  if (record.is_revoked) record.expires = json["revoked"];
  if (json["lost"].is_number_unsigned()) record.lost = base::Incarnation(json["lost"].get<std::uint64_t>());
  if (json["used_at"].is_string()) record.used_at = json["used_at"];
  if (json["secret_id"].is_string()) record.secret_id = json["secret_id"];
  return record;
}

base::Status write_token_record(const std::string& data_dir, const TokenRecord& record) {
  return write_private_file(data_dir, record_name(record.id), to_json(record));
}

base::Result<TokenRecords> read_token_records(const std::string& data_dir) {
  HQL_ASSIGN(names, base::posix_env().list(data_dir));
  TokenRecords records;
  for (const std::string& name : names) {
    if (!name.starts_with(kRecordPrefix)) continue;
    const auto id = base::parse_integer<std::uint32_t>(std::string_view(name).substr(kRecordPrefix.size()), 16);
    if (!id) continue;  // it is being written
    const std::string path = std::string(data_dir).append("/").append(name);
    const auto bytes = base::read_file(base::posix_env(), path, kRecordSizeMax);
    if (!bytes && bytes.error().code == base::Code::kNotFound) continue;  // the node has just removed it
    if (!bytes) return bytes.error();
    const auto record = token_record_of(*id, base::read_json_or_discard(base::text_of(*bytes)));
    if (!record) return base::make_error(base::Code::kCorrupt, path + " is damaged; delete it");
    records[*id] = *record;
  }
  return records;
}

base::Status remove_token_record(const std::string& data_dir, std::uint32_t id) {
  HQL_TRY(base::posix_env().remove(data_dir + "/" + record_name(id)));
  return base::posix_env().sync_dir(data_dir);
}

base::Status check_may_issue(const node::Config& config) {
  const auto refuse = [](const std::string& why) {
    return base::make_error(base::Code::kConfig, "no node can join this one by a token: " + why);
  };
  constexpr char kEverywhere[] = " on all nodes, and restart them";
  if (config.in_stateful_set()) return refuse("it is a pod of a StatefulSet; raise `replicas` instead");
  if (!config.tls_raft_cert.empty() && !config.tls_raft_danger_tls_no_verify)
    return refuse("it verifies certificates, which a token cannot supply; configure the new node with `join`");
  if (!config.raft_tls())
    return refuse(std::string("its secrets would travel unencrypted; set tls_auto_certificates = true") + kEverywhere);
  if (config.secret_raft.empty()) return refuse(std::string("set secret_raft") + kEverywhere);
  if (config.secret_api.empty()) return refuse(std::string("HTTP would have no login; set secret_api") + kEverywhere);
  if (config.self() != nullptr && config.self()->raft_addr.ends_with(":0"))
    return refuse("it gets another port with every start; write one into its entry of `nodes`");
  return {};
}

std::vector<std::string> keys_not_passed_on(const node::Config& config) {
  std::vector<std::string> keys;
  for (const node::ConfigRow& row : node::describe(config)) {
    const std::string_view key = row.key;
    const bool counts = (is_cluster_key(key) && !key.starts_with("secret_")) || key == "extensions" ||
                        key == "api_users_file" || key == "tls_api_cert";
    if (counts && !config.is_saved(row.key) && row.origin != "default" && row.value != row.default_value)
      keys.push_back(row.key);
  }
  return keys;
}

base::Status check_no_unused_token(const node::Config& config) {
  for (const char* const name : {kTokenVariable, kTokenFileVariable})
    if (const char* const value = std::getenv(name); value != nullptr && *value != '\0' && !config.listens())
      return base::make_error(base::Code::kConfig, std::string("environment: ") + name +
                                                       " is set, and this node has not joined yet; start it with "
                                                       "`hiqlite run` or `hiqlite serve` first");
  return {};
}

}  // namespace server
