// Collects and writes metrics; see server/api/admin/metrics.h.
#include "server/api/admin/metrics.h"

#include <sys/resource.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/build_commit.h"
#include "base/os/descriptor_limit.h"
#include "base/os/output.h"
#include "base/text/c_locale.h"
#include "base/text/hex.h"
#include "base/text/utf8.h"
#include "base/version.h"
#include "cache/answers.h"
#include "cache/state.h"
#include "node/key_values.h"
#include "server/api/admin/process.h"
#include "server/http/connection.h"

namespace http {
namespace {

using Labels = std::vector<std::pair<const char*, std::string>>;

// One metric after another; all samples of a metric stand together.
class Page {
 public:
  void gauge(const char* name, const char* help) { begin(name, "gauge", help); }
  void counter(const char* name, const char* help) { begin(name, "counter", help); }
  void add(double value, const Labels& labels = {}, const char* suffix = "") {
    text_ += name_ + suffix;
    char separator = '{';
    for (const auto& [name, content] : labels) {
      text_ += separator + std::string(name) + "=\"" + escaped(content) + "\"";
      separator = ',';
    }
    if (!labels.empty()) text_ += '}';
    text_ += " " + base::general_text(value, 17) + "\n";
  }
  template <class Count>
  void count(Count value, const Labels& labels = {}) {
    add(static_cast<double>(value), labels);
  }
  void begin(const char* name, const char* type, const char* help) {
    name_ = std::string("hiqlite_") + name;
    text_ += "# HELP " + name_ + " " + help + "\n# TYPE " + name_ + " " + type + "\n";
  }
  std::string take() { return std::move(text_); }

 private:
  // Prometheus refuses the whole page if one label is not UTF-8. A byte that is not becomes U+FFFD and two hex digits.
  // So do the three bytes of a U+FFFD in the name: two different names never get the same label.
  static std::string escaped(std::string_view content) {
    constexpr std::string_view kMark = "\xEF\xBF\xBD";
    std::string out;
    while (!content.empty()) {
      const std::size_t size = std::min(base::utf8_prefix(content), content.find(kMark));
      for (const char letter : content.substr(0, size)) {
        if (letter == '"' || letter == '\\' || letter == '\n') out += '\\';
        out += letter == '\n' ? 'n' : letter;
      }
      if (size == content.size()) break;
      out.append(kMark).append(base::hex(base::view_of(content.substr(size, 1))));
      content.remove_prefix(size + 1);
    }
    return out;
  }
  std::string name_;
  std::string text_;
};

void add_node(Page& page, const node::NodeStatus& status, const BackupHealth& backups) {
  page.gauge("build_info", "Always 1; the version and its git commit are labels.");
  page.count(1, {{"version", HQL_VERSION}, {"commit", base::build_commit()}});
  page.gauge("node_id", "This node's id.");
  page.count(status.node_id.value);
  page.gauge("healthy", "1 when the node has a leader with a quorum, has caught up, and can write.");
  page.count(backups.is_ready(status.state) ? 1 : 0);
  page.gauge("role", "1 for the role that this node has.");
  for (const char* const role : {"leader", "follower", "candidate", "learner"})
    page.count(status.role == role ? 1 : 0, {{"role", role}});
  page.gauge("read_lease", "1 for the state of this node's read lease.");
  for (const char* const state : {"held", "idle", "slow", "unavailable"})
    page.count(status.read_lease == state ? 1 : 0, {{"state", state}});
  page.gauge("leader_id", "The leader's id; 0 when none is known.");
  page.count(status.leader_id.value);
  page.gauge("raft_term", "The current Raft term.");
  page.count(status.term.value);
  page.counter("raft_term_changes_total", "Term changes (elections) since this node started.");
  page.count(status.term_changes);
  page.gauge("raft_commit_index", "The last log entry that this node knows to be committed.");
  page.count(status.commit_index.value);
  page.gauge("raft_durable_index", "The last log entry that is on this node's disk.");
  page.count(status.durable_index.value);
  page.gauge("raft_applied_index", "The last log entry that this node has applied.");
  page.count(status.applied_index.value);
  page.gauge("apply_lag_entries", "Committed entries that this node has not applied yet.");
  page.count(status.commit_index.value - std::min(status.commit_index.value, status.applied_index.value));
  page.gauge("log_bytes", "Size of the Raft log on this node's disk.");
  page.count(status.log_bytes);
  page.counter("transactions_total", "Write transactions of the cluster since this node started.");
  page.count(status.transactions);
  page.counter("commands_total", "Changes of caches, counters, locks and messages since this node started.");
  page.count(status.commands);
  page.counter("dropped_log_lines_total", "Log lines that were dropped because standard error did not take them.");
  page.count(base::dropped_lines());
}

void add_members(Page& page, const node::NodeStatus& status) {
  page.gauge("voters", "Members of the cluster that vote.");
  page.count(status.voters);
  page.gauge("voters_reachable", "Voters that this node is connected to, itself included.");
  page.count(status.voters_reachable);
  page.gauge("voters_needed", "Voters that make a quorum.");
  page.count(status.voters_needed);
  page.gauge("losses_survived", "Failure tolerance: how many more voters can fail without quorum loss.");
  page.count(status.survives);
  page.gauge("copies", "Nodes that have every acknowledged write.");
  page.count(status.copies);
  page.gauge("member_reachable", "1 when this node is connected to that member.");
  for (const node::MemberStatus& member : status.members)
    page.count(member.reachable || member.id == status.node_id ? 1 : 0,
               {{"id", std::to_string(member.id.value)}, {"role", member.role}});
  if (status.role != "leader") return;
  page.gauge("member_lag_entries", "Replication lag of a member, in log entries. On the leader only.");
  for (const node::MemberStatus& member : status.members)
    page.count(status.durable_index.value - std::min(status.durable_index.value, member.match.value),
               {{"id", std::to_string(member.id.value)}});
}

// Only the warnings about this node, so that an alert fires once, with the right instance. Then the values behind them.
void add_warnings(Page& page, const Readings& readings, const std::vector<Warning>& warnings) {
  const node::NodeStatus& status = readings.status;
  page.gauge("warning",
             "1 while the status has a warning of that kind about this node; backup_behind: about any node.");
  for (const std::string& kind : Warnings::kinds()) {
    const auto fits = [&](const Warning& each) {
      return each.kind == kind && (each.node == status.node_id || kind == kBackupBehind);
    };
    page.count(std::any_of(warnings.begin(), warnings.end(), fits) ? 1 : 0, {{"kind", kind}});
  }
  page.gauge("log_sync_seconds", "Median time of the last syncs of the Raft log; 0: too few in two minutes.");
  page.add(static_cast<double>(status.sync_time.value_or(0)) / base::kSecond);
  page.gauge("member_round_trip_seconds", "Median time of the last round trips to a connected node; 0 to itself.");
  page.add(0, {{"id", std::to_string(status.node_id.value)}});
  for (const auto& [id, time] : readings.round_trips)
    page.add(static_cast<double>(time) / base::kSecond, {{"id", std::to_string(id.value)}});
  page.gauge("certificate_expiry_timestamp_seconds",
             "When the first certificate from this node's TLS files expires; 0: it has no such files.");
  const auto first = std::min_element(readings.certificates.begin(), readings.certificates.end(),
                                      [](const auto& one, const auto& other) { return one.at < other.at; });
  page.count(first == readings.certificates.end() ? 0 : first->at / base::kSecond);
}

void add_databases(Page& page, const node::NodeStatus& status) {
  page.gauge("databases", "Databases of the cluster.");
  page.count(status.database_count);
  page.gauge("database_pages", "Pages of a database. Only the first hundred databases, and those that have stopped.");
  for (const node::DatabaseStatus& database : status.databases)
    page.count(database.image.page_count, {{"db", database.name}});
  page.counter("database_commit_waits_total",
               "Transactions of this node that could have shared a commit, but had to wait for it. Not counted with "
               "pipeline=off.");
  for (const node::DatabaseStatus& database : status.databases)
    page.count(database.image.commit_waits, {{"db", database.name}});
  page.gauge("database_ok", "0 when a database of this node has stopped; hql_databases says why.");
  for (const node::DatabaseStatus& database : status.databases)
    page.count(database.image.state == pages::ImageState::kOk ? 1 : 0, {{"db", database.name}});
}

void add_shared(Page& page, node::Node& node) {
  const std::shared_ptr<cache::State> state = node.shared();
  std::vector<cache::CacheInfo> caches = state->caches().list();
  std::erase_if(caches, [](const cache::CacheInfo& each) { return cache::is_answers(each.name); });
  const auto each = [&](const char* name, const char* type, const char* help, auto value) {
    page.begin(name, type, help);
    for (const cache::CacheInfo& cache : caches) page.count(value(cache), {{"cache", cache.name}});
  };
  each("cache_entries", "gauge", "Entries of a cache.", [](const cache::CacheInfo& cache) { return cache.entries; });
  each("cache_bytes", "gauge", "Size of a cache.", [](const cache::CacheInfo& cache) { return cache.bytes; });
  each("cache_hits_total", "counter", "Cache hits on this node.",
       [](const cache::CacheInfo& cache) { return cache.hits; });
  each("cache_misses_total", "counter", "Cache misses on this node.",
       [](const cache::CacheInfo& cache) { return cache.misses; });
  page.counter("commands_failed_total",
               "Cache, counter and message commands that failed when their transaction committed.");
  page.count(node.failed_commands());
  const std::vector<cache::LockInfo> locks = state->locks().list();
  std::size_t waiting = 0;
  for (const cache::LockInfo& lock : locks) waiting += lock.queue.size();
  page.gauge("locks_held", "Distributed locks that are held.");
  page.count(locks.size());
  page.gauge("locks_waiting", "Connections that wait for a lock.");
  page.count(waiting);
}

// Nothing where it is not used.
void add_key_values(Page& page, node::Node& node) {
  const std::optional<kv::Status> status = node.key_values().status();
  if (!status) return;
  page.gauge("kv_entries",
             "Keys of the eventually consistent store on this node. The kv metrics appear after its first use.");
  page.count(status->entries);
  page.gauge("kv_bytes", "Size of these keys, with tombstones.");
  page.count(status->bytes);
  page.gauge("kv_whole", "1 when anti-entropy has synchronised this node with all others.");
  page.count(status->whole ? 1 : 0);
  page.gauge("kv_hints", "Entries that this node holds for other nodes (hinted handoff).");
  page.count(status->hints);
  page.counter("kv_repaired_total", "Entries that anti-entropy repaired.");
  page.count(status->repaired);
}

void add_http(Page& page, const Server& server) {
  const Counts& counts = server.counts();
  page.gauge("http_connections", "Open connections of HTTP clients.");
  page.count(server.connections());
  page.counter("http_connections_total", "Connections of HTTP clients since the start.");
  page.count(counts.connections);
  page.counter("http_refused_total", "Requests that the server itself refused: syntax, limits, login, unknown paths.");
  page.count(counts.refused);
  page.counter("http_strangers_closed_total", "Unauthenticated connections that were closed to make room for others.");
  page.count(counts.gave_way);
  page.begin("http_request_seconds", "histogram", "Latency from a complete request to the end of its response.");
  const auto seconds = [](base::Micros time) { return static_cast<double>(time) / base::kSecond; };
  const std::uint64_t all = counts.answers.each([&](base::Micros step, std::uint64_t within) {
    page.add(static_cast<double>(within), {{"le", base::general_text(seconds(step), 6)}}, "_bucket");
  });
  page.add(static_cast<double>(all), {{"le", "+Inf"}}, "_bucket");
  page.add(seconds(counts.answers.sum()), {}, "_sum");
  page.add(static_cast<double>(all), {}, "_count");
}

// The first users have a label of their own, all others share one.
void add_users(Page& page, const Server& server) {
  constexpr std::size_t kLabelsMax = 100;
  std::vector<std::pair<std::string, Account::Used>> all;
  for (const auto& account : server.login().accounts().all()) {
    const Account::Used used = account->used();
    if (all.size() < kLabelsMax) {
      all.emplace_back(account->name(), used);
      continue;
    }
    if (all.size() == kLabelsMax) all.emplace_back("(others)", Account::Used{});
    Account::Used& others = all.back().second;
    others.requests += used.requests;
    others.refused += used.refused;
    others.statements += used.statements;
    others.rows += used.rows;
    others.bytes += used.bytes;
    others.time += used.time;
  }
  const auto each = [&](const char* name, const char* help, auto value) {
    page.counter(name, help);
    for (const auto& [user, used] : all) page.add(value(used), {{"user", user}});
  };
  const auto number = [](auto count) { return static_cast<double>(count); };
  each("http_user_requests_total", "Accepted requests of a user.",
       [&](const auto& used) { return number(used.requests); });
  each("http_user_refused_total", "Requests of a user that were refused: no permission, or over a limit.",
       [&](const auto& used) { return number(used.refused); });
  each("http_user_statements_total", "SQL statements of a user.",
       [&](const auto& used) { return number(used.statements); });
  each("http_user_rows_total", "Rows that a user was sent.", [&](const auto& used) { return number(used.rows); });
  each("http_user_bytes_total", "Bytes that a user was sent.", [&](const auto& used) { return number(used.bytes); });
  each("http_user_seconds_total", "Time that the requests of a user took.",
       [&](const auto& used) { return number(used.time) / base::kSecond; });
}

// Of the whole process: an embedded node shares it with its host.
void add_process(Page& page) {
  if (const std::uint64_t bytes = resident_bytes(); bytes > 0) {
    page.gauge("process_resident_memory_bytes", "Memory of the process, its host program included.");
    page.count(bytes);
  }
  page.gauge("process_open_fds", "Open file descriptors of the process.");
  page.count(base::open_descriptors().value_or(std::vector<int>()).size());
  page.gauge("process_max_fds", "The process's limit of file descriptors.");
  page.count(base::descriptor_limit());
  page.counter("process_cpu_seconds_total", "CPU time of the process.");
  page.add(processor_seconds());
}

void add_backups(Page& page, const BackupHealth& backups) {
  page.gauge("backup_failing", "1 while this node has a backup alarm; backup.error in /status says why.");
  page.count(backups.failing ? 1 : 0);
  page.gauge("backup_last_success_timestamp_seconds", "When this node last made a backup; 0: not since it started.");
  page.add(static_cast<double>(backups.last_at) / base::kSecond);
  page.gauge("backup_last_verified_timestamp_seconds",
             "When this node last verified the latest state; 0: not since it started.");
  page.add(static_cast<double>(backups.verified_at) / base::kSecond);
  const auto& targets = backups.targets;
  if (!targets.empty())
    page.gauge("backup_restorable_timestamp_seconds",
               "The latest time that point-in-time recovery reaches; 0: no restore works.");
  for (const TargetHealth& each : targets)
    page.add(static_cast<double>(each.restorable_at) / base::kSecond, {{"target", each.name}});
  if (std::any_of(targets.begin(), targets.end(), [](const TargetHealth& each) { return each.lag.has_value(); }))
    page.gauge("backup_restorable_lag_seconds",
               "Age of the oldest commit that a restore would lack (RPO); 0: none. On the node that stores the log.");
  for (const TargetHealth& each : targets)
    if (each.lag) page.add(static_cast<double>(*each.lag) / base::kSecond, {{"target", each.name}});
  if (!backups.log_lag) return;
  page.gauge("backup_log_lag_seconds",
             "Time since continuous backup last had the entire log. On a node that stores the log.");
  page.add(static_cast<double>(*backups.log_lag) / base::kSecond);
}

}  // namespace

std::string metrics_text(node::Node& node, const Server& server, const Warnings& warnings) {
  const Readings readings = warnings.read();
  const node::NodeStatus& status = readings.status;
  Page page;
  add_node(page, status, readings.backups);
  add_members(page, status);
  add_warnings(page, readings, warnings.all(readings));
  add_databases(page, status);
  add_shared(page, node);
  add_key_values(page, node);
  add_backups(page, readings.backups);
  add_http(page, server);
  add_users(page, server);
  add_process(page);
  return page.take();
}

}  // namespace http
