// <data_dir>/server.cluster: the keys that a node has got from `hiqlite token`, from a join token, or from `hiqlite secret`. Nobody edits that file.
// A key of the configuration or the environment wins over it. Any thread, blocking. Format: docs/internals/formats.md, "Saved settings".
#pragma once

#include <string>

#include "base/result.h"
#include "base/text/json.h"
#include "node/config/config.h"

namespace server {

std::string saved_settings_path(const std::string& data_dir);
// Empty: there is no such file. kConfig: it cannot be read, or is no JSON object.
base::Result<std::string> read_saved_text(const std::string& data_dir);
// An empty object without the file.
base::Result<base::Json> read_saved_settings(const std::string& data_dir);
// Whether the value of `key` comes from that file.
bool is_saved(const node::Config& config, const std::string& key);
// Whether the file now gives the node of `config` another address than it was started with.
bool has_new_saved_address(const node::Config& config);

// Writes <data_dir>/<name> atomically and durably, with mode 0600. Root writes it for the node's user. kIo, kFull, kPermission.
base::Status write_private_file(const std::string& data_dir, const std::string& name, const base::Json& content);
base::Status write_saved_settings(const std::string& data_dir, const base::Json& settings);

}  // namespace server
