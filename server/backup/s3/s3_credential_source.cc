// See s3_credential_source.h. The rules are those of "AWS SDKs and Tools Reference Guide", "Standardized credential providers".
#include "server/backup/s3/s3_credential_source.h"

#include <arpa/inet.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/error_facts.h"
#include "base/file_names.h"
#include "base/text/ascii.h"
#include "base/text/json.h"
#include "base/text/utc_time.h"
#include "server/backup/moment.h"
#include "server/backup/s3/s3_xml.h"

namespace backup {
namespace {

using base::Result;
using Kind = CredentialSource::Kind;

constexpr char kEcsHost[] = "169.254.170.2";

base::Error misconfigured(const std::string& text) { return base::make_error(base::Code::kConfig, text); }

std::optional<Credentials> usable(Credentials found, const std::string& expiration) {
  if (found.key.empty() || found.secret.empty()) return std::nullopt;
  if (!fits_header(found.key) || !fits_header(found.session_token)) return std::nullopt;
  if (expiration.empty()) return found;
  const auto time = base::parse_time(expiration);
  if (!time) return std::nullopt;
  found.expiration = *time;
  return found;
}

// `key` and `secret`: the names of the two settings.
Result<CredentialSource> fixed_source(const Credentials& given, const std::string& key, const std::string& secret) {
  const auto wrong = [&](const char* why) { return base::key_error(base::Code::kConfig, key, " and " + secret + why); };
  if (given.key.empty() || given.secret.empty()) return wrong(" are needed together; set both");
  if (!usable(given, ""))
    return wrong(": the key or its session token holds a control character, such as a line break");
  CredentialSource source;
  source.name = key + " and " + secret;
  source.fixed = given;
  return source;
}

std::string first_variable(const Surroundings& surroundings, const char* name, const char* other) {
  const std::string value = surroundings.variable(name);
  return value.empty() ? surroundings.variable(other) : value;
}

Result<CredentialSource> web_identity_source(const S3Place& place, const Surroundings& surroundings) {
  CredentialSource source;
  source.kind = Kind::kWebIdentity;
  source.path = surroundings.variable("AWS_WEB_IDENTITY_TOKEN_FILE");
  source.role = surroundings.variable("AWS_ROLE_ARN");
  if (source.role.empty()) return misconfigured("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN; set it");
  source.name = "the role " + source.role + " and AWS_WEB_IDENTITY_TOKEN_FILE";
  source.session = surroundings.variable("AWS_ROLE_SESSION_NAME");
  if (source.session.empty()) source.session = "hiqlite";
  source.url = first_variable(surroundings, "AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL");
  if (source.url.empty()) {
    std::string region = first_variable(surroundings, "AWS_REGION", "AWS_DEFAULT_REGION");
    if (region.empty()) region = place.region;
    source.url = "https://sts." + region + (region.starts_with("cn-") ? ".amazonaws.com.cn" : ".amazonaws.com");
  }
  if (!source.url.starts_with("https://") && !source.url.starts_with("http://"))
    return misconfigured("AWS_ENDPOINT_URL_STS or AWS_ENDPOINT_URL: expected \"https://host\"");
  return source;
}

// kNotFound: there is no such file or profile. kConfig: the profile is unusable.
Result<CredentialSource> file_source(const Surroundings& surroundings) {
  CredentialSource source;
  source.kind = Kind::kFile;
  source.path = surroundings.variable("AWS_SHARED_CREDENTIALS_FILE");
  source.profile = surroundings.variable("AWS_PROFILE");
  if (source.profile.empty()) source.profile = "default";
  const std::string home = surroundings.variable("HOME");
  if (source.path.empty()) source.path = "~/.aws/credentials";
  if (source.path.starts_with("~/") && !home.empty()) source.path.replace(0, 1, home);
  source.name = "the profile \"" + source.profile + "\" in " + source.path;
  const auto text = surroundings.read_file(source.path);
  if (!text) return base::make_error(base::Code::kNotFound, source.name + ": " + text.error().message);
  const auto found = parse_credentials_file(*text, source.profile);
  if (!found) return base::make_error(found.error().code, source.name + ": " + found.error().message);
  return source;
}

// Plain HTTP may carry credentials only from this machine, or from the agents of ECS and EKS.
bool is_allowed_container_url(std::string_view url) {
  constexpr std::string_view kPlain = "http://";
  if (url.starts_with("https://")) return true;
  if (!url.starts_with(kPlain)) return false;
  url.remove_prefix(kPlain.size());
  std::string host(url.substr(0, url.find_first_of("/?#")));
  const std::size_t colon = host.rfind(':');
  if (colon != std::string::npos && base::is_digits(host.substr(colon + 1))) host.resize(colon);
  in_addr address{};
  if (fits_header(host) && ::inet_pton(AF_INET, host.c_str(), &address) == 1 && host.starts_with("127.")) return true;
  return host == "localhost" || host == "[::1]" || host == kEcsHost || host == "169.254.170.23" ||
         host == "[fd00:ec2::23]";
}

Result<CredentialSource> container_source(const Surroundings& surroundings) {
  CredentialSource source;
  source.kind = Kind::kContainer;
  const std::string relative = surroundings.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  source.name = relative.empty() ? "AWS_CONTAINER_CREDENTIALS_FULL_URI" : "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
  if (!relative.empty() && !relative.starts_with('/'))
    return misconfigured(source.name + ": expected a path that begins with \"/\"");
  source.url =
      relative.empty() ? surroundings.variable(source.name.c_str()) : std::string("http://") + kEcsHost + relative;
  if (!is_allowed_container_url(source.url))
    return misconfigured(source.name +
                         ": expected https://, or http:// to a loopback address or to the agent of ECS or EKS");
  source.path = surroundings.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
  if (source.path.empty()) source.authorization = surroundings.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  return source;
}

// A comment behind a value begins with white space.
std::string_view without_comment(std::string_view line) {
  for (std::size_t at = 0; at < line.size(); ++at)
    if ((line[at] == '#' || line[at] == ';') && (at == 0 || line[at - 1] == ' ' || line[at - 1] == '\t'))
      return line.substr(0, at);
  return line;
}

}  // namespace

bool fits_header(std::string_view text) {
  return std::none_of(text.begin(), text.end(), [](unsigned char letter) { return letter < ' ' || letter == 0x7F; });
}

std::string_view trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
}

Result<CredentialSource> find_credential_source(const S3Place& place, const Surroundings& surroundings) {
  const auto& variable = surroundings.variable;
  if (!place.key.empty() || !place.secret.empty() || !place.session_token.empty())
    return fixed_source({place.key, place.secret, place.session_token}, "s3_key", "s3_secret");
  const Credentials given{variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"),
                          variable("AWS_SESSION_TOKEN")};
  if (!given.key.empty() || !given.secret.empty())
    return fixed_source(given, "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY");
  if (!variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty()) return web_identity_source(place, surroundings);
  auto file = file_source(surroundings);
  if (file) return file;
  // The profile that AWS_PROFILE names must be there, so that no other identity is used by mistake.
  if (!variable("AWS_PROFILE").empty()) return misconfigured("AWS_PROFILE: " + file.error().message);
  if (!first_variable(surroundings, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI")
           .empty())
    return container_source(surroundings);
  if (file.error().code == base::Code::kConfig) return file;
  return base::key_error(
      base::Code::kConfig, "s3_url",
      ": there are no credentials; set s3_key and s3_secret, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
      "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or write the profile \"default\" in ~/.aws/credentials "
      "(AWS_SHARED_CREDENTIALS_FILE, AWS_PROFILE), or set AWS_CONTAINER_CREDENTIALS_FULL_URI; the instance metadata "
      "of EC2 is not asked");
}

Result<Credentials> parse_credentials_file(std::string_view text, std::string_view profile) {
  Credentials found;
  bool inside = false;
  int profile_line = 0;
  int wrong_line = 0;  // the first that cannot be read, and may belong to the profile
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);  // byte order mark
  for (int number = 1; !text.empty(); ++number) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = trimmed(without_comment(text.substr(0, end)));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.starts_with('[')) {
      const std::size_t close = line.find(']');
      inside = close != std::string_view::npos && trimmed(line.substr(1, close - 1)) == profile;
      if (inside) profile_line = number;
      if (close == std::string_view::npos && wrong_line == 0) wrong_line = number;
      continue;
    }
    const std::size_t equals = line.find('=');
    if (inside && !line.empty() && equals == std::string_view::npos && wrong_line == 0) wrong_line = number;
    if (!inside || equals == std::string_view::npos) continue;
    const std::string name = base::lower_case(std::string(trimmed(line.substr(0, equals))));
    const std::string_view value = trimmed(line.substr(equals + 1));
    if (name == "aws_access_key_id") found.key = value;
    if (name == "aws_secret_access_key") found.secret = value;
    if (name == "aws_session_token") found.session_token = value;
  }
  if (usable(found, "")) return found;
  if (wrong_line != 0)
    return misconfigured("line " + std::to_string(wrong_line) + ": expected [profile] or name = value");
  if (profile_line == 0) return base::make_error(base::Code::kNotFound, "the file has no such profile");
  return misconfigured("line " + std::to_string(profile_line) +
                       ": expected aws_access_key_id and aws_secret_access_key");
}

std::optional<Credentials> parse_container_credentials(std::string_view text) {
  const base::Json json = base::read_json_or_discard(text);
  const auto member = [&json](const char* name) {
    const auto found = json.find(name);
    return found != json.end() && found->is_string() ? found->get<std::string>() : std::string();
  };
  return usable({member("AccessKeyId"), member("SecretAccessKey"), member("Token")}, member("Expiration"));
}

std::optional<Credentials> parse_web_identity_credentials(std::string_view text) {
  const auto xml = parse_xml(text);
  if (!xml) return std::nullopt;
  const Xml& given = (*xml)["AssumeRoleWithWebIdentityResult"]["Credentials"];
  const auto child = [&given](const char* name) { return std::string(trimmed(given[name].text)); };
  return usable({child("AccessKeyId"), child("SecretAccessKey"), child("SessionToken")}, child("Expiration"));
}

}  // namespace backup
