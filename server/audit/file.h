// The file of the audit log. It is opened anew for each write, so logrotate needs no signal, and several processes can append.
// Blocking; any thread but the loop.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "node/config/config.h"

namespace audit {

// A file of this size is renamed to <path>.old, which replaces the one before.
inline constexpr std::int64_t kFileSizeMax = std::int64_t{64} << 20;
inline constexpr char kFileName[] = "audit.log";

// "": the key `audit_log` names no file.
std::string path_of(const node::Config& config);
// Whether it is a regular file that is empty or begins with a line of ours.
bool is_audit_file(const std::string& path);
// Changes nothing. kConfig: the key names a path that cannot be used.
base::Status check_path(const node::Config& config);
// Appends and syncs. It removes from `lines` those that are in the file, also when it fails. kIo, kFull, kPermission, kExists.
base::Status append(const std::string& path, const std::string& data_dir, std::string& lines);

}  // namespace audit
