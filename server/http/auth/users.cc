// Reads the users file; see server/http/auth/users.h. Every mistake is an error: a misspelt "read_only" would let a user write.
#include "server/http/auth/users.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text/c_locale.h"
#include "base/text/json.h"
#include "base/text/json_place.h"

namespace http {
namespace {

using base::Json;

constexpr std::array<const char*, 14> kNames = {
    "all",   "execute", "query",          "load",   "backup",     "snapshot", "status",
    "ready", "join",    "join-read-only", "remove", "leader-ops", "ui",       "join-read-replica"};
constexpr std::uint64_t kRateMax = 1'000'000;
constexpr std::uint64_t kMost = std::uint64_t{1} << 53;  // a JSON number that every program reads the same

// These change nothing.
constexpr std::array kHarmless = {Permission::kQuery, Permission::kBackup, Permission::kStatus, Permission::kReady,
                                  Permission::kUi};

// Where it is in the file, for errors.
struct Place {
  std::string source;
  std::string_view text;  // of the whole file
  std::string user;
  std::vector<std::string> path;
  [[nodiscard]] Place below(const std::string& step) const {
    Place inner = *this;
    inner.path.push_back(step);
    return inner;
  }
  // Parses the file again.
  [[nodiscard]] base::Error error(const std::string& what) const {
    const std::string line = std::to_string(base::json_line_of(text, path));
    return base::make_error(base::Code::kConfig, source + ":" + line + ": " + user + ": " + what);
  }
};

base::Status read_permissions(const Place& at, const Json& list, User& user) {
  if (!list.is_array()) return at.error("\"perms\" must be a list, such as [\"query\", \"execute\"]");
  for (std::size_t i = 0; i < list.size(); ++i) {
    const Json& each = list[i];
    std::size_t found = 0;
    while (found < kNames.size() && !(each.is_string() && each.get_ref<const std::string&>() == kNames[found])) ++found;
    if (found == kNames.size()) {
      std::string all;
      for (const char* const name : kNames) all += std::string(all.empty() ? "" : ", ") + name;
      return at.below(std::to_string(i)).error("\"perms\" has a permission that is none of: " + all);
    }
    user.allow(static_cast<Permission>(found));
  }
  return {};
}

base::Status read_databases(const Place& at, const Json& list, User& user) {
  const std::string expected =
      "\"databases\" must be a list of names, such as [\"app.db\", \"t_*\"]; without it, all are meant";
  if (!list.is_array() || list.empty()) return at.error(expected);
  for (const Json& each : list) {
    if (!each.is_string() || each.get_ref<const std::string&>().empty()) return at.error(expected);
    user.databases.push_back(each.get<std::string>());
  }
  return {};
}

template <class Number>
base::Status read_number(const Place& at, const std::string& key, const Json& value, std::uint64_t most, Number& out) {
  if (!value.is_number_unsigned() || value.get<std::uint64_t>() > most)
    return at.error("\"limits\": \"" + key + "\" must be a whole number without quotes or a point, at most " +
                    std::to_string(most) + "; 0: no limit");
  out = static_cast<Number>(value.get<std::uint64_t>());
  return {};
}

base::Status read_limit(const Place& at, const std::string& key, const Json& value, UserLimits& limits) {
  if (key == "requests_per_s") return read_number(at, key, value, kRateMax, limits.requests_per_s);
  if (key == "statements_per_s") return read_number(at, key, value, kRateMax, limits.statements_per_s);
  if (key == "parallel") return read_number(at, key, value, kRateMax, limits.parallel);
  if (key == "time_ms") return read_number(at, key, value, 86'400'000, limits.time_ms);
  if (key == "rows") return read_number(at, key, value, kMost, limits.rows);
  if (key == "bytes") return read_number(at, key, value, kMost, limits.bytes);
  return at.error("\"limits\" has the unknown key \"" + key +
                  "\"; known are requests_per_s, statements_per_s, parallel, rows, bytes, time_ms");
}

base::Status read_limits(const Place& at, const Json& table, UserLimits& limits) {
  if (!table.is_object()) return at.error("\"limits\" must be an object, such as {\"requests_per_s\": 100}");
  for (const auto& [key, value] : table.items()) HQL_TRY(read_limit(at.below(key), key, value, limits));
  return {};
}

// A hash must be one that we can check, within a time and a memory that a server has.
base::Status check_password(const Place& at, const std::string& password) {
  constexpr std::size_t kHashSizeMax = 127;
  constexpr unsigned kKibibytesMax = 1U << 20;
  constexpr unsigned kRoundsMax = 20;
  for (const char* const other : {"$2a$", "$2b$", "$2y$", "$argon2i$", "$argon2d$", "$scrypt$", "$5$", "$6$"})
    if (password.starts_with(other))
      return at.error(
          "\"password\" is hashed in a way that is not known here; `hiqlite hash-password` makes an Argon2id hash");
  if (!is_hash(password)) return {};
  unsigned kibibytes = 0;
  unsigned rounds = 0;
  const int read = std::sscanf(password.c_str(), "$argon2id$v=19$m=%u,t=%u,p=1$", &kibibytes, &rounds);
  if (read == 2 && password.size() <= kHashSizeMax && kibibytes <= kKibibytesMax && rounds <= kRoundsMax) return {};
  return at.error(
      "\"password\" is an Argon2id hash that cannot be checked here (v=19, p=1, m up to 1 GiB, t up to 20); "
      "`hiqlite hash-password` makes one");
}

base::Status read_key(const Place& at, const std::string& key, const Json& value, User& user) {
  if (key == "username") return {};
  if (key == "perms") return read_permissions(at, value, user);
  if (key == "databases") return read_databases(at, value, user);
  if (key == "limits") return read_limits(at, value, user.limits);
  if (key == "password") {
    if (!value.is_string()) return at.error("\"password\" must be a text");
    user.password = value.get<std::string>();
    return check_password(at, user.password);
  }
  if (key == "read_only") {
    if (!value.is_boolean()) return at.error("\"read_only\" must be true or false");
    user.read_only = value.get<bool>();
    return {};
  }
  return at.error("unknown key \"" + key + "\"; known are username, password, perms, databases, read_only, limits");
}

base::Result<User> read_user(Place at, const Json& entry) {
  const auto name = entry.is_object() ? entry.find("username") : entry.end();
  if (!entry.is_object() || name == entry.end() || !name->is_string() || name->get_ref<const std::string&>().empty())
    return at.error("expected is {\"username\": \"bob\", \"password\": \"...\", \"perms\": [\"query\"]}");
  User user;
  user.name = name->get<std::string>();
  at.user = "user \"" + user.name + "\"";
  if (user.name.find(':') != std::string::npos)
    return at.error("a colon in a name cannot be sent (Basic authentication)");
  for (const auto& [key, value] : entry.items()) HQL_TRY(read_key(at.below(key), key, value, user));
  if (user.password.empty() && user.name != kEverybody) return at.error("\"password\" is missing");
  return user;
}

}  // namespace

bool is_hash(const std::string& password) { return password.starts_with("$argon2id$"); }

const char* to_string(Permission permission) { return kNames[static_cast<std::size_t>(permission)]; }

bool User::may(Permission permission) const {
  const auto has = [this](Permission one) { return (permissions >> static_cast<unsigned>(one) & 1U) != 0; };
  if (!has(permission) && !has(Permission::kAll)) return false;
  return !read_only || std::find(kHarmless.begin(), kHarmless.end(), permission) != kHarmless.end();
}

bool User::reaches(const std::string& database) const {
  if (databases.empty()) return true;
  for (const std::string& pattern : databases)
    if (base::matches_pattern(pattern, database)) return true;
  return false;
}

base::Result<Users> parse_users(const std::string& text, const std::string& source) {
  const auto read = base::read_json(text, source);
  if (!read) return base::make_error(base::Code::kConfig, read.error().message);
  const Json& list = *read;
  const Place at{source, text, "the file", {}};
  if (list.is_discarded()) return base::make_error(base::Code::kConfig, source + ":" + base::json_syntax_error(text));
  if (!list.is_array()) return at.error("expected is a JSON array of users, as rqlite's -auth has it");
  if (list.size() > kUsersMax) return at.error("it has more than " + std::to_string(kUsersMax) + " users");
  Users users;
  for (std::size_t i = 0; i < list.size(); ++i) {
    const Place entry{source, text, "entry " + std::to_string(i + 1), {std::to_string(i)}};
    HQL_ASSIGN(user, read_user(entry, list[i]));
    const std::string name = user.name;
    if (!users.emplace(name, std::move(user)).second) return entry.error("user \"" + name + "\" is there twice");
  }
  return users;
}

}  // namespace http
