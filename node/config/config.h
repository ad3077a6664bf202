// The node's configuration: TOML keys at the top or under [hiqlite], each overridable by HQL_<KEY> (ARCHITECTURE 13, docs/reference/sql.md).
// Pure parsing: no file is read here. Value types.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"

namespace node {

struct NodeAddress {
  base::NodeId id;
  std::string raft_addr;  // host:port
  std::string api_addr;   // host:port
};

// The secrets that a running node reloads (server/start/live_secrets.h).
struct RotatingSecrets {
  std::string raft;
  std::string raft_previous;
  std::string api;
  std::string api_previous;
  bool operator==(const RotatingSecrets&) const = default;
};

struct Config {
  std::string
      defaults;  // "hiqlite": its defaults and meanings (node/config/hiqlite_keys.h); "libhiqlite" or empty: ours
  base::NodeId node_id{1};
  std::vector<NodeAddress> nodes;  // empty: the embedded single node, no TCP port
  std::vector<std::string> join;   // host:port of members of a cluster that is there: this node asks them for a place
  bool learner_only = false;       // it has all data and does not vote
  std::string node_id_from;        // "k8s": from the host name
  std::string data_dir = "./hiqlite-data";
  std::string data_group;                  // whose members may read the databases' files; empty: this user alone
  std::string filename_db = "hiqlite.db";  // database of hql_* calls on an unmanaged connection
  std::string secret_raft;
  std::string secret_api;
  std::string secret_raft_previous;  // accepted too, during a rotation
  std::string secret_api_previous;
  std::string secrets_dir;             // a file for each of these four, named like its variable
  std::string secrets_file;            // TOML with the two secrets; empty: they are elsewhere
  std::string api_users_file;          // JSON, the users of the HTTP API; empty: `secret_api` alone logs in
  std::string api_users;               // the same JSON itself; the file wins
  std::string log_sync = "immediate";  // or interval_<ms>, 1..60000
  std::uint64_t wal_size = std::uint64_t{64} << 20;  // bytes of a log segment
  // Bytes of its log that a member of a cluster keeps for the others. Who lacks more copies the databases.
  std::uint64_t log_keep = std::uint64_t{1} << 30;
  int format_max = base::kFormatKnown;  // while this node is a member, the cluster's format does not rise beyond it
  int databases_max = 10000;            // of the cluster; the leader's configuration counts
  int scrub_interval_ms = 7 * 24 * 3600 * 1000;  // every page is read again within it; 0: never
  // Bytes. A checkpoint is begun when the -wal of a database has grown by a quarter of it.
  std::uint64_t wal_file_max = std::uint64_t{16} << 20;
  std::string listen_addr_raft;                           // default: the own address in `nodes`
  std::string listen_addr_api;                            // the same for clients; "none": nobody listens
  std::uint64_t http_body_max = std::uint64_t{64} << 20;  // bytes of one request
  int health_check_delay_secs = 0;                        // for so long after the start /health says yes
  bool api_load_replaces = false;                         // /db/load acts as with ?replace
  bool foreign_keys = false;                              // enforced in the SQL that the node runs for others
  bool sql_functions = true;                              // false: no hql_* under the launcher and on mapped paths
  std::vector<std::string> extensions;                    // of SQLite, for every connection that the node opens
  // TLS (ARCHITECTURE 12). Paths of PEM files; server/start/find_config.cc makes relative ones relative to the configuration file.
  bool tls_auto_certificates = false;  // self-signed ones where no file is named
  std::string tls_raft_key;
  std::string tls_raft_cert;
  std::string tls_api_key;
  std::string tls_api_cert;
  std::string tls_key_password;  // of both keys
  std::string tls_ca;            // who signs the certificates of all nodes
  bool tls_raft_danger_tls_no_verify = false;
  bool tls_api_danger_tls_no_verify = false;
  bool tls_raft_optional = false;
  int election_timeout_ms = 250;
  int heartbeat_ms = 25;
  int read_lease_ms = 50;  // the lowest value among the members counts (node/read/lease_time.h)
  int commit_timeout_ms = 10000;
  int statement_timeout_ms = 30000;
  int transaction_timeout_ms = 0;           // 0: no limit
  int idle_transaction_timeout_ms = 60000;  // 0: no limit
  std::string pipeline = "safe";
  // Caches: what the leader's configuration says counts.
  std::uint64_t cache_size_max = std::uint64_t{256} << 20;  // bytes of all caches
  std::uint64_t cache_size_each_max = 0;                    // of one cache; 0: only the limit of all
  std::string cache_full = "error";                         // or evict
  std::uint64_t kv_size_max = std::uint64_t{256} << 20;     // bytes of the key/value store on this node
  int kv_weight = 100;             // its share of the keys, compared with the other nodes; 0: it keeps none
  bool kv_file = false;            // it keeps them over a restart
  int session_timeout_ms = 10000;  // the locks of a node that is gone are free after this
  // Writes that begin on this node, per second; 0: no limit. A burst of 0 is as large as the rate.
  int rate_limit_db_rps = 0;
  int rate_limit_db_burst = 0;
  int rate_limit_cache_rps = 0;
  int rate_limit_cache_burst = 0;
  // Backups (backup/).
  std::string backup_dir;             // folder; empty: <data_dir>/backup
  std::string backup_cron;            // server/backup/cron.h; empty: only when asked for
  int backup_keep_days = 30;          // on the server
  int backup_keep_days_local = 3;     // in the folder
  bool backup_continuous = false;     // the log is stored as it grows
  std::string backup_verify_cron;     // when the latest state is verified; empty: only when asked for
  std::string backup_restore;         // what a new cluster begins with (server/service/backup/cluster_restore.h)
  std::vector<std::string> enc_keys;  // server/backup/keys.h
  std::string enc_key_active;
  std::string s3_url;  // empty: backups go into the folder only
  std::string s3_bucket;
  std::string s3_prefix;  // of every key; empty, or ends in '/'
  std::string s3_region = "us-east-1";
  bool s3_path_style = true;
  std::string s3_key;
  std::string s3_secret;
  std::string s3_session_token;
  std::string s3_storage_class;  // empty: the bucket's default
  std::string s3_sse;            // server-side encryption; empty: the bucket's default
  std::string s3_sse_kms_key_id;
  // Tells a server which rows have changed (server/changes/webhook.h).
  std::string webhook_url;                  // empty: nobody is told
  std::string webhook_db;                   // empty: filename_db
  std::vector<std::string> webhook_tables;  // empty: all
  std::string webhook_secret;
  std::string heartbeat_url;  // called while backups are current and all members are healthy
  int slow_log_ms = 1000;     // 0: no slow log
  bool log_statements = false;
  std::string audit_log;             // file; empty: <data_dir>/audit.log; "stderr"; "none"
  std::string log_level = "warn";    // error | warn | info | debug
  std::string log_format = "text";   // text | json
  std::string source;                // file name for messages, or "(defaults)"
  std::set<std::string> written;     // keys that `source` gave
  std::set<std::string> overridden;  // keys that HQL_<KEY> of the environment gave
  std::set<std::string> saved;       // keys that FoundValues::saved gave
  // Secrets and saved keys that are neither in `source` nor in HQL_<KEY>: the key, and where it is ("/run/credentials/x/secret_api").
  std::map<std::string, std::string> secret_origins;
  // Reads them again from where they were; blocking, any thread. Empty: no file can change them.
  std::function<base::Result<RotatingSecrets>()> reload_secrets;
  // This configuration without the saved keys (FoundValues::saved); shared by the copies. Null: it has none.
  std::shared_ptr<const Config> unsaved;

  [[nodiscard]] RotatingSecrets rotating_secrets() const {
    return {secret_raft, secret_raft_previous, secret_api, secret_api_previous};
  }
  [[nodiscard]] bool has_login() const { return !secret_api.empty() || !api_users_file.empty() || !api_users.empty(); }
  // The key was set, in whatever place.
  [[nodiscard]] bool given(const std::string& key) const { return written.contains(key) || overridden.contains(key); }
  // The value of the key comes from <data_dir>/server.cluster (server/start/saved_settings.h).
  [[nodiscard]] bool is_saved(const std::string& key) const { return saved.contains(key); }
  // 0: a write counts when it is on the disk. Else it counts when the operating system has it, and is synced so long after.
  [[nodiscard]] base::Micros sync_interval() const;
  // How long a node waits for a peer in everything but the heartbeat of a leader. It does not shrink with the election timeout.
  [[nodiscard]] base::Micros peer_timeout() const;
  // What an acknowledged write can rely on, for people.
  [[nodiscard]] std::string acknowledged_means() const;
  [[nodiscard]] bool raft_tls() const { return tls_auto_certificates || !tls_raft_cert.empty(); }
  [[nodiscard]] bool api_tls() const { return tls_auto_certificates || !tls_api_cert.empty(); }
  [[nodiscard]] bool like_hiqlite() const { return defaults == "hiqlite"; }
  [[nodiscard]] bool in_stateful_set() const { return node_id_from == "k8s"; }
  [[nodiscard]] const NodeAddress* self() const;
  [[nodiscard]] bool lists(base::NodeId id) const;  // in `nodes`
  // majority-less embedded node: no peers
  [[nodiscard]] bool embedded() const { return nodes.size() <= 1 && join.empty(); }
  // A node that is in `nodes`, alone or not, listens on its Raft address.
  [[nodiscard]] bool listens() const { return !nodes.empty(); }
};

using Environment = std::function<std::optional<std::string>(const std::string& name)>;
// A secret that is kept in a file of its own, and the name of that file.
struct FoundSecret {
  std::string text;
  std::string origin;
};
// Looks for a secret that neither the configuration nor the environment has; `config` has all other keys. Nothing: it is nowhere.
using SecretSource =
    std::function<base::Result<std::optional<FoundSecret>>(const Config& config, const std::string& key)>;

// Values from files that the configuration leads to.
struct FoundValues {
  std::string saved;  // JSON with keys that apply unless something else gives them (server/start/saved_settings.h)
  std::string saved_origin;     // its file
  SecretSource in_secrets_dir;  // what it finds wins over everything else
  bool awaits_saved = false;    // the saved keys are not known yet, so the keys are not checked against each other
};

// `text` is TOML, or JSON when it begins with '{'. `source` is named in errors: `node1.toml: nodes[2] "3 host:8100": expected ...`.
// kConfig: unknown keys (with a suggestion), wrong types, values out of range, duplicate ids, own id missing in nodes, weak secrets.
// Errors never quote a secret. One that is written "$NAME" is the value of that variable.
base::Result<Config> parse_config(const std::string& text, const std::string& source, const Environment& environment,
                                  const SecretSource& secrets = {}, const FoundValues& found = {});
// kConfig, with the key that may be meant.
base::Error unknown_key(const std::string& source, const std::string& name);
// Adds the keys of `saved`, as FoundValues has them, to a configuration that was parsed without them. kConfig.
base::Status add_saved_keys(const std::string& saved, const std::string& origin, Config& config);
// Every key with its value as text, secrets as "***"; for hql_config and check-config.
struct ConfigRow {
  std::string key;
  std::string value;
  std::string origin;  // default | <source> | environment
  std::string description;
  std::string type;
  std::string default_value;
};
std::vector<ConfigRow> describe(const Config& config);
// kArgument, naming `what`, for a text that is not "host:port" with a port.
base::Status valid_address(const std::string& what, const std::string& address);
// `text` as a basic string of TOML, with its quotes; JSON reads it as the same text.
std::string toml_string(const std::string& text);
// A commented TOML file for node `id` of a cluster of `count` nodes on this host from `first_port` (generate-config).
std::string generate_config(int id, int count, const std::string& data_dir, int first_port, const std::string& secret);
// The same for node `id` of `hosts`. With `secret_api` it also turns TLS on. Nodes that share a host get the next ports.
std::string generate_config(int id, const std::vector<std::string>& hosts, const std::string& data_dir, int first_port,
                            const std::string& secret_raft, const std::string& secret_api);

}  // namespace node
