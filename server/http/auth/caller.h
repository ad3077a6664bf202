// Caller: who has sent a request, as the login found out. admit() is the one question that every handler asks before it acts: who is this, may it
// be done on that database, is there room in the limits. Any thread.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "server/http/auth/account.h"
#include "server/http/auth/users.h"
#include "server/http/refusal.h"

namespace http {

struct Request;

class Caller {
 public:
  // `everybody`: the user "*", whose permissions all others have too; may be null. `account` is shared with the server.
  Caller(User user, std::shared_ptr<const User> everybody, std::shared_ptr<Account> account)
      : user_(std::move(user)), everybody_(std::move(everybody)), account_(std::move(account)) {}

  [[nodiscard]] const User& user() const { return user_; }
  [[nodiscard]] const UserLimits& limits() const { return user_.limits; }
  [[nodiscard]] Account& account() const { return *account_; }
  [[nodiscard]] const std::shared_ptr<Account>& shared_account() const { return account_; }
  [[nodiscard]] bool may(Permission permission) const;
  [[nodiscard]] bool may(Permission permission, const std::string& database) const;
  // Whether this caller may do all that `before` may.
  [[nodiscard]] bool covers(const Caller& before) const;
  // May do everything, on all databases.
  [[nodiscard]] bool owns() const { return may(Permission::kAll) && !confined(); }
  // A user of some databases only. Its SQL sees nothing of what belongs to all: caches, counters, the sets about the node.
  [[nodiscard]] bool confined() const { return !user_.databases.empty(); }
  // Whose share of the node's threads this request takes. Null for who owns the node: all of them may be taken.
  [[nodiscard]] const Account* sharer() const { return owns() ? nullptr : account_.get(); }

 private:
  const User user_;
  const std::shared_ptr<const User> everybody_;
  const std::shared_ptr<Account> account_;
};

// For handlers that do not ask (Access::Check::kOwner in server/http/routes.h): only who may do everything gets there.
std::optional<Refusal> admit_all(const Caller& caller);
// Before a body is read. Who has not logged in gets no memory for one, unless "*" may do something that needs it.
std::optional<Refusal> admit_body(const Caller& caller);
// Nothing: go on. For what concerns the node. A user of some databases only is refused what changes the node.
std::optional<Refusal> admit(const Request& request, Permission permission);
// For SQL on `database` (its name, never ""). Charges the account with the statements.
std::optional<Refusal> admit(const Request& request, Permission permission, const std::string& database,
                             std::size_t statements);

}  // namespace http
