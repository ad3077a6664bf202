// See inputs.h.
#include "server/start/inputs.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/error_facts.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "exec/extensions.h"
#include "net/http_client.h"
#include "pages/tx.h"
#include "server/audit/file.h"
#include "server/backup/store/store.h"
#include "server/http/auth/users.h"
#include "server/start/config_line.h"
#include "server/start/data_dir_access.h"

namespace server {
namespace {

base::Status check_url(const std::string& key, const std::string& url) {
  const base::Status usable = url.empty() ? base::ok() : net::check_url(url);
  return usable ? usable : base::key_error(base::Code::kConfig, key, ": " + usable.error().message);
}

base::Status check_webhook_db(const node::Config& config) {
  if (config.webhook_db.empty()) return {};
  const base::Status valid = pages::valid_database_name(config.webhook_db);
  return valid ? valid : base::key_error(base::Code::kConfig, "webhook_db", ": " + valid.error().message);
}

base::Result<Inputs> read_each_input(const node::Config& config) {
  HQL_ASSIGN(certificates, Certificates::load(config));
  exec::use_extensions(config.node_id, config.extensions);
  HQL_TRY(exec::check_extensions());
  HQL_ASSIGN(readers, readers_of(config.data_group));
  std::vector<base::Error> faults = certificates->faults();
  auto backups = read_backup_settings(config);
  if (!backups && !has_saved_backup_key(config)) return backups.error();
  if (!backups) faults.push_back(backups.error());
  if (!config.api_users.empty() && config.api_users_file.empty())
    HQL_TRY(http::parse_users(config.api_users, "api_users"));
  const base::Status folder = config.backup_dir.empty() ? base::ok() : check_writable("backup_dir", config.backup_dir);
  for (const base::Status& each :
       {folder, check_url("s3_url", config.s3_url), check_url("webhook_url", config.webhook_url),
        check_url("heartbeat_url", config.heartbeat_url), check_webhook_db(config), audit::check_path(config)})
    if (!each) faults.push_back(each.error());
  return Inputs{std::move(certificates), readers, backups ? std::move(*backups) : backup::Settings(),
                std::move(faults)};
}

}  // namespace

base::Result<backup::Settings> read_backup_settings(const node::Config& config) {
  HQL_ASSIGN(settings, backup::read_settings(config));
  if (!config.s3_url.empty()) HQL_TRY(backup::open_s3(base::posix_env(), backup::s3_place(config)));
  return std::move(settings);
}

bool is_backup_key(std::string_view key) {
  return (key.starts_with("backup_") && key != "backup_restore") || key.starts_with("s3_") || key.starts_with("enc_");
}

bool has_saved_backup_key(const node::Config& config) {
  return std::any_of(config.saved.begin(), config.saved.end(), is_backup_key);
}

base::Status check_shared_keys(const node::Config& config) {
  HQL_TRY(read_backup_settings(config));
  if (!config.api_users.empty()) HQL_TRY(http::parse_users(config.api_users, "api_users"));
  HQL_TRY(check_url("s3_url", config.s3_url));
  HQL_TRY(check_url("webhook_url", config.webhook_url));
  HQL_TRY(check_url("heartbeat_url", config.heartbeat_url));
  return check_webhook_db(config);
}

base::Result<Inputs> read_inputs(const node::Config& config) {
  auto inputs = read_each_input(config);
  if (!inputs) return with_config_line(config, inputs.error());
  return inputs;
}

base::Status check_writable(const std::string& key, const std::string& folder) {
  std::error_code error;
  std::filesystem::path there = std::filesystem::absolute(folder, error);
  const std::string start = " \"" + folder + "\": ";
  // A link without a target is in the way too.
  while (!std::filesystem::exists(std::filesystem::symlink_status(there, error)) && there.has_relative_path()) {
    if (error == std::errc::filename_too_long)
      return base::key_error(base::Code::kConfig, key, start + "the name is too long; name another path");
    there = there.parent_path();
  }
  if (std::filesystem::is_symlink(there, error) && !std::filesystem::exists(there, error))
    return base::key_error(
        base::Code::kConfig, key,
        start + there.string() +
            " is not a directory, but a link without a target; mount its volume, or create the target");
  if (!std::filesystem::is_directory(there, error))
    return base::key_error(base::Code::kConfig, key, start + there.string() + " is not a directory; name another path");
  if (::faccessat(AT_FDCWD, there.c_str(), W_OK | X_OK, AT_EACCESS) == 0) return {};
  const int number = errno;
  return base::key_error(base::Code::kPermission, key,
                         start + "cannot write to " + there.string() + ": " + base::errno_text(number) +
                             "; create the folder for the node's user" +
                             (number == EROFS ? ", on a writable volume (systemd: add it to ReadWritePaths=)" : ""));
}

std::string raft_listen_address(const node::Config& config) {
  if (!config.listens()) return "";
  return !config.listen_addr_raft.empty() ? config.listen_addr_raft : config.self()->raft_addr;
}

std::string api_listen_address(const node::Config& config) {
  if (config.listen_addr_api == "none") return "";
  if (!config.listen_addr_api.empty()) return config.listen_addr_api;
  return config.self() != nullptr ? config.self()->api_addr : "";
}

}  // namespace server
