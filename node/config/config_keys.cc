// See config_keys.h.
#include "node/config/config_keys.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <variant>

#include "pages/tx.h"
#include "vfs/pipeline_mode.h"

namespace node {
namespace {

using base::Status;
using Context = ConfigPlace;
using Raw = ConfigValue;
using config_value::byte_count;
using config_value::host_and_port;
using config_value::items;
using config_value::node_list;
using config_value::number;
using config_value::one_of;
using config_value::secret;
using config_value::set_address;
using config_value::set_bool;
using config_value::set_int;
using config_value::set_items;
using config_value::set_size;
using config_value::set_text;

// 0 turns the setting off.
Status set_int_or_zero(const Context& at, const Raw& raw, int min, int max, int& out) {
  out = 0;
  return number(at, raw, 0, 0) ? Status() : set_int(at, raw, min, max, out);
}

constexpr std::int64_t kRateMax = 100'000'000;

// Of "interval_<ms>", within its range; 0: it is something else.
base::Micros interval_of(const std::string& value) {
  constexpr std::string_view kPrefix = "interval_";
  constexpr int kMillisecondsMax = 60000;
  if (value == "immediate_async") return base::kMillisecond;
  if (value.compare(0, kPrefix.size(), kPrefix) != 0) return 0;
  const char* const end = value.data() + value.size();
  int milliseconds = 0;
  const auto read = std::from_chars(value.data() + kPrefix.size(), end, milliseconds);
  if (read.ec != std::errc() || read.ptr != end || milliseconds < 1 || milliseconds > kMillisecondsMax) return 0;
  return milliseconds * base::kMillisecond;
}

std::string join_texts(const std::vector<std::string>& texts) {
  std::string all;
  for (const std::string& one : texts) all += (all.empty() ? "" : ", ") + one;
  return all;
}
std::string hidden(const std::string& secret_text) { return secret_text.empty() ? "" : "***"; }

template <bool Config::*Member>
Status set_flag(const Context& at, const Raw& raw, Config& config) {
  return set_bool(at, raw, config.*Member);
}
template <bool Config::*Member>
std::string flag_of(const Config& config) {
  return config.*Member ? "true" : "false";
}
template <std::string Config::*Member>
Status set_file(const Context& at, const Raw& raw, Config& config) {
  HQL_TRY(set_text(at, raw, config.*Member));
  return (config.*Member).find('\0') == std::string::npos ? Status() : Status(at.error("no path holds a zero byte"));
}
template <std::string Config::*Member>
std::string file_of(const Config& config) {
  return config.*Member;
}

template <std::string Config::*Member>
Status set_url(const Context& at, const Raw& raw, Config& config) {
  HQL_TRY(set_text(at, raw, config.*Member));
  const std::string& url = config.*Member;
  if (url.empty() || url.starts_with("http://") || url.starts_with("https://")) return {};
  return at.error("expected an address that begins with http:// or https://");
}

template <std::string Config::*Member>
Status set_secret(const Context& at, const Raw& raw, Config& config) {
  HQL_ASSIGN(value, secret(at, raw));
  config.*Member = value;
  return {};
}
template <std::string Config::*Member>
std::string secret_of(const Config& config) {
  return hidden(config.*Member);
}

// "/prod/app" becomes "prod/app/". Proxies and servers that keep objects as files disagree on what "a//b" and "a/../b" mean.
Status set_s3_prefix(const Context& at, const Raw& raw, Config& config) {
  constexpr std::size_t kSizeMax = 512;  // half of the 1024 bytes that S3 allows for a key
  std::string& prefix = config.s3_prefix;
  HQL_TRY(set_text(at, raw, prefix));
  if (prefix.starts_with('/')) prefix.erase(0, 1);
  if (!prefix.empty() && !prefix.ends_with('/')) prefix += '/';
  if (prefix.size() > kSizeMax) return at.error("it is longer than 512 bytes");
  if (std::any_of(prefix.begin(), prefix.end(), [](unsigned char letter) { return letter < ' '; }))
    return at.error("it holds a control character");
  for (const char* const segment : {"//", "/./", "/../"})
    if (("/" + prefix).find(segment) != std::string::npos)
      return at.error("\"" + prefix + "\" has a segment that is empty, \".\" or \"..\"; write it as \"prod/app\"");
  return {};
}

// Hiqlite's segments may be smaller than ours.
Status set_wal_size(const Context& at, const Raw& raw, Config& config) {
  constexpr std::int64_t kSizeMin = 64 << 10;
  auto size = byte_count(at, raw, kSizeMin, 1 << 30);
  if (!size && byte_count(at, raw, 8 << 10, kSizeMin)) size = kSizeMin;
  if (!size) return size.error();
  config.wal_size = static_cast<std::uint64_t>(*size) / 4096 * 4096;
  return {};
}

const ConfigKey kKeys[] = {
    {"node_id", "integer", "This node's id in `nodes`, 1..65535.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(id, number(at, raw, 1, 65535));
       c.node_id = base::NodeId(static_cast<std::uint64_t>(id));
       return {};
     },
     [](const Config& c) { return std::to_string(c.node_id.value); }},
    {"nodes", "list",
     "All nodes of the first start, the same on each: [\"id raft_host:port api_host:port\", ...]. Empty: a single "
     "node.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(nodes, node_list(at, raw));
       c.nodes = nodes;
       return {};
     },
     join_nodes},
    {"join", "list",
     "Raft addresses of members of an existing cluster that this new node joins: [\"host:port\", ...]. Its own "
     "addresses go in `nodes`.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(addresses, items(at, raw));
       for (std::string& address : addresses) {
         std::erase_if(address, [](char letter) { return letter == ' ' || letter == '\t' || letter == '\r'; });
         HQL_TRY(host_and_port(at, address));
       }
       c.join = addresses;
       return {};
     },
     [](const Config& c) { return join_texts(c.join); }},
    {"learner_only", "boolean", "This node is a learner (read replica): it has all data and never votes.",
     set_flag<&Config::learner_only>, flag_of<&Config::learner_only>},
    {"node_id_from", "string",
     "\"k8s\": node_id is the number at the end of $HOSTNAME plus 1, as in a StatefulSet, and the members follow "
     "`nodes`.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, one_of(at, raw, {"", "k8s"}));
       c.node_id_from = value;
       return {};
     },
     [](const Config& c) { return c.node_id_from; }},
    {"defaults", "string",
     "\"hiqlite\": keys have the defaults and meanings of Hiqlite. \"libhiqlite\": ours, without the warnings about "
     "the difference.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, one_of(at, raw, {"hiqlite", "libhiqlite", ""}));
       c.defaults = value;
       return {};
     },
     [](const Config& c) { return c.defaults; }},
    {"data_dir", "path", "This node's own data directory; a relative one is beside this file.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.data_dir));
       if (c.data_dir.find('\0') != std::string::npos) return at.error("no path holds a zero byte");
       return c.data_dir.empty() ? Status(at.error("must not be empty")) : Status();
     },
     [](const Config& c) { return c.data_dir; }},
    {"data_group", "string", "Name or id of a group that may read the database files. Empty: only the node's user.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.data_group); },
     [](const Config& c) { return c.data_group; }},
    {"filename_db", "string", "The default database of hql_* functions, commands and HTTP requests.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.filename_db));
       const Status valid = pages::valid_database_name(c.filename_db);
       return valid ? valid : Status(at.error(valid.error().message));
     },
     [](const Config& c) { return c.filename_db; }},
    {"secret_raft", "secret",
     "Authenticates the nodes to each other; the same on all, 16 characters or more. Required for a cluster, and to "
     "listen beyond loopback.",
     set_secret<&Config::secret_raft>, secret_of<&Config::secret_raft>},
    {"secret_api", "secret",
     "The HTTP password with all permissions, 16 characters or more. Without it or api_users_file, HTTP listens on "
     "loopback only.",
     set_secret<&Config::secret_api>, secret_of<&Config::secret_api>},
    {"secret_raft_previous", "secret", "A second secret_raft that is accepted too, during a rotation.",
     set_secret<&Config::secret_raft_previous>, secret_of<&Config::secret_raft_previous>},
    {"secret_api_previous", "secret", "A second secret_api that is accepted too, during a rotation.",
     set_secret<&Config::secret_api_previous>, secret_of<&Config::secret_api_previous>},
    {"secrets_dir", "path",
     "A folder with the files HQL_SECRET_RAFT and HQL_SECRET_API, and those with _PREVIOUS, as Kubernetes mounts a "
     "Secret. They win over the variables.",
     set_file<&Config::secrets_dir>, file_of<&Config::secrets_dir>},
    {"secrets_file", "path", "A TOML file with the keys that hold secrets, readable only by the node's user.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.secrets_file); },
     [](const Config& c) { return c.secrets_file; }},
    {"api_users_file", "path",
     "A JSON file with HTTP users, in the format of rqlite's -auth. Reloaded when it changes.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.api_users_file); },
     [](const Config& c) { return c.api_users_file; }},
    {"api_users", "string", "The JSON of api_users_file itself, for `hiqlite config set`. The file wins.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.api_users); },
     secret_of<&Config::api_users>, Secrecy::kSecret},
    {"log_sync", "string",
     "When the Raft log is synced (fsync). \"immediate\": before a write is acknowledged. \"interval_<ms>\", 1..60000: "
     "that much later. \"immediate_async\": the same as \"interval_1\".",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.log_sync));
       if (c.log_sync == "immediate" || interval_of(c.log_sync) > 0) return {};
       return at.error(
           "\"" + c.log_sync +
           "\" is neither \"immediate\" nor \"interval_<ms>\" with 1 to 60000 milliseconds, as in \"interval_200\"");
     },
     [](const Config& c) { return c.log_sync; }},
    {"wal_size", "size",
     "Maximum size of a Raft log segment, 64KiB..1GiB. Segments start at 4MiB, and stay small on a small volume.",
     set_wal_size, [](const Config& c) { return std::to_string(c.wal_size); }},
    {"log_keep", "size",
     "Raft log retention for lagging nodes, backups and CDC, 1MiB..1TiB; at most a third of the volume's space. A node "
     "that lags more gets a snapshot.",
     [](const Context& at, const Raw& raw, Config& c) { return set_size(at, raw, 1 << 20, c.log_keep); },
     [](const Config& c) { return std::to_string(c.log_keep); }},
    {"format_max", "integer",
     "Holds the cluster at this format, 2..255, so that a downgrade stays possible. A format that the cluster uses "
     "already does not fall.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 2, 255, c.format_max); },
     [](const Config& c) { return std::to_string(c.format_max); }},
    {"databases_max", "integer", "Maximum number of databases, 1..16000. The leader refuses new ones beyond it.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 1, 16000, c.databases_max); },
     [](const Config& c) { return std::to_string(c.databases_max); }},
    {"scrub_interval_ms", "integer",
     "Every page is checked against its hash within this time, and repaired from another node, 1000..2000000000. 0: "
     "never. It takes longer if that needs more than 1 MiB per heartbeat or 10 MiB/s.",
     [](const Context& at, const Raw& raw, Config& c) {
       return set_int_or_zero(at, raw, 1000, 2000000000, c.scrub_interval_ms);
     },
     [](const Config& c) { return std::to_string(c.scrub_interval_ms); }},
    {"wal_file_max", "size",
     "Size limit of SQLite's -wal file for each database, 1MiB..4GiB. A long read transaction can exceed it.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(size, byte_count(at, raw, 1 << 20, std::int64_t{4} << 30));
       c.wal_file_max = static_cast<std::uint64_t>(size);
       return {};
     },
     [](const Config& c) { return std::to_string(c.wal_file_max); }},
    {"listen_addr_raft", "string",
     "host:port to listen on for other nodes, or an IP address alone. Empty: this node's Raft address in `nodes`.",
     [](const Context& at, const Raw& raw, Config& c) { return set_address(at, raw, c.listen_addr_raft); },
     [](const Config& c) { return c.listen_addr_raft; }},
    {"listen_addr_api", "string",
     "host:port to listen on for HTTP, or an IP address alone. Empty: this node's API address in `nodes`. \"none\": no "
     "HTTP "
     "server.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.listen_addr_api));
       return c.listen_addr_api == "none" ? Status() : set_address(at, raw, c.listen_addr_api);
     },
     [](const Config& c) { return c.listen_addr_api; }},
    {"http_body_max", "size", "Maximum size of an HTTP request body, 64KiB..1GiB. Imported files are exempt.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(size, byte_count(at, raw, 64 << 10, 1 << 30));
       c.http_body_max = static_cast<std::uint64_t>(size);
       return {};
     },
     [](const Config& c) { return std::to_string(c.http_body_max); }},
    {"health_check_delay_secs", "integer",
     "For so many seconds after the start, /health answers 200 without a leader too, 0..86400.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, 86400, c.health_check_delay_secs); },
     [](const Config& c) { return std::to_string(c.health_check_delay_secs); }},
    {"api_load_replaces", "boolean",
     "A SQLite file sent to /db/load replaces a database that has tables, as in rqlite, without `?replace`.",
     set_flag<&Config::api_load_replaces>, flag_of<&Config::api_load_replaces>},
    {"foreign_keys", "boolean", "Enforce foreign keys in all SQL that this node receives, and in migrations.",
     set_flag<&Config::foreign_keys>, flag_of<&Config::foreign_keys>},
    {"sql_functions", "boolean",
     "Programs under `hiqlite run`, and connections to mapped paths, have the `hql_*` functions and tables. `false` "
     "acts as `--no-functions`.",
     set_flag<&Config::sql_functions>, flag_of<&Config::sql_functions>},
    {"extensions", "list", "SQLite extensions for every connection that the node opens: [\"path\", ...].",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(paths, items(at, raw));
       for (std::string& path : paths) {
         path.erase(0, path.find_first_not_of(' '));  // "a, b" in the environment
         if (path.empty()) return at.error("a path is empty; remove it");
       }
       c.extensions = paths;
       return {};
     },
     [](const Config& c) { return join_texts(c.extensions); }},
    {"tls_auto_certificates", "boolean",
     "TLS between nodes and for clients, with self-signed certificates made at each start. Certificate files take "
     "precedence.",
     set_flag<&Config::tls_auto_certificates>, flag_of<&Config::tls_auto_certificates>},
    {"tls_raft_key", "path", "PEM private key for TLS between nodes. Reloaded when it changes.",
     set_file<&Config::tls_raft_key>, file_of<&Config::tls_raft_key>},
    {"tls_raft_cert", "path", "PEM certificate chain of tls_raft_key, valid for this node's host in `nodes`.",
     set_file<&Config::tls_raft_cert>, file_of<&Config::tls_raft_cert>},
    {"tls_api_key", "path", "PEM private key for HTTPS. Reloaded when it changes.", set_file<&Config::tls_api_key>,
     file_of<&Config::tls_api_key>},
    {"tls_api_cert", "path", "PEM certificate chain of tls_api_key.", set_file<&Config::tls_api_cert>,
     file_of<&Config::tls_api_cert>},
    {"tls_key_password", "secret", "Password of tls_raft_key and tls_api_key, if they are encrypted.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.tls_key_password); },
     [](const Config& c) { return hidden(c.tls_key_password); }},
    {"tls_ca", "path",
     "PEM certificate authorities (CA) of the nodes; turns on mutual TLS between them. Empty: the system's CAs.",
     set_file<&Config::tls_ca>, file_of<&Config::tls_ca>},
    {"tls_raft_danger_tls_no_verify", "boolean",
     "Do not verify the certificates of other nodes. secret_raft still authenticates them.",
     set_flag<&Config::tls_raft_danger_tls_no_verify>, flag_of<&Config::tls_raft_danger_tls_no_verify>},
    {"tls_api_danger_tls_no_verify", "boolean", "No effect. Accepted for configurations of Hiqlite.",
     set_flag<&Config::tls_api_danger_tls_no_verify>, flag_of<&Config::tls_api_danger_tls_no_verify>},
    {"tls_raft_optional", "boolean", "Also connect with nodes that have no TLS, while a cluster migrates to it.",
     set_flag<&Config::tls_raft_optional>, flag_of<&Config::tls_raft_optional>},
    {"election_timeout_ms", "integer",
     "Election timeout: a follower starts a leader election after one to two times this long without a heartbeat, "
     "50..60000. If only heartbeat_ms is set: ten times that, within 250..1000.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 50, 60000, c.election_timeout_ms); },
     [](const Config& c) { return std::to_string(c.election_timeout_ms); }},
    {"heartbeat_ms", "integer",
     "Heartbeat interval of the leader, 5..10000; at most a third of election_timeout_ms. If only that key is set: a "
     "tenth of it, at most 100.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 5, 10000, c.heartbeat_ms); },
     [](const Config& c) { return std::to_string(c.heartbeat_ms); }},
    {"read_lease_ms", "integer",
     "Length of a read lease, 50..3000. Above 50, learners get leases too. Six round trips let distant nodes read "
     "fresh "
     "data locally, and writes then wait for those nodes. The lowest value among the members counts.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 50, 3000, c.read_lease_ms); },
     [](const Config& c) { return std::to_string(c.read_lease_ms); }},
    {"commit_timeout_ms", "integer",
     "Write timeout: how long a write waits for a quorum, 10..3600000. A forwarded statement may take 90 % of it.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 10, 3600000, c.commit_timeout_ms); },
     [](const Config& c) { return std::to_string(c.commit_timeout_ms); }},
    {"statement_timeout_ms", "integer", "Time limit of a forwarded or HTTP statement, 10..3600000.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 10, 3600000, c.statement_timeout_ms); },
     [](const Config& c) { return std::to_string(c.statement_timeout_ms); }},
    {"transaction_timeout_ms", "integer",
     "A write transaction that is open longer, while other writers wait, cannot commit, 10..3600000. 0: no limit.",
     [](const Context& at, const Raw& raw, Config& c) {
       return set_int_or_zero(at, raw, 10, 3600000, c.transaction_timeout_ms);
     },
     [](const Config& c) { return std::to_string(c.transaction_timeout_ms); }},
    {"idle_transaction_timeout_ms", "integer",
     "A write transaction that has been idle for longer in all, while other writers wait, cannot commit, "
     "1000..3600000. "
     "0: no limit, which is the default if `transaction_timeout_ms` is set.",
     [](const Context& at, const Raw& raw, Config& c) {
       return set_int_or_zero(at, raw, 1000, 3600000, c.idle_transaction_timeout_ms);
     },
     [](const Config& c) { return std::to_string(c.idle_transaction_timeout_ms); }},
    {"pipeline", "string",
     "How transactions share round trips. \"safe\": none sees uncommitted data. \"full\": a writer sees the writers "
     "before it, so rows and errors count only once its COMMIT succeeds. \"off\": one transaction at a time.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.pipeline));
       if (vfs::parse_pipeline_mode(c.pipeline)) return {};
       return at.error("\"" + c.pipeline + "\" is none of \"safe\", \"full\" and \"off\"");
     },
     [](const Config& c) { return c.pipeline; }},
    {"cache_size_max", "size", "Memory limit of all caches together, 1MiB..1TiB. The leader's value applies.",
     [](const Context& at, const Raw& raw, Config& c) { return set_size(at, raw, 1 << 20, c.cache_size_max); },
     [](const Config& c) { return std::to_string(c.cache_size_max); }},
    {"cache_size_each_max", "size", "Memory limit of one cache, from 64KiB. 0: only cache_size_max applies.",
     [](const Context& at, const Raw& raw, Config& c) {
       c.cache_size_each_max = 0;
       return number(at, raw, 0, 0) ? Status() : set_size(at, raw, 64 << 10, c.cache_size_each_max);
     },
     [](const Config& c) { return std::to_string(c.cache_size_each_max); }},
    {"cache_full", "string",
     "Eviction policy. \"error\": a put into a full cache fails. \"evict\": the least recently written entries are "
     "removed.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, one_of(at, raw, {"error", "evict"}));
       c.cache_full = value;
       return {};
     },
     [](const Config& c) { return c.cache_full; }},
    {"kv_size_max", "size", "Memory limit of the eventually consistent key-value store on this node, 1MiB..1TiB.",
     [](const Context& at, const Raw& raw, Config& c) { return set_size(at, raw, 1 << 20, c.kv_size_max); },
     [](const Config& c) { return std::to_string(c.kv_size_max); }},
    {"kv_weight", "integer", "This node's relative share of that store's keys, 0..200. 0: none.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, 200, c.kv_weight); },
     [](const Config& c) { return std::to_string(c.kv_weight); }},
    {"kv_file", "boolean", "Persist that store in <data_dir>/kv/store.db, so that it survives a restart.",
     set_flag<&Config::kv_file>, flag_of<&Config::kv_file>},
    {"session_timeout_ms", "integer", "The locks of a failed node are released after this time, 1000..3600000.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 1000, 3600000, c.session_timeout_ms); },
     [](const Config& c) { return std::to_string(c.session_timeout_ms); }},
    {"rate_limit_db_rps", "integer", "Commits and hql_execute() calls per second on this node. 0: no limit.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, kRateMax, c.rate_limit_db_rps); },
     [](const Config& c) { return std::to_string(c.rate_limit_db_rps); }},
    {"rate_limit_db_burst", "integer", "Burst size of rate_limit_db_rps. 0: the same as the rate.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, kRateMax, c.rate_limit_db_burst); },
     [](const Config& c) { return std::to_string(c.rate_limit_db_burst); }},
    {"rate_limit_cache_rps", "integer",
     "Cache changes, counter changes and messages per second on this node, outside transactions. 0: no limit.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, kRateMax, c.rate_limit_cache_rps); },
     [](const Config& c) { return std::to_string(c.rate_limit_cache_rps); }},
    {"rate_limit_cache_burst", "integer", "Burst size of rate_limit_cache_rps. 0: the same as the rate.",
     [](const Context& at, const Raw& raw, Config& c) {
       return set_int(at, raw, 0, kRateMax, c.rate_limit_cache_burst);
     },
     [](const Config& c) { return std::to_string(c.rate_limit_cache_burst); }},
    {"backup_dir", "path", "Folder for local backups. Empty: <data_dir>/backup.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.backup_dir); },
     [](const Config& c) { return c.backup_dir; }},
    {"backup_cron", "string",
     "Schedule of full backups in UTC: \"sec min hour day month weekday\", or a crontab's five fields. Empty: only on "
     "request.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.backup_cron); },
     [](const Config& c) { return c.backup_cron; }},
    {"backup_keep_days", "integer", "Retention of backups on S3, 1..36500. The newest always stays.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 1, 36500, c.backup_keep_days); },
     [](const Config& c) { return std::to_string(c.backup_keep_days); }},
    {"backup_keep_days_local", "integer", "Retention of backups in backup_dir, 1..36500. The newest always stays.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 1, 36500, c.backup_keep_days_local); },
     [](const Config& c) { return std::to_string(c.backup_keep_days_local); }},
    {"backup_continuous", "boolean", "Also store the Raft log every second, for point-in-time recovery.",
     set_flag<&Config::backup_continuous>, flag_of<&Config::backup_continuous>},
    {"backup_verify_cron", "string", "Schedule of test restores, written like backup_cron.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.backup_verify_cron); },
     [](const Config& c) { return c.backup_verify_cron; }},
    {"backup_restore", "string",
     "What a new cluster restores: latest, latest_or_empty, cluster:<id>, s3:<id>, local:<id>, "
     "time:<2026-12-01T10:00:00Z>, file:<path>, or local:hiqlite for a data directory of Hiqlite. Ignored by a cluster "
     "with data.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.backup_restore); },
     [](const Config& c) { return c.backup_restore; }},
    {"enc_keys", "list", "Encryption keys for backups: [\"name/32 bytes in base64\", ...]. Empty: no encryption.",
     [](const Context& at, const Raw& raw, Config& c) { return set_items(at, raw, c.enc_keys); },
     [](const Config& c) { return std::string(c.enc_keys.empty() ? "" : "***"); }, Secrecy::kSecret},
    {"enc_key_active", "string", "Name of the key for new backups. Empty: the first.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.enc_key_active); },
     [](const Config& c) { return c.enc_key_active; }, Secrecy::kConfidential},
    {"s3_url", "string", "S3 endpoint for backups, \"https://host\" or \"http://host:port/path\".",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_url); },
     [](const Config& c) { return c.s3_url; }},
    {"s3_bucket", "string", "The bucket. It must exist.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_bucket); },
     [](const Config& c) { return c.s3_bucket; }},
    {"s3_prefix", "string", "Folder in the bucket, such as \"prod/app\"; one for each cluster.", set_s3_prefix,
     [](const Config& c) { return c.s3_prefix; }},
    {"s3_region", "string", "Region of the bucket.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_region); },
     [](const Config& c) { return c.s3_region; }},
    {"s3_path_style", "boolean", "true: https://host/bucket. false: https://bucket.host.",
     set_flag<&Config::s3_path_style>, flag_of<&Config::s3_path_style>},
    {"s3_key", "string", "S3 access key. Empty: credentials come from the AWS_* variables or ~/.aws/credentials.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_key); },
     [](const Config& c) { return c.s3_key; }, Secrecy::kConfidential},
    {"s3_secret", "secret", "Secret of s3_key.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_secret); },
     [](const Config& c) { return hidden(c.s3_secret); }},
    {"s3_session_token", "secret", "Session token of a temporary s3_key.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_session_token); },
     [](const Config& c) { return hidden(c.s3_session_token); }},
    {"s3_storage_class", "string", "Storage class of full backups, such as \"STANDARD_IA\". Empty: the default.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_storage_class); },
     [](const Config& c) { return c.s3_storage_class; }},
    {"s3_sse", "string", "Server-side encryption: \"AES256\", \"aws:kms\" or \"aws:kms:dsse\". Empty: the default.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_sse); },
     [](const Config& c) { return c.s3_sse; }},
    {"s3_sse_kms_key_id", "string", "The KMS key of s3_sse, as an id, alias or ARN.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_sse_kms_key_id); },
     [](const Config& c) { return c.s3_sse_kms_key_id; }},
    {"webhook_url", "string", "The leader posts changed rows (change data capture) to this URL.",
     set_url<&Config::webhook_url>, [](const Config& c) { return without_secrets(c.webhook_url); },
     Secrecy::kConfidential},
    {"webhook_db", "string", "The database whose changes are posted. Empty: filename_db.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.webhook_db); },
     [](const Config& c) { return c.webhook_db; }},
    {"webhook_tables", "list", "The tables whose changes are posted. Empty: all.",
     [](const Context& at, const Raw& raw, Config& c) { return set_items(at, raw, c.webhook_tables); },
     [](const Config& c) { return join_texts(c.webhook_tables); }},
    {"webhook_secret", "secret", "Key of the HMAC-SHA256 signature of each post.",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.webhook_secret); },
     [](const Config& c) { return hidden(c.webhook_secret); }},
    {"heartbeat_url", "string",
     "One node calls this URL each minute, while backups are current and all members are healthy.",
     set_url<&Config::heartbeat_url>, [](const Config& c) { return without_secrets(c.heartbeat_url); },
     Secrecy::kConfidential},
    {"slow_log_ms", "integer",
     "A transaction or statement that takes this long goes into hql_slow_log, 1..3600000. If the key is set, it also "
     "goes to standard error. 0: no slow log.",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, 3600000, c.slow_log_ms); },
     [](const Config& c) { return std::to_string(c.slow_log_ms); }},
    {"log_statements", "boolean", "Write statements to standard error of the process that runs them, without values.",
     set_flag<&Config::log_statements>, flag_of<&Config::log_statements>},
    {"audit_log", "path",
     "The file of the audit log. Empty: audit.log in data_dir. \"stderr\": standard error. \"none\": no audit log.",
     set_file<&Config::audit_log>, file_of<&Config::audit_log>},
    {"log_level", "string", "\"error\", \"warn\", \"info\" or \"debug\". Messages go to standard error.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, one_of(at, raw, {"error", "warn", "info", "debug"}));
       c.log_level = value;
       return {};
     },
     [](const Config& c) { return c.log_level; }},
    {"log_format", "string", "\"text\", or \"json\": one object per line, with time, level, pid and message.",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, one_of(at, raw, {"text", "json"}));
       c.log_format = value;
       return {};
     },
     [](const Config& c) { return c.log_format; }},
};

}  // namespace

std::span<const ConfigKey> config_keys() { return kKeys; }

const ConfigKey* find_config_key(std::string_view name) {
  for (const ConfigKey& key : kKeys)
    if (name == key.name) return &key;
  return nullptr;
}

std::string revealed_value(const ConfigKey& key, const Config& config) {
  constexpr std::pair<std::string_view, std::string Config::*> kHidden[] = {
      {"secret_raft", &Config::secret_raft},    {"secret_raft_previous", &Config::secret_raft_previous},
      {"secret_api", &Config::secret_api},      {"secret_api_previous", &Config::secret_api_previous},
      {"api_users", &Config::api_users},        {"tls_key_password", &Config::tls_key_password},
      {"s3_secret", &Config::s3_secret},        {"s3_session_token", &Config::s3_session_token},
      {"webhook_url", &Config::webhook_url},    {"webhook_secret", &Config::webhook_secret},
      {"heartbeat_url", &Config::heartbeat_url}};
  for (const auto& [name, member] : kHidden)
    if (name == key.name) return config.*member;
  return std::string_view(key.name) == "enc_keys" ? join_texts(config.enc_keys) : key.get(config);
}

// A password may stand before the host, and a token anywhere behind it.
std::string without_secrets(const std::string& url) {
  if (url.empty()) return url;
  const std::size_t begin = url.find("//") + 2;
  const std::size_t end = std::min(url.find_first_of("/?#", begin), url.size());
  const std::size_t login = url.rfind('@');
  if (login != std::string::npos && login > end) return url.substr(0, begin) + "***";
  const std::string host =
      login == std::string::npos ? url.substr(begin, end - begin) : "***" + url.substr(login, end - login);
  return url.substr(0, begin) + host + (end < url.size() ? "/***" : "");
}

// In other keys the literal text may be in use: as a folder, or as a prefix in a bucket.
std::string variable_of(const ConfigEntry& entry) {
  constexpr std::string_view kReaders[] = {"secret_raft", "secret_api", "tls_key_password", "enc_keys",
                                           "s3_key",      "s3_secret",  "s3_session_token", "webhook_secret"};
  if (std::find(std::begin(kReaders), std::end(kReaders), entry.name) == std::end(kReaders)) return "";
  const auto* const given = std::get_if<std::string>(&entry.value);
  if (given == nullptr || given->size() < 2 || given->front() != '$') return "";
  std::string name = given->substr(1);
  if (name.front() == '{' && name.back() == '}') name = name.substr(1, name.size() - 2);
  return name.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") == std::string::npos ? name : "";
}

std::string join_nodes(const Config& config) {
  std::string all;
  for (const auto& node : config.nodes)
    all += (all.empty() ? "" : ", ") + std::to_string(node.id.value) + " " + node.raft_addr + " " + node.api_addr;
  return all;
}

base::Micros Config::sync_interval() const { return interval_of(log_sync); }

}  // namespace node
