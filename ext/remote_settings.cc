// See remote_settings.h.
#include "ext/remote_settings.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/log.h"
#include "base/os/named_file.h"
#include "base/text/base64.h"
#include "base/text/json.h"
#include "node/config/config_doubts.h"
#include "server/start/launcher_variables.h"

namespace ext {
namespace {

using base::Code;
using base::Result;
using base::Status;
using client::RemoteSettings;

constexpr std::uint32_t kTimeoutMs = 10'000;  // without the option `timeout_ms`
constexpr std::size_t kCaSizeMax = std::size_t{1} << 20;

base::Error wrong(const std::string& what) { return base::make_error(Code::kArgument, what); }

// "$NAME" or "${NAME}" is a variable of the environment, as in the configuration of a node.
Result<std::string> secret_in(const std::string& key, const std::string& given) {
  if (given.size() < 2 || given.front() != '$') return given;
  std::string name = given.substr(1);
  if (name.front() == '{' && name.back() == '}') name = name.substr(1, name.size() - 2);
  if (name.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") != std::string::npos) return given;
  node::Variables variables = server::own_variables();
  if (!variables.contains(name)) HQL_TRY(server::add_withheld(variables));
  const std::string& value = variables[name];
  // The name is not quoted: it could be a secret after all.
  if (value.empty()) return wrong("option \"" + key + "\" names a variable of the environment, and that is not set");
  return value;
}

Status read_addresses(const std::string& text, RemoteSettings& settings) {
  std::string rest = text;
  bool first = true;
  while (!rest.empty()) {
    std::string one = rest.substr(0, rest.find(','));
    rest.erase(0, std::min(rest.size(), one.size() + 1));
    const std::size_t scheme = one.find("://");
    if (scheme != std::string::npos) {
      const bool tls = one.starts_with("https://");
      if (!tls && !one.starts_with("http://")) return wrong("\"" + one + "\": expected https:// or http://");
      if (!first && tls != settings.tls) return wrong("\"" + text + "\": either all of them are https://, or none");
      settings.tls = tls;
      one.erase(0, scheme + 3);
    }
    if (one.ends_with('/')) one.pop_back();
    if (one.find('@') != std::string::npos)
      return wrong("an address has a user; write it into the options: '{\"user\":\"...\",\"password\":\"...\"}'");
    auto address = net::parse_address(one, "address");
    if (!address) return base::make_error(Code::kArgument, address.error().message);
    settings.addresses.push_back(std::move(*address));
    first = false;
  }
  return {};
}

Status read_options(const std::string& text, RemoteSettings& settings) {
  HQL_ASSIGN(json, base::read_json(text, "the options"));
  if (!json.is_object()) return wrong("the options are no JSON object");
  std::string secret;
  std::string user;
  std::string password;
  for (const auto& [key, value] : json.items()) {
    std::string* const word = key == "secret"     ? &secret
                              : key == "user"     ? &user
                              : key == "password" ? &password
                                                  : nullptr;
    if (word != nullptr && value.is_string()) {
      HQL_ASSIGN(found, secret_in(key, value.get<std::string>()));
      if (const std::string doubt = node::doubt_of_encoding(found); !doubt.empty())
        base::tell_once(("warning: hql_remote(): the option \"" + key + "\" ").append(doubt));
      *word = found;
    } else if (key == "ca" && value.is_string()) {
      const std::string path = value.get<std::string>();
      const auto bytes = base::read_named_file(path, kCaSizeMax);
      if (!bytes) return base::make_error(Code::kConfig, "option \"ca\": " + bytes.error().message);
      settings.ca = net::Pem{"ca \"" + path + "\"", std::string(base::text_of(*bytes))};
    } else if (key == "danger_tls_no_verify" && value.is_boolean()) {
      settings.verify = !value.get<bool>();
    } else if (key == "db" && value.is_string()) {
      settings.database = value.get<std::string>();
    } else if (key == "timeout_ms" && value.is_number_integer() && value.get<std::int64_t>() > 0 &&
               value.get<std::int64_t>() <= 86'400'000) {
      settings.timeout_ms = value.get<std::uint32_t>();
    } else {
      return wrong(
          "option \"" + key +
          "\": known are \"secret\", or \"user\" and \"password\" (texts, or \"$NAME\" of the environment), \"ca\" (a "
          "file), \"danger_tls_no_verify\" (true or false), \"db\" (a name) and \"timeout_ms\" (1..86400000)");
    }
  }
  if (!secret.empty() && !user.empty()) return wrong("give either \"secret\", or \"user\" and \"password\"");
  if (!secret.empty()) settings.authorization = "Bearer " + secret;
  if (!user.empty()) settings.authorization = "Basic " + base::base64(base::view_of(user + ":" + password));
  if (settings.authorization.find_first_of("\r\n") != std::string::npos) return wrong("a secret has a line break");
  return {};
}

}  // namespace

Result<RemoteSettings> read_remote(const std::string& addresses, const std::string& options) {
  RemoteSettings settings;
  settings.text = addresses;
  settings.timeout_ms = kTimeoutMs;
  HQL_TRY(read_addresses(addresses, settings));
  if (!options.empty()) HQL_TRY(read_options(options, settings));
  if (settings.ca) HQL_TRY(net::read_certificates(*settings.ca));
  return settings;
}

}  // namespace ext
