// See home_path.h.
#include "server/start/home_path.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <system_error>

namespace server {
namespace {

// A folder that cannot be listed counts, and so does a link to a disk that is not mounted.
bool is_in_use(const std::string& path) {
  std::error_code failed;
  const auto status = std::filesystem::symlink_status(path, failed);
  return std::filesystem::is_directory(status) ? !std::filesystem::is_empty(path, failed)
                                               : std::filesystem::exists(status);
}

}  // namespace

std::string place_at_home(const std::string& key, const std::string& written, const std::string& literal,
                          std::vector<std::string>& warnings) {
  if (!written.starts_with('~')) return literal;
  const char* const home = std::getenv("HOME");
  std::string why;
  if (written != "~" && !written.starts_with("~/"))
    why = "only \"~/\" stands for a home directory";
  else if (is_in_use(literal) || (key == "extensions" && is_in_use(literal + ".so")))
    why = "that is in use already";
  else if (home == nullptr || *home != '/')
    why = "HOME names no home directory";
  else
    return home + written.substr(1);
  std::error_code no_directory;
  const std::string warning = key + ": \"" + written + "\" is taken literally, as " +
                              std::filesystem::absolute(literal, no_directory).string() + ", because " + why +
                              "; write the absolute path that you mean";
  if (std::find(warnings.begin(), warnings.end(), warning) == warnings.end()) warnings.push_back(warning);
  return literal;
}

}  // namespace server
