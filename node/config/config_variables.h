// The environment as a source of configuration: hiqlite's names for our keys, and the variables that have no effect (docs/guides/from-hiqlite.md).
// Pure. For server/start/find_config.cc. No message quotes the value of a variable that may be a secret.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "node/config/config.h"

namespace node {

using Variables = std::map<std::string, std::string>;  // by name

// "data_dir" gives "HQL_DATA_DIR".
std::string variable_name(const std::string& key);

// parse_config() with `variables` as its environment. It also obeys hiqlite's names.
// kConfig also when two names of one key have different values.
base::Result<Config> parse_config_with(const std::string& text, const std::string& source, const Variables& variables,
                                       const SecretSource& secrets = {}, const FoundValues& found = {});

// One warning for each HQL_* variable that has no effect, and for each of hiqlite's names that overrides a key of the configuration `text`.
std::vector<std::string> variable_warnings(const std::string& text, const std::string& source,
                                           const Variables& variables);

// One warning for each key of the accepted `config` that has no effect, and one if it was written for Hiqlite and gets other defaults here.
std::vector<std::string> config_warnings(const Config& config, const std::string& text, const Variables& variables);

// Hiqlite reads variables from files in the current directory, and we do not. `text` is that of such a file. Empty: it sets nothing that is missing.
std::string dotenv_warning(const std::string& text, const std::string& path, const Variables& variables);

// The path in HQL_ENC_KEYS_FROM=file:PATH. Empty for "env" and when it is not set. kConfig: any other value.
base::Result<std::string> key_file_path(const Variables& variables);

// Adds ENC_KEYS and ENC_KEY_ACTIVE from the `text` of that file. It has lines NAME=VALUE; a value in quotes may span lines.
// kConfig, naming `path`: wrong syntax, no ENC_KEYS, or the environment has another value for one of the two.
base::Status add_key_file(const std::string& text, const std::string& path, Variables& variables);

}  // namespace node
