// Writes a configuration file, for `hiqlite generate-config` (node/config/config.h). Pure.
#include <cstdio>
#include <string_view>

#include "node/config/config.h"
#include "node/config/config_keys.h"

namespace node {
namespace {

std::string toml_value(std::string_view type, const std::string& text) {
  if (type == "list") return "[" + text + "]";
  return type == "boolean" || type == "integer" || type == "size" ? text : toml_string(text);
}

}  // namespace

std::string toml_string(const std::string& text) {
  std::string out = "\"";
  for (const char c : text) {
    char escaped[8];
    if (c == '"' || c == '\\') {
      out += std::string("\\") + c;
    } else if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) {
      std::snprintf(escaped, sizeof escaped, "\\u%04x", static_cast<unsigned char>(c));
      out += escaped;
    } else {
      out += c;
    }
  }
  return out + "\"";
}

std::string generate_config(int id, int count, const std::string& data_dir, int first_port,
                            const std::string& secret_text) {
  std::string out =
      "# Configuration of a libhiqlite node. The variable HQL_<KEY> overrides a key. A size is bytes, or text such as "
      "\"64MiB\".\n\n";
  const Config defaults;
  for (const ConfigKey& key : config_keys()) {
    const std::string name = key.name;
    out += "# " + std::string(key.description) + "\n";
    if (name == "node_id") {
      out += "node_id = " + std::to_string(id) + "\n\n";
    } else if (name == "nodes") {
      out += "nodes = [\n";
      for (int i = 0; i < count; ++i) {
        const auto host = [&](int port) { return "127.0.0.1:" + std::to_string(port); };
        out += "  \"" + std::to_string(i + 1) + " " + host(first_port + i) + " " + host(first_port + 100 + i) + "\",\n";
      }
      out += "]\n\n";
    } else if (name == "data_dir") {
      out += "data_dir = " + toml_string(data_dir) + "\n\n";
    } else if (name == "secret_raft") {
      out += "secret_raft = \"" + secret_text + "\"\n\n";
    } else {
      out += "# " + name + " = " + toml_value(key.type, key.get(defaults)) + "\n\n";
    }
  }
  return out;
}

}  // namespace node
