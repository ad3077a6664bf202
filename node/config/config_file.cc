// Writes a configuration file, for `hiqlite generate-config` (node/config/config.h). Pure.
#include <algorithm>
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
  const std::vector<std::string> hosts(static_cast<std::size_t>(count), "127.0.0.1");
  return generate_config(id, hosts, data_dir, first_port, secret_text, "");
}

std::string generate_config(int id, const std::vector<std::string>& hosts, const std::string& data_dir, int first_port,
                            const std::string& secret_raft, const std::string& secret_api) {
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
      for (auto host = hosts.begin(); host != hosts.end(); ++host) {
        const auto port = first_port + std::count(hosts.begin(), host, *host);
        out += "  \"" + std::to_string(host - hosts.begin() + 1) + " " + *host + ":" + std::to_string(port) + " " +
               *host + ":" + std::to_string(port + 100) + "\",\n";
      }
      out += "]\n\n";
    } else if (name == "data_dir") {
      out += "data_dir = " + toml_string(data_dir) + "\n\n";
    } else if (name == "secret_raft") {
      out += "secret_raft = \"" + secret_raft + "\"\n\n";
    } else if (name == "secret_api" && !secret_api.empty()) {
      out += "secret_api = \"" + secret_api + "\"\n\n";
    } else if (name == "tls_auto_certificates" && !secret_api.empty()) {
      out += "tls_auto_certificates = true\n\n";
    } else {
      out += "# " + name + " = " + toml_value(key.type, key.get(defaults)) + "\n\n";
    }
  }
  return out;
}

}  // namespace node
