// Login: who asks this server. `secret_api` may do everything: a client sends it as `Authorization: Bearer <secret>`, or as the password of any user
// (`Basic`). The users of `api_users_file` send `Basic`, or `Bearer <name>:<password>`. Without secret and users nobody logs in, and the server
// listens on loopback only. On the loop of the server.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/lane.h"
#include "server/http/auth/account.h"
#include "server/http/auth/caller.h"
#include "server/http/auth/passwords.h"
#include "server/http/auth/sessions.h"
#include "server/http/auth/users_file.h"
#include "server/http/refusal.h"
#include "server/http/request.h"

struct sockaddr;

namespace http {

// Wrong passwords of one address: kBurst at once, then one in each kInterval. Over that, no password is looked at (429).
class WrongPasswords {
 public:
  static constexpr int kBurst = 10;
  static constexpr base::Micros kInterval = 3 * base::kSecond;
  static constexpr std::size_t kAddressesMax = 1000;  // above this, those that may try again soonest are forgotten

  // How long `address` has to wait; 0: it may try.
  [[nodiscard]] base::Micros wait(const std::string& address, base::Micros now) const;
  void add(const std::string& address, base::Micros now);
  [[nodiscard]] std::size_t size() const { return free_at_.size(); }

 private:
  std::map<std::string, base::Micros> free_at_;  // when all its wrong passwords are forgotten
};

// Why a node that began with an empty disk serves nobody (server/cluster/blank_guard.h).
struct Closure {
  enum class Kind : std::uint8_t { kOpen, kPending, kClosed };  // kPending: requests wait
  Kind kind = Kind::kOpen;
  std::string why;
  bool operator==(const Closure&) const = default;
};

// The secrets of a node at one moment.
struct LoginSecrets {
  std::string current;              // secret_api
  std::vector<std::string> others;  // accepted too, during a rotation
  std::string of_sessions;          // see Sessions
  SharedUsers users = nullptr;      // of `api_users`
  Closure closure = {};
};

class Login {
 public:
  // What one connection has proved. A connection that has logged in does not suffer when others at its address guess.
  struct Proof {
    std::string authorization;
    std::string user;
    bool bearer = false;
    std::shared_ptr<const Caller> caller;  // shared with the requests of the connection
    SharedUsers users = nullptr;           // the file as it was then: another version may have other permissions
    std::optional<Session> session = {};   // by a cookie: a browser sends it also when another page wants it to
    std::uint64_t secret_changes = 0;      // before it
    std::string password = {};             // for `secret_api`: the value that was given
    std::string of_sessions = {};          // LoginSecrets::of_sessions, for a session
  };
  struct Verdict {
    enum class Kind : std::uint8_t { kIn, kRefused, kLater };
    Kind kind = Kind::kIn;
    Refusal refusal = {};  // kRefused
  };

  Login(std::string secret, UsersFile users, Sessions sessions);
  // Before the server starts. From then on `source` gives the secrets for each request; it returns the same object until they change.
  using SecretsSource = std::function<std::shared_ptr<const LoginSecrets>()>;
  void follow(SecretsSource source) {
    source_ = std::move(source);
    take_new_secrets();
  }
  [[nodiscard]] bool needed() const { return !secret_.empty() || users_.configured(); }
  // `address` is of the client (client_address()). kIn: `proof` says who it is. kLater: a password is being looked at; `again` is called when that
  // is done, on any thread, and then the caller asks once more.
  Verdict check(const Request& request, const std::string& address, Proof& proof, base::Micros now,
                const base::Task& again);
  // Whether a request or a stream that has logged in with `proof` may go on: its password, its session and its rights are still there.
  bool still_holds(const Proof& proof, base::Micros now);
  Closure closure();
  // The user whom a request names, if `api_users_file` has that name; else "". An unknown name may be a misplaced password.
  [[nodiscard]] std::string claimed_user(const Request& request) const;
  // For a browser: the header `Set-Cookie` that keeps this caller logged in, or gives his session more time. "": there is no password to stand for.
  [[nodiscard]] std::string keep(const Request& request, bool secure) const;
  // Ends the session of the request. The header that takes the cookie away.
  std::string forget(const Request& request, bool secure);
  [[nodiscard]] Sessions& sessions() { return sessions_; }
  [[nodiscard]] std::uint64_t refused() const { return refused_; }
  [[nodiscard]] const Accounts& accounts() const { return accounts_; }
  [[nodiscard]] const UsersFile& users() const { return users_; }

 private:
  struct Given {
    std::string user;
    std::string password;
    std::string secret;  // what would be `secret_api`
    bool bearer = false;
  };
  static std::optional<Given> read_authorization(const std::string& header);
  [[nodiscard]] std::optional<std::string> password_of(const Users& users, const std::string& user) const;
  bool check_session(const Request& request, const SharedUsers& users, Proof& proof);
  std::shared_ptr<const Caller> caller_of(const Users& users, const std::string& name);
  Verdict refuse(Refusal refusal);
  void take_new_secrets();
  [[nodiscard]] bool is_secret(const std::string& given) const;
  Passwords::Answer check_user(const Users& users, const Given& given, const std::string& address, base::Micros now,
                               const base::Task& again);

  std::string secret_;
  SecretsSource source_;
  std::shared_ptr<const LoginSecrets> secrets_;  // shared with the source
  std::uint64_t secret_changes_ = 0;
  UsersFile users_;
  Sessions sessions_;
  Passwords passwords_;
  Accounts accounts_;
  std::shared_ptr<const Caller> owner_;  // may do everything
  WrongPasswords wrong_;
  std::uint64_t refused_ = 0;
};

// Who a client is for the limit: its IPv4 address, or the first half of its IPv6 address, because a host usually has all of the other half.
std::string client_address(const sockaddr* address);

}  // namespace http
