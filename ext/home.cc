// See home.h.
#include "ext/home.h"

#include <stdlib.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/text/json.h"

namespace ext {
namespace {

// What another process needs to start the same node, wherever it is started.
std::string config_text(const std::optional<std::string>& given, const node::Config& config) {
  char* const real = ::realpath(config.source.c_str(), nullptr);
  std::string file = real != nullptr ? real : "";
  ::free(real);
  if (!file.empty()) return file;
  auto json = base::read_json_or_discard(given.value_or("{}"));
  if (!json.is_object()) return {};
  try {
    const std::string data_dir = std::filesystem::absolute(config.data_dir).lexically_normal().string();
    json["data_dir"] = data_dir;
    const std::string text = base::dump_json(json);
    // JSON cannot hold a path that is not UTF-8. The text would name another directory.
    return base::read_json_or_discard(text)["data_dir"] == data_dir ? text : "";
  } catch (const std::exception&) {  // the current directory is gone
    return {};
  }
}

// The next owner keeps no directory of the application in use, unless a path of its configuration is relative to it.
std::string directory_for(const node::Config& config, const std::string& text) {
  const std::pair<const char*, const std::string&> paths[] = {{"secrets_file", config.secrets_file},
                                                              {"api_users_file", config.api_users_file},
                                                              {"backup_dir", config.backup_dir},
                                                              {"backup_restore", config.backup_restore},
                                                              {"tls_raft_key", config.tls_raft_key},
                                                              {"tls_raft_cert", config.tls_raft_cert},
                                                              {"tls_api_key", config.tls_api_key},
                                                              {"tls_api_cert", config.tls_api_cert},
                                                              {"tls_ca", config.tls_ca}};
  const bool is_file = text.starts_with('/');  // its own paths are relative to its folder
  // Whether their paths were relative is not known any more.
  const bool for_extensions = !config.extensions.empty() && (!is_file || config.overridden.count("extensions") != 0);
  const bool needed =
      for_extensions || std::any_of(std::begin(paths), std::end(paths), [&](const auto& path) {
        return !path.second.empty() && path.second[0] != '/' && (!is_file || config.overridden.count(path.first) != 0);
      });
  std::error_code gone;
  const std::string current = needed ? std::filesystem::current_path(gone).string() : "";
  return current.empty() ? "/" : current;
}

}  // namespace

Home home_of(const std::optional<std::string>& given, const node::Config& config) {
  std::error_code none;
  const std::string data_dir = std::filesystem::absolute(config.data_dir, none).string();
  const std::string text = config_text(given, config);
  return {config.node_id, {none ? config.data_dir : data_dir, text, directory_for(config, text)}};
}

}  // namespace ext
