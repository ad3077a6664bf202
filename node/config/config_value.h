// What a value of the configuration must be: a number within a range, a size, an address, a list. Pure. For node/config/config.cc.
// `at` is where it stands. Errors are kConfig: they name the place, the value, and what is expected.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/text/spelling.h"
#include "node/config/config.h"
#include "node/config/config_text.h"

namespace node::config_value {

base::Result<std::int64_t> number(const ConfigPlace& at, const ConfigValue& raw, std::int64_t low, std::int64_t high);
base::Result<std::string> one_of(const ConfigPlace& at, const ConfigValue& raw, const std::vector<std::string>& words);
// Empty, or long and random enough.
base::Result<std::string> secret(const ConfigPlace& at, const ConfigValue& raw);
// A byte count: a number, or text such as "64MiB", "16 MB".
base::Result<std::int64_t> byte_count(const ConfigPlace& at, const ConfigValue& raw, std::int64_t low,
                                      std::int64_t high);
// A list; in the environment one item per line or comma.
base::Result<std::vector<std::string>> items(const ConfigPlace& at, const ConfigValue& raw);
// Lines "id raft_host:port api_host:port".
base::Result<std::vector<NodeAddress>> node_list(const ConfigPlace& at, const ConfigValue& raw);

// The port of "host:port" or "[IPv6]:port"; none: the text is something else.
std::optional<std::uint16_t> port_of(const std::string& address);
base::Status host_and_port(const ConfigPlace& at, const std::string& address);
// "0.0.0.0" or "[::]", as Hiqlite writes a listen address.
bool is_host_alone(const std::string& address);

using base::edit_distance;

// The same, into a field.
base::Status set_int(const ConfigPlace& at, const ConfigValue& raw, std::int64_t low, std::int64_t high, int& out);
base::Status set_size(const ConfigPlace& at, const ConfigValue& raw, std::int64_t low, std::uint64_t& out);
base::Status set_text(const ConfigPlace& at, const ConfigValue& raw, std::string& out);
base::Status set_items(const ConfigPlace& at, const ConfigValue& raw, std::vector<std::string>& out);
base::Status set_bool(const ConfigPlace& at, const ConfigValue& raw, bool& out);
base::Status set_address(const ConfigPlace& at, const ConfigValue& raw, std::string& out);

}  // namespace node::config_value
