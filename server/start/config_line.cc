// See config_line.h.
#include "server/start/config_line.h"

#include <filesystem>
#include <string>
#include <system_error>

#include "base/error_facts.h"
#include "base/os/posix_env.h"
#include "node/config/config_text.h"

namespace server {

base::Error with_config_line(const node::Config& config, base::Error error) {
  const std::string& key = base::facts_of(error).key;
  if (!config.written.contains(key) || config.overridden.contains(key)) return error;
  std::error_code failed;
  const auto file = std::filesystem::canonical(config.source, failed);
  if (!std::filesystem::is_regular_file(file, failed)) return error;
  const auto bytes = base::read_file(base::posix_env(), file.string(), node::kConfigSizeMax);
  if (!bytes) return error;
  const node::ConfigText table = node::read_config_text_or_nothing(std::string(base::text_of(*bytes)));
  return base::make_error(error.code, node::place_of(key, table, config.source) + ": " + error.message);
}

}  // namespace server
