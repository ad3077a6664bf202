// "~" at the start of a path that no shell has seen. Earlier releases took it as the name of a folder, and nodes may have their
// files there. For find_config() and `hiqlite generate-config`. Any thread.
#pragma once

#include <string>
#include <vector>

namespace server {

// The place of the path `written`. `literal` is its place if "~" is an ordinary name.
// "~" is $HOME, unless `literal` is a file or a folder with files. Where it is not, `warnings` gets a text that names `key`.
std::string place_at_home(const std::string& key, const std::string& written, const std::string& literal,
                          std::vector<std::string>& warnings);

}  // namespace server
