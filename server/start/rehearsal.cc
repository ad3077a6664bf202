// See rehearsal.h.
#include "server/start/rehearsal.h"

#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <utility>

#include "base/error_facts.h"
#include "base/os/file_owner.h"
#include "base/os/mounts.h"
#include "base/os/posix_env.h"
#include "net/listener.h"
#include "node/storage/data_dir.h"
#include "server/backup/store/store.h"
#include "server/http/auth/users_file.h"
#include "server/mark.h"
#include "server/service/backup/cluster_restore.h"
#include "server/start/config_line.h"
#include "server/start/data_dir_access.h"
#include "server/start/hiqlite_data.h"
#include "server/start/inputs.h"
#include "server/start/own_name.h"

namespace server {
namespace {

using base::Code;
using base::Status;

bool exists(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

// Root checks the configuration of a service, whose directory is rightly another user's.
Status check_data_dir(const node::Config& config, Findings& found) {
  const auto owner = base::owner_of(config.data_dir);
  if (owner && owner->user != 0 && owner->user != ::geteuid()) {
    found.warnings.push_back("data_dir \"" + config.data_dir + "\" belongs to user id " + std::to_string(owner->user) +
                             "; run check-config as that user to check what the node may read and write");
    if (::geteuid() != 0) return {};
  } else {
    HQL_TRY(check_writable("data_dir", config.data_dir));
    if (!owner) return {};
    HQL_TRY(check_owner(config.data_dir));
  }
  return node::check_identity(base::posix_env(), config);
}

void check_users(const node::Config& config, Findings& found) {
  std::vector<std::string> told;
  const http::UsersFile users(config.api_users_file, [&told](const std::string& what) { told.push_back(what); });
  // An error inside that file names its own line.
  const char* const key = ::access(config.api_users_file.c_str(), R_OK) == 0 ? "" : "api_users_file";
  if (!users.trouble().empty())
    return found.errors.push_back(base::with_facts({Code::kConfig, users.trouble()}, {.key = key}));
  found.warnings.insert(found.warnings.end(), told.begin(), told.end());
}

// The files of a cluster are often checked in one place. So an address that this machine cannot use is an error only for a node
// that has its data here. A node starts without its HTTP address, and tries it again.
void check_listeners(const node::Config& config, Findings& found) {
  const bool lives_here = ::access((config.data_dir + "/id").c_str(), R_OK) == 0;
  const bool may_run =
      lives_here ? !is_vacant(config.data_dir) : exists(config.data_dir) && !base::is_own(config.data_dir);
  const auto check = [&](const std::string& address, const std::string& key, net::Reach reach) {
    if (address.empty()) return;
    const Status usable = net::check_listener(address, key, reach, may_run ? net::Port::kAny : net::Port::kGiven);
    if (usable) return;
    if (usable.error().code != Code::kAddress || (lives_here && key == "listen_addr_raft"))
      return found.errors.push_back(usable.error());
    found.warnings.push_back(usable.error().message);
  };
  check(raft_listen_address(config), "listen_addr_raft",
        config.secret_raft.empty() ? net::Reach::kLoopbackOnly : net::Reach::kAnywhere);
  check(api_listen_address(config), "listen_addr_api", net::Reach::kAnywhere);
}

// The start finds this out when it changes the group of its files (set_access()).
Status check_membership(const node::Config& config, gid_t group) {
  if (::geteuid() == 0 || ::getegid() == group || ::group_member(group) != 0) return {};
  struct stat info {};
  if (::stat(config.data_dir.c_str(), &info) == 0 && (info.st_gid == group || info.st_uid != ::geteuid())) return {};
  return base::key_error(
      Code::kPermission, "data_group",
      ": cannot give the databases to \"" + config.data_group + "\"; this process's user must be a member");
}

Status find_on_server(const node::Config& config, const backup::Settings& settings) {
  backup::S3Place place = backup::s3_place(config);
  place.patience = backup::Patience::kShort;
  HQL_ASSIGN(server, backup::open_s3(base::posix_env(), std::move(place)));
  HQL_TRY(find_restore_source(*settings.restore, *server, settings.keys));
  return {};
}

Status find_in_folder(const node::Config& config, const backup::Settings& settings, Findings& found) {
  const std::string folder = backup::backup_folder(config);
  // A listing would create the folder.
  if (settings.restore->file.empty() && !exists(folder))
    return settings.restore->or_empty ? base::check_mounted(folder)
                                      : base::make_error(Code::kNotFound, "there is no folder " + folder);
  HQL_TRY(find_restore_source(*settings.restore, *backup::open_folder(base::posix_env(), folder), settings.keys));
  const Status mounted = base::check_mounted(folder);
  if (!mounted && settings.restore->file.empty())
    found.warnings.push_back("backup_restore: newer backups may be missing: " + mounted.error().message);
  return {};
}

void check_restore(const node::Config& config, const backup::Settings& settings, Findings& found) {
  if (!settings.restore || takes_over_hiqlite(config)) return;
  const bool on_server = !config.s3_url.empty() && !settings.restore->local && settings.restore->file.empty();
  Status there;
  const std::atomic<bool> never{false};
  if (const auto old = find_hiqlite_backup(config, *settings.restore, settings.keys, never); !old || *old) {
    if (!old) there = old.error();
  } else {
    there = on_server ? find_on_server(config, settings) : find_in_folder(config, settings, found);
  }
  if (there) return;
  const std::string text = "backup_restore = \"" + config.backup_restore + "\": " + there.error().message;
  // One node's file or folder is enough for a cluster. A node that has run before may have data, and then ignores the key.
  const bool needed = (on_server || config.embedded()) && !exists(config.data_dir + "/id");
  if (needed) return found.errors.push_back(base::with_facts({Code::kConfig, text}, {.key = "backup_restore"}));
  found.warnings.push_back(text);
}

void check_inputs(const node::Config& config, Findings& found) {
  const auto inputs = read_inputs(config);
  if (!inputs) return found.errors.push_back(inputs.error());
  for (const base::Error& fault : inputs->faults)
    found.errors.push_back({Code::kConfig, fault.message, 0, fault.facts});
  const Status member = inputs->readers ? check_membership(config, *inputs->readers) : base::ok();
  if (!member) found.errors.push_back(member.error());
  found.warnings.insert(found.warnings.end(), inputs->backups.doubts.begin(), inputs->backups.doubts.end());
  check_restore(config, inputs->backups, found);
}

}  // namespace

Findings rehearse_start(const node::Config& config) {
  Findings found;
  if (const Status usable = check_data_dir(config, found); !usable) found.errors.push_back(usable.error());
  if (const auto beside = check_hiqlite_data(config))
    found.warnings.insert(found.warnings.end(), beside->begin(), beside->end());
  else
    found.errors.push_back(beside.error());
  check_users(config, found);
  check_listeners(config, found);
  for (const std::string& trouble : {raft_name_trouble(config), api_name_trouble(config)})
    if (!trouble.empty()) found.warnings.push_back(trouble);
  check_inputs(config, found);
  for (base::Error& error : found.errors) error = with_config_line(config, error);
  return found;
}

}  // namespace server
