// See caller.h.
#include "server/http/auth/caller.h"

#include <algorithm>

#include "base/os/posix_env.h"
#include "server/http/request.h"

namespace http {
namespace {

// Who has not logged in is asked to; browsers then show their window.
Refusal forbidden(const Caller& caller, const std::string& what) {
  caller.account().add_refused();
  if (caller.user().name == kEverybody)
    return Refusal{401, "log in: without a login you may not " + what, {{"WWW-Authenticate", kBasic}}};
  const std::string name = caller.user().name;
  return Refusal{403, "user \"" + name + "\" may not " + what + "; nothing was changed", {}};
}

std::string words_of(const Caller& caller, Permission permission) {
  const std::string name = std::string("(permission `") + to_string(permission) + "`)";
  const bool only_reads = caller.user().read_only && !caller.may(permission);
  const std::string why = only_reads ? ": this user is `read_only`" : "";
  switch (permission) {
    case Permission::kExecute:
      return "write " + name + why;
    case Permission::kQuery:
      return "read " + name + why;
    default:
      return "do this " + name + why;
  }
}

}  // namespace

bool Caller::may(Permission permission) const {
  return user_.may(permission) || (everybody_ && everybody_->may(permission));
}

bool Caller::may(Permission permission, const std::string& database) const {
  return (user_.may(permission) && user_.reaches(database)) ||
         (everybody_ && everybody_->may(permission) && everybody_->reaches(database));
}

bool Caller::covers(const Caller& before) const {
  for (unsigned number = 0; number <= static_cast<unsigned>(Permission::kJoinReadReplica); ++number)
    if (const auto permission = static_cast<Permission>(number); before.may(permission) && !may(permission))
      return false;
  const auto is_kept = [this](const std::string& pattern) {
    return std::find(user_.databases.begin(), user_.databases.end(), pattern) != user_.databases.end();
  };
  return !confined() ||
         (before.confined() && std::all_of(before.user_.databases.begin(), before.user_.databases.end(), is_kept));
}

std::optional<Refusal> admit_all(const Caller& caller) {
  if (caller.owns()) return std::nullopt;
  return forbidden(caller, words_of(caller, Permission::kAll));
}

std::optional<Refusal> admit_body(const Caller& caller) {
  if (caller.user().name != kEverybody) return std::nullopt;
  for (const Permission permission :
       {Permission::kQuery, Permission::kExecute, Permission::kLoad, Permission::kRemove, Permission::kLeaderOps})
    if (caller.may(permission)) return std::nullopt;
  return forbidden(caller, "read or write");
}

std::optional<Refusal> admit(const Request& request, Permission permission) {
  if (!request.caller) return Refusal{403, "nobody has logged in", {}};
  const Caller& caller = *request.caller;
  if (!caller.may(permission)) return forbidden(caller, words_of(caller, permission));
  if (caller.confined() && permission != Permission::kStatus)
    return forbidden(caller, "change the node: this user has `databases` of its own");
  return std::nullopt;
}

std::optional<Refusal> admit(const Request& request, Permission permission, const std::string& database,
                             std::size_t statements) {
  if (!request.caller) return Refusal{403, "nobody has logged in", {}};
  const Caller& caller = *request.caller;
  if (!caller.may(permission)) return forbidden(caller, words_of(caller, permission));
  if (!caller.may(permission, database))
    return forbidden(caller, words_of(caller, permission) + " in database \"" + database + "\"");
  return caller.account().take_statements(caller.limits(), statements, base::posix_env().now());
}

}  // namespace http
