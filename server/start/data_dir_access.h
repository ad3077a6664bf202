// Who may use a data directory: only the user of its node. With
// `data_group`, the members of one group may also read the databases.
// Called when a node starts, on the caller's thread.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "base/os/file_owner.h"
#include "base/result.h"

namespace server {

// The group that `data_group` names, by name or number. None when it is empty. kConfig: there is no such group.
base::Result<std::optional<gid_t>> readers_of(const std::string& data_group);

// Checks a `data_dir` that exists. kPermission: it belongs to another user, or every user may create files there.
// It may be root's if this user can write to it and owns the node's files in it, as on a volume of Kubernetes.
// kConfig: before the first start, files of a program have names that the node needs.
base::Status check_owner(const std::string& data_dir);

// Sets the modes of the node's files in `data_dir`. An earlier version or the umask may have given them others.
//
//   data_dir        0700, with readers 0710      db/     0700, with readers 2750 (new files there belong to the group)
//   everything else 0600 and 0700                db/*    0600, with readers 0640; `.sums` stays 0600
//
// A directory that also has other files, or is root's, keeps its own mode. kPermission names the file and what to do.
base::Status set_access(const std::string& data_dir, std::optional<gid_t> readers);

// Whether that user could run the node after give_data_dir(). kPermission: not without files that are not the node's.
base::Status may_give_data_dir(const std::string& data_dir, base::FileOwner owner);
// For root, while no node runs: gives the directory and the node's files in it to another user. It follows no link, and leaves a file with
// several names as it is. kPermission.
base::Status give_data_dir(const std::string& data_dir, base::FileOwner owner);

}  // namespace server
