// What a node reads before it opens its data directory. A start and `hiqlite check-config` (rehearsal.h) both go through read_inputs(),
// so a new input belongs there. Any thread, blocking.
#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "node/config/config.h"
#include "server/backup/settings.h"
#include "server/start/certificates.h"

namespace server {

struct Inputs {
  std::unique_ptr<Certificates> certificates;
  std::optional<gid_t> readers;  // `data_group`
  backup::Settings backups;
  // For people: settings that will not work. The node starts all the same, because its databases matter more.
  std::vector<base::Error> faults;
};

// Writes nothing. It makes `extensions` those of the node in this process. kConfig: the node must not start.
base::Result<Inputs> read_inputs(const node::Config& config);

// The keys of backups, with a check of those for S3. kConfig.
base::Result<backup::Settings> read_backup_settings(const node::Config& config);
bool is_backup_key(std::string_view key);
// A setting of the cluster must keep no node from starting, however it fits the node's own keys.
bool has_saved_backup_key(const node::Config& config);
// For a change of the cluster's settings: what a start would refuse, or warn of on any machine. kConfig.
base::Status check_shared_keys(const node::Config& config);

// Whether this process can create files in the folder, or the folder itself. kConfig: it is no folder. kPermission. Errors name `key`.
base::Status check_writable(const std::string& key, const std::string& folder);

// "host:port". Empty: the node does not listen.
std::string raft_listen_address(const node::Config& config);
std::string api_listen_address(const node::Config& config);

}  // namespace server
