// <data_dir>/server.cluster: the keys that a node has got from `hiqlite token`, from a join token, from `hiqlite secret`, or as
// settings of its cluster. Nobody edits that file.
// A key of the configuration or the environment wins over it. Any thread, blocking. Format: docs/internals/formats.md, "Saved settings".
#pragma once

#include <functional>
#include <string>

#include "base/result.h"
#include "base/text/json.h"
#include "node/config/config.h"

namespace server {

// Members of the file that are no keys.
inline constexpr char kSavedJoining[] = "joining_token";     // id of the token, until the node's log has an entry
inline constexpr char kSavedLasting[] = "by_lasting_token";  // true: such a token has admitted the node
inline constexpr char kSavedVersion[] = "settings_version";  // of the cluster's settings (server/cluster/settings.h)
inline constexpr char kSavedNames[] = "settings_keys";       // which keys those are
inline constexpr char kSavedNextSuffix[] = "_next";          // of a secret: the value that a rotation is spreading

std::string saved_settings_path(const std::string& data_dir);
// Empty: there is no such file. kConfig: it cannot be read, or is no JSON object.
base::Result<std::string> read_saved_text(const std::string& data_dir);
// An empty object without the file.
base::Result<base::Json> read_saved_settings(const std::string& data_dir);
// Whether the file now gives the node of `config` another address than it was started with.
bool has_new_saved_address(const node::Config& config);

// Writes <data_dir>/<name> atomically and durably, with mode 0600. Root writes it for the node's user. kIo, kFull, kPermission.
base::Status write_private_file(const std::string& data_dir, const std::string& name, const base::Json& content);
// Reads, edits and writes the file under a lock, because the node and commands both do that. An edit without effect writes nothing.
base::Status edit_saved_settings(const std::string& data_dir, const std::function<void(base::Json&)>& edit);

}  // namespace server
