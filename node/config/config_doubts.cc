// See config_doubts.h.
#include "node/config/config_doubts.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/placeholder.h"
#include "node/config/config_keys.h"

namespace node {
namespace {

bool is_space(char byte) { return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n'; }

// Other programs take these for "no file", or for a stream. Empty: there is no doubt.
std::string doubt_of_path(const std::string& key, const std::string& path) {
  constexpr std::string_view kWords[] = {"-",    "0",      "1",      "auto", "console", "disabled", "false",
                                         "no",   "none",   "null",   "off",  "on",      "journald", "stderr",
                                         "true", "stdout", "syslog", "yes",  ":memory:"};
  const std::string word = base::lower_case(path);
  if (key == "audit_log" && (path == "none" || path == "stderr")) return "";
  if (std::find(std::begin(kWords), std::end(kWords), word) == std::end(kWords) &&
      word.find("://") == std::string::npos && !(key == "backup_dir" && word == "s3"))
    return "";
  const char* const advice = key == "audit_log"    ? "the only words are \"stderr\" and \"none\""
                             : key == "backup_dir" ? "remove the key for the default folder, and set s3_url for S3"
                                                   : "remove the key for its default";
  return std::string("is taken as a relative path; ") + advice + ". If you mean a path, begin it with ./";
}

// Empty: there is no doubt.
std::string doubt_of_text(const ConfigKey& key, const Config& config) {
  const std::string name = key.name;
  const std::string value = revealed_value(key, config);
  const std::string rotation =
      name == "secret_raft" ? ". That changes the secret: see \"Rotate a secret\" in docs/operations/security.md" : "";
  const bool is_json = key.is_secret() && std::string_view(key.type) == "string";  // its reader skips the mark
  if (const std::string doubt = doubt_of_encoding(value); key.holds_secret() && !is_json && !doubt.empty())
    return doubt + rotation;
  if (std::string doubt = doubt_of_path(name, value); std::string_view(key.type) == "path" && !doubt.empty())
    return doubt;
  if (key.is_secret() ? base::has_placeholder(value) : base::mentions_variable(value)) {
    const std::string fix = config.overridden.contains(name) ? "" : ", or put it into HQL_" + base::upper_case(name);
    return "looks like a variable, but is taken literally; write the value itself" + fix + rotation;
  }
  if (value.empty() || !(is_space(value.front()) || is_space(value.back()))) return "";
  return std::string("begins or ends with a blank or a line break, ") +
         (name == "secret_api" ? "which a login may leave out" : "which is part of the value") +
         "; remove it (`echo` adds a line break, `printf %s` does not)" + rotation;
}

// What a key without a value leaves open. Null: nothing.
const char* what_is_open(std::string_view key, const Config& config) {
  if (key == "secret_api" || key == "api_users" || key == "api_users_file")
    return config.has_login() || config.listen_addr_api == "none" ? nullptr : "HTTP has no login";
  if (key == "secret_raft" && config.listens()) return "other nodes need no secret";
  if (key == "webhook_secret" && !config.webhook_url.empty()) return "posts are not signed";
  return key == "enc_keys" ? "backups are not encrypted" : nullptr;
}

// Why the key has no effect. Null: it has.
const char* what_is_missing(std::string_view key, const Config& config) {
  if (key.starts_with("s3_") && config.s3_url.empty() && config.s3_bucket.empty()) return "s3_url and s3_bucket";
  if (key == "backup_keep_days" && config.s3_url.empty()) return "s3_url; backup_keep_days_local is for the folder";
  if (key.starts_with("webhook_") && config.webhook_url.empty()) return "webhook_url";
  if (key == "rate_limit_db_burst" && config.rate_limit_db_rps == 0) return "rate_limit_db_rps";
  if (key == "rate_limit_cache_burst" && config.rate_limit_cache_rps == 0) return "rate_limit_cache_rps";
  if (key == "secret_raft_previous" && config.secret_raft.empty()) return "secret_raft";
  if (key == "secret_api_previous" && config.secret_api.empty()) return "secret_api";
  if (key == "tls_key_password" && config.tls_raft_key.empty() && config.tls_api_key.empty())
    return "tls_raft_key or tls_api_key";
  if (key == "tls_raft_danger_tls_no_verify" && !config.raft_tls()) return "tls_raft_cert";
  if (key == "tls_raft_cert" && !config.listens()) return "`nodes`; tls_api_cert is for clients";
  const bool is_of_http =
      key.starts_with("api_") || key == "tls_api_cert" || key == "http_body_max" || key == "health_check_delay_secs";
  return is_of_http && config.listen_addr_api == "none" ? "an HTTP server; set listen_addr_api" : nullptr;
}

}  // namespace

std::string doubt_of_encoding(std::string_view secret) {
  const bool is_utf16 = secret.starts_with("\xFF\xFE") || secret.starts_with("\xFE\xFF") ||
                        (secret.size() > 1 && std::count(secret.begin(), secret.end(), '\0') >= std::ssize(secret) / 2);
  if (!is_utf16 && !secret.starts_with("\xEF\xBB\xBF")) return "";
  return std::string(is_utf16 ? "is UTF-16, whose extra bytes are" : "begins with a byte order mark, which is") +
         " part of the value; save it as UTF-8 without that mark";
}

std::vector<ConfigDoubt> find_doubts(const Config& config) {
  const Config defaults;
  std::vector<ConfigDoubt> doubts;
  for (const ConfigKey& key : config_keys()) {
    if (const char* const open = what_is_open(key.name, config);
        open != nullptr && config.given(key.name) && key.get(config).empty())
      doubts.push_back({key.name, std::string("is empty, so ") + open + "; give it a value, or remove it"});
    if (key.get(config) == key.get(defaults)) continue;
    if (std::string text = doubt_of_text(key, config); !text.empty()) doubts.push_back({key.name, std::move(text)});
    if (const char* const missing = what_is_missing(key.name, config); missing != nullptr && config.given(key.name))
      doubts.push_back({key.name, std::string("has no effect without ") + missing});
  }
  return doubts;
}

}  // namespace node
