// Where the credentials for S3 come from (docs/operations/s3.md), and the formats in which they come. Pure. No error quotes a secret.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "server/backup/store/store.h"

namespace backup {

struct Credentials {
  std::string key;
  std::string secret;
  std::string session_token;
  base::Micros expiration = 0;  // since 1970, by the clock of the issuer; 0: not known

  bool operator==(const Credentials&) const = default;
};

struct CredentialSource {
  enum class Kind : std::uint8_t { kFixed, kWebIdentity, kFile, kContainer };
  Kind kind = Kind::kFixed;
  std::string name;           // for people: "s3_key and s3_secret"
  Credentials fixed;          // kFixed
  std::string url;            // kWebIdentity, kContainer
  std::string path;           // kFile: the credentials. kWebIdentity, kContainer: the token, if it is in a file.
  std::string profile;        // kFile
  std::string role;           // kWebIdentity
  std::string session;        // kWebIdentity
  std::string authorization;  // kContainer, without `path`

  bool operator==(const CredentialSource&) const = default;
};

// What the search looks at.
struct Surroundings {
  std::function<std::string(const char* name)> variable;  // empty: not set
  std::function<base::Result<std::string>(const std::string& path)> read_file;
};

// The first source that is configured, in the order of AWS's SDKs. kConfig: there is none, or it is incomplete or not allowed.
base::Result<CredentialSource> find_credential_source(const S3Place& place, const Surroundings& surroundings);

// One profile of a shared credentials file (INI). kNotFound: it has no such profile. kConfig, with the line: the profile is unusable.
base::Result<Credentials> parse_credentials_file(std::string_view text, std::string_view profile);
// These return nothing unless the text has a key and a secret, and both key and token can stand in a header.
// The answer of a container's credentials endpoint (JSON).
std::optional<Credentials> parse_container_credentials(std::string_view text);
// The answer of STS to AssumeRoleWithWebIdentity (XML).
std::optional<Credentials> parse_web_identity_credentials(std::string_view text);

// Whether `text` has no control character. A line break in a header would start another header.
bool fits_header(std::string_view text);
// Without white space at both ends.
std::string_view trimmed(std::string_view text);

}  // namespace backup
