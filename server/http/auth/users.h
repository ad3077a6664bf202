// Users of the HTTP API: the decoder of `api_users_file`, a JSON array as rqlite's `-auth` has it, with some keys more (security.md, "Users").
// Pure. Value types, any thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/permission.h"
#include "base/result.h"

namespace http {

using base::Permission;
const char* to_string(Permission permission);

// Of one user. 0: no limit.
struct UserLimits {
  std::uint32_t requests_per_s = 0;
  std::uint32_t statements_per_s = 0;
  std::uint32_t parallel = 0;  // requests at one time
  std::uint64_t rows = 0;      // that one answer may have
  std::uint64_t bytes = 0;     // that the body of one request, and one answer, may have
  std::uint32_t time_ms = 0;   // that the statements of one request may take
  bool operator==(const UserLimits&) const = default;
};

struct User {
  std::string name;      // "*": everybody, also without a login
  std::string password;  // as it is, or its hash: is_hash()
  std::uint32_t permissions = 0;
  std::vector<std::string> databases;  // patterns such as "t_*"; empty: all
  bool read_only = false;
  UserLimits limits;

  // `read_only` goes before any permission.
  [[nodiscard]] bool may(Permission permission) const;
  [[nodiscard]] bool reaches(const std::string& database) const;
  void allow(Permission permission) { permissions |= 1U << static_cast<unsigned>(permission); }
};
using Users = std::map<std::string, User>;
using SharedUsers = std::shared_ptr<const Users>;  // shared by all who have logged in since the file was read

inline constexpr std::size_t kUsersMax = 10'000;
inline constexpr char kEverybody[] = "*";

// Whether that is an Argon2id hash, and not a password as it is.
bool is_hash(const std::string& password);
// `source` names the file in errors. kConfig: names the user and the key, and no value that could be a password.
base::Result<Users> parse_users(const std::string& text, const std::string& source);

}  // namespace http
