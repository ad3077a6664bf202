// See hiqlite_keys.h.
#include "node/config/hiqlite_keys.h"

namespace node {
namespace {

struct Unused {
  const char* key;
  const char* why;
};
// The last four exist only as variables, HQL_<KEY>.
constexpr Unused kUnused[] = {
    {"cache_storage_disk", "caches are always stored on disk"},
    {"insecure_cookie", "the dashboard's cookie is Secure exactly over HTTPS"},
    {"logs_until_snapshot", "log_keep limits the Raft log, in bytes"},
    {"password_dashboard", "the dashboard asks for secret_api, or for a user of api_users_file"},
    {"prepared_statement_cache_capacity", "each connection caches its own statements"},
    {"read_pool_size", "programs read on their own connections, and the API has its own threads"},
    {"sync_immediate", "log_sync sets when the Raft log is synced"},
    {"backup_skip_validation", "backup_restore takes any SQLite file"},
    {"check_wal_integrity", "every start checks the Raft log"},
    {"danger_raft_state_reset", "see docs/operations/disaster-recovery.md"},
    {"split_brain_interval", "nodes compare their clusters at every connection"}};

constexpr char kBackupCron[] = "0 30 2 * * * *";
constexpr int kKeepDaysLocal = 30;
constexpr int kHealthCheckDelaySecs = 30;
constexpr char kEveryInterface[] = "0.0.0.0";

}  // namespace

const char* why_unused(const std::string& key) {
  for (const Unused& unused : kUnused)
    if (key == unused.key) return unused.why;
  return nullptr;
}

// log_sync keeps our default: Hiqlite's acknowledges a write before it is on the disk.
void take_hiqlite_defaults(Config& config) {
  if (!config.given("data_dir")) config.data_dir = kHiqliteDataDir;
  if (!config.given("foreign_keys")) config.foreign_keys = true;
  const auto is_open = [&config](const char* key) { return !config.given(key) && !config.is_saved(key); };
  if (is_open("backup_cron")) config.backup_cron = kBackupCron;
  if (is_open("backup_keep_days_local")) config.backup_keep_days_local = kKeepDaysLocal;
  if (!config.given("health_check_delay_secs")) config.health_check_delay_secs = kHealthCheckDelaySecs;
  if (!config.listens() || config.secret_raft.empty()) return;  // Hiqlite does not start without its secrets
  if (!config.given("listen_addr_raft")) config.listen_addr_raft = kEveryInterface;
  if (!config.given("listen_addr_api")) config.listen_addr_api = kEveryInterface;
}

std::vector<std::string> differences_from_hiqlite(const Config& config) {
  std::vector<std::string> effects;
  if (!config.given("foreign_keys"))
    effects.emplace_back("foreign keys are not enforced, so ON DELETE CASCADE deletes nothing");
  if (!config.given("data_dir")) effects.push_back("data_dir is " + config.data_dir + ", not " + kHiqliteDataDir);
  if (!config.given("backup_cron")) effects.emplace_back("no nightly backup is made");
  if (config.listens() && !config.given("listen_addr_api"))
    effects.emplace_back("the API listens only on its address in `nodes`");
  if (config.in_stateful_set())
    effects.emplace_back("no pod is ready before all run, so the StatefulSet needs podManagementPolicy: Parallel");
  return effects;
}

}  // namespace node
