// The settings of a cluster: which keys they may have, and their sealed form in the log (docs/internals/formats.md, "Settings"). Pure.
//
//   | version, u64 little-endian | nonce, 24 bytes | libsodium's secretbox of a JSON object |
//
// The upper half of the version counts the changes, and the lower half is random.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/text/json.h"
#include "node/config/config.h"

namespace server {

bool is_cluster_key(std::string_view key);
// kArgument, kConfig: it is none.
base::Status check_cluster_key(const std::string& key);

// `values` after `changes`, in which null or "" removes a key. kArgument, kConfig: a key or a value is wrong; no secret is quoted.
base::Result<base::Json> changed_settings(base::Json values, const base::Json& changes);
// The defaults with these values. kConfig.
base::Result<node::Config> config_of_settings(const base::Json& values);
// The keys and values of TOML or JSON text, for changed_settings(). kConfig.
base::Result<base::Json> read_settings_text(const std::string& text, const std::string& source);
// The settings in the object of <data_dir>/server.cluster, and that object with other settings.
base::Json settings_in(const base::Json& saved);
void save_settings(base::Json& saved, const base::Json& values, std::uint64_t version);

std::uint64_t next_settings_version(std::uint64_t version);
// kInternal.
base::Result<std::string> seal_settings(const base::Json& values, std::uint64_t version, const std::string& secret);
// 0: there are no settings.
std::uint64_t sealed_version(std::string_view sealed);
// Nothing: they were sealed with another secret, or are damaged (R18).
std::optional<base::Json> open_settings(std::string_view sealed, const std::string& secret);

}  // namespace server
