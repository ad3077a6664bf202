// See token.h.
#include "server/join/token.h"

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include "base/os/posix_env.h"
#include "base/text/integer.h"
#include "base/text/json.h"
#include "server/start/saved_settings.h"

namespace server {
namespace {

constexpr std::string_view kTokenPrefix = "hql1.";
constexpr std::string_view kRecordPrefix = "server.token.";
constexpr std::size_t kIdDigits = 8;
constexpr std::size_t kClusterDigits = 16;
constexpr std::size_t kSecretDigits = 32;
constexpr std::size_t kTokenSizeMax = 512;
constexpr std::size_t kRecordSizeMax = 4096;

// Removes `count` hexadecimal digits and `end` from the start of `rest`. Empty: they are not there.
std::string_view take_digits(std::string_view& rest, std::size_t count, char end) {
  if (rest.find_first_not_of("0123456789abcdef") != count || rest[count] != end) return {};
  const std::string_view digits = rest.substr(0, count);
  rest.remove_prefix(count + 1);
  return digits;
}

std::string record_name(std::uint32_t id) { return std::string(kRecordPrefix) + token_id_text(id); }

}  // namespace

std::string token_id_text(std::uint32_t id) { return base::hex16(id).substr(kIdDigits); }

std::string to_string(const JoinToken& token) {
  return std::string(kTokenPrefix) + token_id_text(token.id) + "." + base::hex16(token.cluster) + "." + token.secret +
         "@" + net::to_string(token.address);
}

base::Result<JoinToken> parse_token(std::string_view text) {
  constexpr char kAround[] = " \t\r\n\"'\xEF\xBB\xBF";
  base::Error wrong = base::make_error(base::Code::kConfig,
                                       "this is no join token, or only a part of one; `hiqlite token` prints one line, "
                                       "hql1.ID.CLUSTER.SECRET@HOST:PORT");
  text.remove_prefix(std::min(text.find_first_not_of(kAround), text.size()));
  text = text.substr(0, text.find_last_not_of(kAround) + 1);
  if (!text.starts_with(kTokenPrefix) || text.size() > kTokenSizeMax) return wrong;
  text.remove_prefix(kTokenPrefix.size());
  const auto id = base::parse_integer<std::uint32_t>(take_digits(text, kIdDigits, '.'), 16);
  const auto cluster = base::parse_integer<std::uint64_t>(take_digits(text, kClusterDigits, '.'), 16);
  const std::string_view secret = take_digits(text, kSecretDigits, '@');
  const bool is_one_word = std::all_of(text.begin(), text.end(), [](char each) { return each > ' ' && each <= '~'; });
  const auto address = net::parse_address(std::string(text), "token");
  if (address && address->host.find_first_of("[]") != std::string::npos) return wrong;
  if (!id || *id == 0 || !cluster || secret.empty() || !is_one_word || !address || address->port == 0) return wrong;
  return JoinToken{*id, *cluster, std::string(secret), *address};
}

base::Status write_token_record(const std::string& data_dir, const TokenRecord& record) {
  return write_private_file(data_dir, record_name(record.id),
                            {{"expires", record.expires}, {"replaces", record.replaces.value}});
}

base::Result<TokenRecord> read_token_record(const std::string& data_dir, std::uint32_t id) {
  const std::string path = data_dir + "/" + record_name(id);
  HQL_ASSIGN(bytes, base::read_file(base::posix_env(), path, kRecordSizeMax));
  base::Json json = base::read_json_or_discard(base::text_of(bytes));
  if (!json.is_object() || !json["expires"].is_number_integer() || !json["replaces"].is_number_unsigned())
    return base::make_error(base::Code::kCorrupt, path + " is damaged; delete it");
  return TokenRecord{id, json["expires"].get<base::Micros>(), base::NodeId(json["replaces"].get<std::uint64_t>())};
}

base::Result<std::vector<TokenRecord>> list_token_records(const std::string& data_dir) {
  HQL_ASSIGN(names, base::posix_env().list(data_dir));
  std::vector<TokenRecord> records;
  for (const std::string& name : names) {
    if (!name.starts_with(kRecordPrefix)) continue;
    const auto id = base::parse_integer<std::uint32_t>(std::string_view(name).substr(kRecordPrefix.size()), 16);
    if (!id) continue;  // it is being written
    HQL_ASSIGN(record, read_token_record(data_dir, *id));
    records.push_back(record);
  }
  std::sort(records.begin(), records.end(), [](const auto& a, const auto& b) { return a.expires < b.expires; });
  return records;
}

base::Status remove_token_record(const std::string& data_dir, std::uint32_t id) {
  HQL_TRY(base::posix_env().remove(data_dir + "/" + record_name(id)));
  return base::posix_env().sync_dir(data_dir);
}

base::Status remove_token_records(const std::string& data_dir, base::Micros expires_max) {
  HQL_ASSIGN(records, list_token_records(data_dir));
  for (const TokenRecord& record : records)
    if (record.expires <= expires_max) HQL_TRY(remove_token_record(data_dir, record.id));
  return {};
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
    const bool counts = (key.starts_with("backup_") && key != "backup_restore") || key.starts_with("s3_") ||
                        key.starts_with("enc_") || key.starts_with("webhook_") || key == "extensions" ||
                        key == "api_users_file" || key == "tls_api_cert";
    if (counts && row.origin != "default" && row.value != row.default_value) keys.push_back(row.key);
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
