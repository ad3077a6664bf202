// See config_keys.h.
#include "node/config/config_keys.h"

#include <algorithm>
#include <charconv>

#include "pages/tx.h"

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

constexpr std::int64_t kRateMax = 100'000'000;

// Of "interval_<ms>", within its range; 0: it is something else.
base::Micros interval_of(const std::string& value) {
  constexpr std::string_view kPrefix = "interval_";
  constexpr int kMillisecondsMax = 60000;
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

const ConfigKey kKeys[] = {
    {"node_id", "this node's number in `nodes`, 1..65535",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(id, number(at, raw, 1, 65535));
       c.node_id = base::NodeId(static_cast<std::uint64_t>(id));
       return {};
     },
     [](const Config& c) { return std::to_string(c.node_id.value); }},
    {"nodes",
     "all nodes of the first start, the same list on each: [\"id raft_host:port api_host:port\", ...]; empty: one "
     "embedded node",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(nodes, node_list(at, raw));
       c.nodes = nodes;
       return {};
     },
     join_nodes},
    {"join",
     "addresses of members of a cluster that is there, [\"host:port\", ...]: a new node asks them for a place; its own "
     "address stands in `nodes`",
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
    {"learner_only", "true: this node has all data and does not vote", set_flag<&Config::learner_only>,
     flag_of<&Config::learner_only>},
    {"node_id_from", "k8s: node_id is the number at the end of the host name plus 1, as in a StatefulSet; else empty",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, one_of(at, raw, {"", "k8s"}));
       c.node_id_from = value;
       return {};
     },
     [](const Config& c) { return c.node_id_from; }},
    {"data_dir", "directory of this node's files, one node each; a relative one is beside this file",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.data_dir));
       if (c.data_dir.find('\0') != std::string::npos) return at.error("no path holds a zero byte");
       return c.data_dir.empty() ? Status(at.error("must not be empty")) : Status();
     },
     [](const Config& c) { return c.data_dir; }},
    {"data_group",
     "name or number of a group whose members may read the databases as plain files; empty: the node's own user alone",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.data_group); },
     [](const Config& c) { return c.data_group; }},
    {"filename_db", "database of hql_* calls on a connection that has no replicated database",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.filename_db));
       const Status valid = pages::valid_database_name(c.filename_db);
       return valid ? valid : Status(at.error(valid.error().message));
     },
     [](const Config& c) { return c.filename_db; }},
    {"secret_raft",
     "shared by all nodes; a cluster of more than one needs it, and so does listening on anything but loopback",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, secret(at, raw));
       c.secret_raft = value;
       return {};
     },
     [](const Config& c) { return hidden(c.secret_raft); }},
    {"secret_api",
     "clients of the API address log in with it; without it only programs of this machine reach that address",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, secret(at, raw));
       c.secret_api = value;
       return {};
     },
     [](const Config& c) { return hidden(c.secret_api); }},
    {"secrets_file",
     "a TOML file that only the node's own user can read, with secret_raft and secret_api; a relative one is beside "
     "this file; systemd credentials of these names are found without it",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.secrets_file); },
     [](const Config& c) { return c.secrets_file; }},
    {"api_users_file",
     "a JSON file with the users of the API address, as rqlite's -auth has it; a relative one is beside this file; "
     "empty: secret_api alone logs in",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.api_users_file); },
     [](const Config& c) { return c.api_users_file; }},
    {"log_sync",
     "immediate: acknowledged means on disk on a quorum; interval_<ms> (1..60000): in memory on a quorum, on disk so "
     "much later",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.log_sync));
       if (c.log_sync == "immediate" || interval_of(c.log_sync) > 0) return {};
       return at.error(
           "\"" + c.log_sync +
           "\" is neither \"immediate\" nor \"interval_<ms>\" with 1 to 60000 milliseconds, as in \"interval_200\"");
     },
     [](const Config& c) { return c.log_sync; }},
    {"wal_size",
     "bytes of one log segment at most, 64 KiB .. 1 GiB; \"64MiB\" is understood; segments start at 4 MiB, grow with "
     "what is written, and stay small on a small volume",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(size, byte_count(at, raw, 64 << 10, 1 << 30));
       c.wal_size = static_cast<std::uint64_t>(size) / 4096 * 4096;
       return {};
     },
     [](const Config& c) { return std::to_string(c.wal_size); }},
    {"log_keep",
     "bytes of its log that a member of a cluster keeps for the others, 1 MiB .. 1 TiB; \"1GiB\" is understood; a node "
     "that lacks more copies the databases; the log never keeps more than a third of the space that its volume has for "
     "it",
     [](const Context& at, const Raw& raw, Config& c) { return set_size(at, raw, 1 << 20, c.log_keep); },
     [](const Config& c) { return std::to_string(c.log_keep); }},
    {"databases_max",
     "so many databases a cluster may have, 1..16000; the leader refuses a new name beyond it, those that exist go on",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 1, 16000, c.databases_max); },
     [](const Config& c) { return std::to_string(c.databases_max); }},
    {"scrub_interval_ms",
     "every page of every database is read again and checked within this time, 1000..2000000000; 0: never; a database "
     "whose disk has changed bytes is mended from the other nodes",
     [](const Context& at, const Raw& raw, Config& c) {
       c.scrub_interval_ms = 0;
       return number(at, raw, 0, 0) ? Status() : set_int(at, raw, 1000, 2000000000, c.scrub_interval_ms);
     },
     [](const Config& c) { return std::to_string(c.scrub_interval_ms); }},
    {"wal_file_max",
     "bytes that the -wal file of a database may have, 1 MiB .. 4 GiB, as long as no reader keeps an old state; "
     "\"16MiB\" is understood",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(size, byte_count(at, raw, 1 << 20, std::int64_t{4} << 30));
       c.wal_file_max = static_cast<std::uint64_t>(size);
       return {};
     },
     [](const Config& c) { return std::to_string(c.wal_file_max); }},
    {"listen_addr_raft", "host:port to listen on for nodes; default: the own Raft address in `nodes`",
     [](const Context& at, const Raw& raw, Config& c) { return set_address(at, raw, c.listen_addr_raft); },
     [](const Config& c) { return c.listen_addr_raft; }},
    {"listen_addr_api",
     "host:port to listen on for clients (HTTP); default: the own API address in `nodes`; none: nobody listens",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.listen_addr_api));
       return c.listen_addr_api == "none" ? Status() : set_address(at, raw, c.listen_addr_api);
     },
     [](const Config& c) { return c.listen_addr_api; }},
    {"http_body_max", "bytes that the body of an HTTP request may have, 64 KiB .. 1 GiB; \"64MiB\" is understood",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(size, byte_count(at, raw, 64 << 10, 1 << 30));
       c.http_body_max = static_cast<std::uint64_t>(size);
       return {};
     },
     [](const Config& c) { return std::to_string(c.http_body_max); }},
    {"tls_auto_certificates",
     "true: TLS between nodes and for clients, with certificates that each node makes at its start; files that are "
     "named below go first",
     set_flag<&Config::tls_auto_certificates>, flag_of<&Config::tls_auto_certificates>},
    {"tls_raft_key", "file with the private key for TLS between nodes (PEM); read again when it changes",
     set_file<&Config::tls_raft_key>, file_of<&Config::tls_raft_key>},
    {"tls_raft_cert", "file with the certificate of tls_raft_key, and those between it and its authority",
     set_file<&Config::tls_raft_cert>, file_of<&Config::tls_raft_cert>},
    {"tls_api_key", "file with the private key for clients (HTTPS); read again when it changes",
     set_file<&Config::tls_api_key>, file_of<&Config::tls_api_key>},
    {"tls_api_cert", "file with the certificate of tls_api_key, and those between it and its authority",
     set_file<&Config::tls_api_cert>, file_of<&Config::tls_api_cert>},
    {"tls_key_password", "password of tls_raft_key and tls_api_key; empty: they have none",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.tls_key_password); },
     [](const Config& c) { return hidden(c.tls_key_password); }},
    {"tls_ca",
     "file with the authorities that sign the certificates of the nodes: each node then asks the other for one; empty: "
     "the authorities of this machine decide",
     set_file<&Config::tls_ca>, file_of<&Config::tls_ca>},
    {"tls_raft_danger_tls_no_verify",
     "true: the certificates of other nodes may be anybody's; secret_raft still counts",
     set_flag<&Config::tls_raft_danger_tls_no_verify>, flag_of<&Config::tls_raft_danger_tls_no_verify>},
    {"tls_api_danger_tls_no_verify",
     "taken from configurations of hiqlite, without effect: no node is a client of another",
     set_flag<&Config::tls_api_danger_tls_no_verify>, flag_of<&Config::tls_api_danger_tls_no_verify>},
    {"tls_raft_optional", "true: nodes without TLS are accepted too, while a cluster changes to it",
     set_flag<&Config::tls_raft_optional>, flag_of<&Config::tls_raft_optional>},
    {"election_timeout_ms", "a follower that hears nothing for this long (up to twice) campaigns, 50..60000",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 50, 60000, c.election_timeout_ms); },
     [](const Config& c) { return std::to_string(c.election_timeout_ms); }},
    {"heartbeat_ms", "interval of the leader's heartbeats, 5..10000, at most a third of election_timeout_ms",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 5, 10000, c.heartbeat_ms); },
     [](const Config& c) { return std::to_string(c.heartbeat_ms); }},
    {"commit_timeout_ms", "how long a write waits for its quorum, 10..3600000",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 10, 3600000, c.commit_timeout_ms); },
     [](const Config& c) { return std::to_string(c.commit_timeout_ms); }},
    {"statement_timeout_ms", "a forwarded statement that runs longer is interrupted, 10..3600000",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 10, 3600000, c.statement_timeout_ms); },
     [](const Config& c) { return std::to_string(c.statement_timeout_ms); }},
    {"transaction_timeout_ms",
     "an open write transaction that lasts longer, while others wait to write, is not committed; 10..3600000, 0: no "
     "limit",
     [](const Context& at, const Raw& raw, Config& c) {
       c.transaction_timeout_ms = 0;
       return number(at, raw, 0, 0) ? Status() : set_int(at, raw, 10, 3600000, c.transaction_timeout_ms);
     },
     [](const Config& c) { return std::to_string(c.transaction_timeout_ms); }},
    {"cache_size_max",
     "bytes of all caches together, 1 MiB .. 1 TiB; \"256MiB\" is understood; the leader's value counts",
     [](const Context& at, const Raw& raw, Config& c) { return set_size(at, raw, 1 << 20, c.cache_size_max); },
     [](const Config& c) { return std::to_string(c.cache_size_max); }},
    {"cache_size_each_max", "bytes of one cache, from 64 KiB; 0: only the limit of all",
     [](const Context& at, const Raw& raw, Config& c) {
       c.cache_size_each_max = 0;
       return number(at, raw, 0, 0) ? Status() : set_size(at, raw, 64 << 10, c.cache_size_each_max);
     },
     [](const Config& c) { return std::to_string(c.cache_size_each_max); }},
    {"cache_full", "error: a put into a full cache fails; evict: it removes what was written longest ago",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, one_of(at, raw, {"error", "evict"}));
       c.cache_full = value;
       return {};
     },
     [](const Config& c) { return c.cache_full; }},
    {"kv_size_max", "bytes of the key/value store (hql_kv_put) on this node, 1 MiB .. 1 TiB; \"256MiB\" is understood",
     [](const Context& at, const Raw& raw, Config& c) { return set_size(at, raw, 1 << 20, c.kv_size_max); },
     [](const Config& c) { return std::to_string(c.kv_size_max); }},
    {"kv_weight",
     "share of the keys of that store that this node keeps, compared with the other nodes, 0..200; 0: it keeps none",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, 200, c.kv_weight); },
     [](const Config& c) { return std::to_string(c.kv_weight); }},
    {"kv_file", "true: that store is also in the file kv/store.db of data_dir, and is there again after a restart",
     set_flag<&Config::kv_file>, flag_of<&Config::kv_file>},
    {"session_timeout_ms", "the locks of a node that is gone are free after this, 1000..3600000",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 1000, 3600000, c.session_timeout_ms); },
     [](const Config& c) { return std::to_string(c.session_timeout_ms); }},
    {"rate_limit_db_rps", "write transactions and hql_execute() calls of this node per second; more wait; 0: no limit",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, kRateMax, c.rate_limit_db_rps); },
     [](const Config& c) { return std::to_string(c.rate_limit_db_rps); }},
    {"rate_limit_db_burst", "so many of them at once after a pause; 0: as many as in a second",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, kRateMax, c.rate_limit_db_burst); },
     [](const Config& c) { return std::to_string(c.rate_limit_db_burst); }},
    {"rate_limit_cache_rps", "changes of caches, counters, locks and messages by this node per second; 0: no limit",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 0, kRateMax, c.rate_limit_cache_rps); },
     [](const Config& c) { return std::to_string(c.rate_limit_cache_rps); }},
    {"rate_limit_cache_burst", "so many of them at once after a pause; 0: as many as in a second",
     [](const Context& at, const Raw& raw, Config& c) {
       return set_int(at, raw, 0, kRateMax, c.rate_limit_cache_burst);
     },
     [](const Config& c) { return std::to_string(c.rate_limit_cache_burst); }},
    {"backup_dir", "folder for backups on this machine; empty: <data_dir>/backup",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.backup_dir); },
     [](const Config& c) { return c.backup_dir; }},
    {"backup_cron",
     "when backups are made: \"sec min hour day month weekday\" in UTC, as in \"0 30 2 * * *\" for every night at "
     "02:30; "
     "empty: only when asked for",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.backup_cron); },
     [](const Config& c) { return c.backup_cron; }},
    {"backup_keep_days", "backups on the S3 server are removed after so many days, 1..36500; the newest one stays",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 1, 36500, c.backup_keep_days); },
     [](const Config& c) { return std::to_string(c.backup_keep_days); }},
    {"backup_keep_days_local", "the same for those in backup_dir",
     [](const Context& at, const Raw& raw, Config& c) { return set_int(at, raw, 1, 36500, c.backup_keep_days_local); },
     [](const Config& c) { return std::to_string(c.backup_keep_days_local); }},
    {"backup_continuous",
     "true: the log is stored besides, every second, so that a restore can go to any moment since the last backup",
     set_flag<&Config::backup_continuous>, flag_of<&Config::backup_continuous>},
    {"backup_verify_cron", "when the latest state is restored for a test and checked; written like backup_cron",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.backup_verify_cron); },
     [](const Config& c) { return c.backup_verify_cron; }},
    {"backup_restore",
     "a new cluster begins with the databases of a backup: latest, latest_or_empty, cluster:<id>, s3:<id>, local:<id>, "
     "time:<2026-12-01T10:00:00Z>, "
     "or file:<SQLite file> for "
     "filename_db; one that has databases is left as it is",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.backup_restore); },
     [](const Config& c) { return c.backup_restore; }},
    {"enc_keys", "backups are encrypted with one of these: [\"name/32 bytes in base64\", ...]; empty: they are not",
     [](const Context& at, const Raw& raw, Config& c) { return set_items(at, raw, c.enc_keys); },
     [](const Config& c) { return std::string(c.enc_keys.empty() ? "" : "***"); }},
    {"enc_key_active", "name of the key for new backups; empty: the first one",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.enc_key_active); },
     [](const Config& c) { return c.enc_key_active; }},
    {"s3_url", "S3 server for backups, \"https://host\" or \"http://host:port\"; empty: they stay on this machine",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_url); },
     [](const Config& c) { return c.s3_url; }},
    {"s3_bucket", "bucket for backups",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_bucket); },
     [](const Config& c) { return c.s3_bucket; }},
    {"s3_prefix", "folder in the bucket, such as \"prod/app\"; empty: the top of the bucket", set_s3_prefix,
     [](const Config& c) { return c.s3_prefix; }},
    {"s3_region", "region of the bucket",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_region); },
     [](const Config& c) { return c.s3_region; }},
    {"s3_path_style", "true: https://host/bucket; false: https://bucket.host", set_flag<&Config::s3_path_style>,
     flag_of<&Config::s3_path_style>},
    {"s3_key", "access key of the S3 server; empty: the AWS_* variables or ~/.aws/credentials give the credentials",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_key); },
     [](const Config& c) { return c.s3_key; }},
    {"s3_secret", "its secret",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_secret); },
     [](const Config& c) { return hidden(c.s3_secret); }},
    {"s3_session_token", "its session token, if the key is temporary",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.s3_session_token); },
     [](const Config& c) { return hidden(c.s3_session_token); }},
    {"webhook_url",
     "the leader posts the rows that have changed to this address, \"https://host/path\"; empty: nobody is told",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_TRY(set_text(at, raw, c.webhook_url));
       const std::string& url = c.webhook_url;
       if (url.empty() || url.starts_with("http://") || url.starts_with("https://")) return {};
       return at.error("expected an address that begins with http:// or https://");
     },
     [](const Config& c) { return without_secrets(c.webhook_url); }},
    {"webhook_db", "the database whose changes are posted; empty: filename_db",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.webhook_db); },
     [](const Config& c) { return c.webhook_db; }},
    {"webhook_tables", "only these tables, [\"orders\", ...]; empty: all",
     [](const Context& at, const Raw& raw, Config& c) { return set_items(at, raw, c.webhook_tables); },
     [](const Config& c) { return join_texts(c.webhook_tables); }},
    {"webhook_secret", "signs what is posted (HMAC-SHA256), so that the server knows who has sent it",
     [](const Context& at, const Raw& raw, Config& c) { return set_text(at, raw, c.webhook_secret); },
     [](const Config& c) { return hidden(c.webhook_secret); }},
    {"log_level", "error, warn, info or debug; messages go to standard error",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, one_of(at, raw, {"error", "warn", "info", "debug"}));
       c.log_level = value;
       return {};
     },
     [](const Config& c) { return c.log_level; }},
    {"log_format", "text, or json: one object on each line, with time, level, pid and message",
     [](const Context& at, const Raw& raw, Config& c) -> Status {
       HQL_ASSIGN(value, one_of(at, raw, {"text", "json"}));
       c.log_format = value;
       return {};
     },
     [](const Config& c) { return c.log_format; }},
};

}  // namespace

std::span<const ConfigKey> config_keys() { return kKeys; }

std::string join_nodes(const Config& config) {
  std::string all;
  for (const auto& node : config.nodes)
    all += (all.empty() ? "" : ", ") + std::to_string(node.id.value) + " " + node.raft_addr + " " + node.api_addr;
  return all;
}

base::Micros Config::sync_interval() const { return interval_of(log_sync); }

}  // namespace node
