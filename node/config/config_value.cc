// See config_value.h.
#include "node/config/config_value.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <map>
#include <set>
#include <utility>
#include <variant>

#include "base/file_names.h"
#include "base/text/ascii.h"

namespace node::config_value {

using base::Result;
using base::Status;
using Context = ConfigPlace;
using Raw = ConfigValue;

Result<std::int64_t> number(const Context& at, const Raw& raw, std::int64_t low, std::int64_t high) {
  std::int64_t value = 0;
  if (const auto* text = std::get_if<std::string>(&raw)) {
    const auto [end, ec] = std::from_chars(text->data(), text->data() + text->size(), value);
    if (ec != std::errc() || end != text->data() + text->size())
      return at.error("\"" + *text + "\" is not a whole number");
  } else if (const auto* integer = std::get_if<std::int64_t>(&raw)) {
    value = *integer;
  } else {
    return at.error(std::string("expected a whole number, got ") +
                    (std::holds_alternative<bool>(raw) ? "true or false" : "a list"));
  }
  if (value < low || value > high)
    return at.error(std::to_string(value) + " is outside " + std::to_string(low) + ".." + std::to_string(high));
  return value;
}

Result<std::string> text(const Context& at, const Raw& raw) {
  if (const auto* value = std::get_if<std::string>(&raw)) return *value;
  if (const auto* integer = std::get_if<std::int64_t>(&raw)) return std::to_string(*integer);
  return at.error(std::string("expected a string, got ") +
                  (std::holds_alternative<bool>(raw) ? "true or false" : "a list"));
}

Result<std::string> one_of(const Context& at, const Raw& raw, const std::vector<std::string>& words) {
  HQL_ASSIGN(value, text(at, raw));
  if (std::find(words.begin(), words.end(), value) != words.end()) return value;
  std::string all;
  for (const auto& word : words) all += (all.empty() || word.empty() ? "" : ", ") + word;
  return at.error("\"" + value + "\" is none of: " + all);
}

std::optional<std::uint16_t> port_of(const std::string& address) {
  const auto colon = address.rfind(':');
  if (colon == std::string::npos || colon == 0) return std::nullopt;
  const std::string host = address.substr(0, colon);
  const bool brackets = host.size() > 2 && host.front() == '[' && host.back() == ']';
  if (!brackets && host.find_first_of(":[]") != std::string::npos) return std::nullopt;
  std::uint16_t port = 0;
  const char* const last = address.data() + address.size();
  const auto [end, ec] = std::from_chars(address.data() + colon + 1, last, port);
  return ec == std::errc() && end == last ? std::optional(port) : std::nullopt;
}

Status host_and_port(const Context& at, const std::string& address) {
  if (port_of(address)) return {};
  return at.error("\"" + address + "\": expected \"host:port\", for example \"127.0.0.1:8100\" or \"[::1]:8100\"");
}

bool is_host_alone(const std::string& address) {
  return address != "none" && !base::is_digits(address) && port_of(address + ":0");
}

Result<std::string> secret(const Context& at, const Raw& raw) {
  HQL_ASSIGN(value, text(at, raw));
  constexpr std::size_t kSecretLengthMin = 16;  // 128 bits if every character carries 8; `generate-config` makes 256
  const std::set<char> distinct(value.begin(), value.end());
  if (!value.empty() && (value.size() < kSecretLengthMin || distinct.size() < 6))
    return at.error(
        "the secret is too weak: use at least 16 random characters, for example the output of `openssl rand -hex 32`");
  return value;
}

Result<std::int64_t> byte_count(const Context& at, const Raw& raw, std::int64_t low, std::int64_t high) {
  const auto* given = std::get_if<std::string>(&raw);
  if (given == nullptr) return number(at, raw, low, high);
  std::int64_t value = 0;
  const auto [end, ec] = std::from_chars(given->data(), given->data() + given->size(), value);
  std::string unit(end, given->data() + given->size());
  unit.erase(std::remove(unit.begin(), unit.end(), ' '), unit.end());
  unit = base::lower_case(std::move(unit));
  static const std::map<std::string, int> kShift = {{"", 0},     {"b", 0},   {"k", 10},  {"kb", 10},
                                                    {"kib", 10}, {"m", 20},  {"mb", 20}, {"mib", 20},
                                                    {"g", 30},   {"gb", 30}, {"gib", 30}};
  const auto shift = kShift.find(unit);
  if (ec != std::errc() || shift == kShift.end() || value < 0 || value > (std::int64_t{1} << 32))
    return at.error("\"" + *given + "\" is not a size: write bytes or for example \"64MiB\"");
  return number(at, Raw(value << shift->second), low, high);
}

Result<std::vector<std::string>> items(const Context& at, const Raw& raw) {
  if (const auto* list = std::get_if<ConfigList>(&raw)) return list->items;
  const auto* joined = std::get_if<std::string>(&raw);
  if (joined == nullptr) return at.error("expected a list of strings");
  std::vector<std::string> out;
  std::string item;
  for (const char c : *joined + "\n") {
    if (c != '\n' && c != ',') {
      item += c;
      continue;
    }
    if (item.find_first_not_of(" \t\r") != std::string::npos) out.push_back(item);
    item.clear();
  }
  return out;
}

Result<std::vector<NodeAddress>> node_list(const Context& at, const Raw& raw) {
  HQL_ASSIGN(lines, items(at, raw));
  std::vector<NodeAddress> nodes;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const Context here{at.source, at.key + "[" + std::to_string(i) + "] \"" + lines[i] + "\""};
    std::vector<std::string> words;
    std::string word;
    for (const char c : lines[i] + " ") {
      if (c != ' ' && c != '\t') {
        word += c;
      } else if (!word.empty()) {
        words.push_back(word);
        word.clear();
      }
    }
    std::uint64_t id = 0;
    if (!words.empty()) {
      const auto& digits = words[0];
      const auto [end, ec] = std::from_chars(digits.data(), digits.data() + digits.size(), id);
      if (ec != std::errc() || end != digits.data() + digits.size()) id = 0;
    }
    if (words.size() != 3 || id == 0 || id > 65535) return here.error("expected \"id raft_host:port api_host:port\"");
    HQL_TRY(host_and_port(here, words[1]));
    HQL_TRY(host_and_port(here, words[2]));
    for (const auto& other : nodes) {
      if (other.id.value == id) return here.error("node " + words[0] + " is listed twice");
      if (other.raft_addr == words[1])
        return here.error("node " + std::to_string(other.id.value) + " has the same address");
    }
    nodes.push_back({base::NodeId(id), words[1], words[2]});
  }
  return nodes;
}

Status set_int(const Context& at, const Raw& raw, std::int64_t low, std::int64_t high, int& out) {
  HQL_ASSIGN(value, number(at, raw, low, high));
  out = static_cast<int>(value);
  return {};
}
Status set_size(const Context& at, const Raw& raw, std::int64_t low, std::uint64_t& out) {
  HQL_ASSIGN(size, byte_count(at, raw, low, std::int64_t{1} << 40));
  out = static_cast<std::uint64_t>(size);
  return {};
}
Status set_text(const Context& at, const Raw& raw, std::string& out) {
  HQL_ASSIGN(value, text(at, raw));
  out = value;
  return {};
}
Status set_items(const Context& at, const Raw& raw, std::vector<std::string>& out) {
  HQL_ASSIGN(value, items(at, raw));
  out = value;
  return {};
}
Status set_bool(const Context& at, const Raw& raw, bool& out) {
  if (const bool* const given = std::get_if<bool>(&raw)) {
    out = *given;
    return {};
  }
  HQL_ASSIGN(value, one_of(at, raw, {"true", "false"}));  // as the environment gives it
  out = value == "true";
  return {};
}
Status set_address(const Context& at, const Raw& raw, std::string& out) {
  HQL_TRY(set_text(at, raw, out));
  // A word alone, such as "off", is more likely a mistake than a host name. Variables have always taken one.
  const bool numeric = out.starts_with('[') || out.find_first_not_of("0123456789.") == std::string::npos;
  const bool host = is_host_alone(out) && (numeric || out == "localhost" || at.source == "environment");
  return out.empty() || host ? Status() : host_and_port(at, out);
}

}  // namespace node::config_value
