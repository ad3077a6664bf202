// Checks passwords; see server/http/auth/login.h.
#include "server/http/auth/login.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/text/ascii.h"
#include "base/text/base64.h"

namespace http {
namespace {

constexpr char kHow[] =
    "log in: send `Authorization: Bearer <secret_api>`, or any user name with the secret as password, or a user of "
    "`api_users_file`";

constexpr char kEnded[] = "the session has ended, or the password was changed; ";

// Looked at for names that are not there, so that the time does not tell which names are.
constexpr char kNobody[] =
    "$argon2id$v=19$m=65536,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

// A secret from a file often ends with a line break. Bearer cannot carry that; Basic can.
std::string without_spaces_around(std::string secret) {
  if (secret.find_first_not_of(" \t\r\n") == std::string::npos) return secret;  // an empty password never logs in
  secret.erase(secret.find_last_not_of(" \t\r\n") + 1);
  return secret.erase(0, secret.find_first_not_of(" \t\r\n"));
}

User owner(const std::string& name) {
  User user;
  user.name = name;
  user.allow(Permission::kAll);
  return user;
}

}  // namespace

base::Micros WrongPasswords::wait(const std::string& address, base::Micros now) const {
  const auto found = free_at_.find(address);
  if (found == free_at_.end()) return 0;
  return std::max<base::Micros>(0, found->second - now - (kBurst - 1) * kInterval);
}

void WrongPasswords::add(const std::string& address, base::Micros now) {
  if (free_at_.size() >= kAddressesMax && free_at_.count(address) == 0) {
    std::erase_if(free_at_, [now](const auto& entry) { return entry.second <= now; });
    if (free_at_.size() >= kAddressesMax)
      free_at_.erase(std::min_element(free_at_.begin(), free_at_.end(),
                                      [](const auto& a, const auto& b) { return a.second < b.second; }));
  }
  base::Micros& free_at = free_at_[address];
  free_at = std::max(free_at, now) + kInterval;
}

Login::Login(std::string secret, UsersFile users, Sessions sessions)
    : secret_(std::move(secret)),
      users_(std::move(users)),
      sessions_(std::move(sessions)),
      owner_(std::make_shared<const Caller>(owner(needed() ? "secret_api" : "nobody"), nullptr,
                                            accounts_.of(needed() ? "secret_api" : "nobody"))) {}

// RFC 9110, 11.4: the scheme in any case, one or more spaces, the rest.
std::optional<Login::Given> Login::read_authorization(const std::string& header) {
  const std::size_t space = header.find(' ');
  if (space == std::string::npos) return std::nullopt;
  const std::string scheme = base::lower_case(header.substr(0, space));
  const std::size_t begin = header.find_first_not_of(' ', space);
  const std::string rest = begin == std::string::npos ? "" : header.substr(begin);
  const auto split = [](const std::string& text, std::size_t colon) {
    return Given{text.substr(0, colon), colon == std::string::npos ? "" : text.substr(colon + 1), "", false};
  };
  if (scheme == "bearer") {
    Given given = split(rest, rest.find(':'));
    given.secret = rest;
    given.bearer = true;
    return given;
  }
  if (scheme != "basic") return std::nullopt;
  base::Bytes decoded;
  if (!base::decode_base64(rest, decoded)) return std::nullopt;
  const std::string text(base::text_of(decoded));
  const std::size_t colon = text.find(':');
  if (colon == std::string::npos) return std::nullopt;
  Given given = split(text, colon);
  given.secret = given.password;
  return given;
}

std::string Login::claimed_user(const Request& request) const {
  const auto given = read_authorization(std::string(request.header("authorization")));
  return given && users_.known()->count(given->user) != 0 ? given->user : "";
}

Login::Verdict Login::refuse(Refusal refusal) {
  ++refused_;
  return {Verdict::Kind::kRefused, std::move(refusal)};
}

void Login::take_new_secrets() {
  if (!source_) return;
  const auto before = std::exchange(secrets_, source_());
  if (before == secrets_) return;
  ++secret_changes_;
  const bool was_needed = needed();
  secret_ = secrets_->current;
  if (secrets_->users) users_.use_unless_file(secrets_->users);
  if (needed() != was_needed)
    owner_ = std::make_shared<const Caller>(owner("secret_api"), nullptr, accounts_.of("secret_api"));
  if (!secrets_->of_sessions.empty()) sessions_.use_secrets(secrets_->of_sessions);
}

Closure Login::closure() {
  take_new_secrets();
  return secrets_ ? secrets_->closure : Closure();
}

bool Login::still_holds(const Proof& proof, base::Micros now) {
  if (closure().kind == Closure::Kind::kClosed) return false;
  if (!needed()) return true;
  const SharedUsers users = users_.users(now);
  if (proof.session) {
    const bool has_same_key = !secrets_ || secrets_->of_sessions == proof.of_sessions;
    if (!has_same_key || sessions_.has_ended(proof.session->id)) return false;
  }
  if (proof.caller == owner_) return is_secret(proof.password);
  const auto user = users->find(proof.caller->user().name);
  if (user == users->end() || user->second.password != proof.caller->user().password) return false;
  const auto caller = caller_of(*users, user->first);
  return caller->covers(*proof.caller);
}

bool Login::is_secret(const std::string& given) const {
  const auto matches = [&given](const std::string& secret) {
    return !secret.empty() && (same_secret(given, secret) || same_secret(given, without_spaces_around(secret)));
  };
  return matches(secret_) || (secrets_ && std::any_of(secrets_->others.begin(), secrets_->others.end(), matches));
}

Passwords::Answer Login::check_user(const Users& users, const Given& given, const std::string& address,
                                    base::Micros now, const base::Task& again) {
  const auto user = users.find(given.user);
  const bool there = user != users.end() && !user->second.password.empty();
  const bool hashes =
      std::any_of(users.begin(), users.end(), [](const auto& one) { return is_hash(one.second.password); });
  if (!there && !hashes) return Passwords::Answer::kWrong;
  const Passwords::Answer answer =
      passwords_.check(there ? user->second.password : kNobody, given.password, address, now, again);
  return !there && answer == Passwords::Answer::kRight ? Passwords::Answer::kWrong : answer;
}

std::shared_ptr<const Caller> Login::caller_of(const Users& users, const std::string& name) {
  const auto anybody = users.find(kEverybody);
  return std::make_shared<const Caller>(
      users.at(name), anybody == users.end() ? nullptr : std::make_shared<const User>(anybody->second),
      accounts_.of(name));
}

// What a session stands for; nothing: that user cannot log in any more.
std::optional<std::string> Login::password_of(const Users& users, const std::string& user) const {
  if (user.empty()) return secret_.empty() ? std::nullopt : std::optional(secret_);
  const auto found = users.find(user);
  if (found == users.end() || found->second.password.empty()) return std::nullopt;
  return found->second.password;
}

bool Login::check_session(const Request& request, const SharedUsers& users, Proof& proof) {
  const std::string token = sessions_.token_of(request);
  if (token.empty()) return false;
  auto session = sessions_.find(token, [&](const std::string& user) { return password_of(*users, user); });
  if (!session) return false;
  // Without `users`: the next request shows its cookie again.
  proof = {"", session->user, false, session->user.empty() ? owner_ : caller_of(*users, session->user), nullptr, {}};
  proof.password = secret_;
  proof.of_sessions = secrets_ ? secrets_->of_sessions : "";
  proof.session = std::move(session);
  return true;
}

std::string Login::keep(const Request& request, bool secure) const {
  const Users& users = *users_.known();
  const auto find = [&](const std::string& user) { return password_of(users, user); };
  if (request.headers.count("authorization") == 0) {
    const auto session = sessions_.find(sessions_.token_of(request), find);
    return session ? sessions_.renew(*session, *find(session->user), secure) : "";
  }
  const std::string user = request.caller == owner_ ? "" : request.caller->user().name;
  const auto password = find(user);
  return password ? sessions_.begin(user, *password, secure) : "";
}

std::string Login::forget(const Request& request, bool secure) {
  const Users& users = *users_.known();
  const auto session =
      sessions_.find(sessions_.token_of(request), [&](const std::string& user) { return password_of(users, user); });
  return sessions_.end(session ? session->id : "", secure);
}

Login::Verdict Login::check(const Request& request, const std::string& address, Proof& proof, base::Micros now,
                            const base::Task& again) {
  take_new_secrets();
  if (!needed()) {
    proof.caller = owner_;
    return {};
  }
  if (proof.caller == owner_ && proof.secret_changes != secret_changes_) proof = {};
  const SharedUsers users = users_.users(now);
  const std::string authorization(request.header("authorization"));
  if (authorization.empty() && check_session(request, users, proof)) return {};
  if (proof.caller && proof.users == users &&
      net::equal_secret(base::view_of(proof.authorization), base::view_of(authorization)))
    return {};
  const auto anybody = users->find(kEverybody);
  const std::shared_ptr<const User> everybody =
      anybody == users->end() ? nullptr : std::make_shared<const User>(anybody->second);
  const bool ended = authorization.empty() && !sessions_.token_of(request).empty();
  const Refusal login{401, (ended ? kEnded : "") + std::string(kHow), {{"WWW-Authenticate", kBasic}}};
  if (authorization.empty()) {
    if (!everybody) return {Verdict::Kind::kRefused, login};
    proof = {"", "", false, std::make_shared<const Caller>(*everybody, nullptr, accounts_.of(kEverybody)), users, {}};
    return {};
  }
  if (const base::Micros wait = wrong_.wait(address, now); wait > 0) {
    const std::string seconds = std::to_string((wait + base::kSecond - 1) / base::kSecond);
    return refuse({429,
                   "too many wrong passwords from your address; try again in " + seconds + " s",
                   {{"Retry-After", seconds}}});
  }
  const auto given = read_authorization(authorization);
  if (given && is_secret(given->secret)) {
    proof = {authorization, given->bearer ? "bearer" : given->user, given->bearer, owner_, users, {}, secret_changes_,
             given->secret};
    return {};
  }
  const auto answer = given ? check_user(*users, *given, address, now, again) : Passwords::Answer::kWrong;
  switch (answer) {
    case Passwords::Answer::kLater:
      return {Verdict::Kind::kLater};
    case Passwords::Answer::kBusy:
      return refuse(
          {503, "too many log in at this moment; nothing was applied; try again in 1 s", {{"Retry-After", "1"}}});
    case Passwords::Answer::kRight:
      proof = {authorization, given->user, given->bearer, caller_of(*users, given->user), users, {}};
      return {};
    case Passwords::Answer::kWrong:
      break;
  }
  wrong_.add(address, now);
  Refusal wrong = login;
  wrong.why = "wrong password; " + wrong.why;
  return refuse(std::move(wrong));
}

std::string client_address(const sockaddr* address) {
  constexpr std::size_t kNetworkSize = 8;
  if (address->sa_family == AF_INET) {
    const auto& host = reinterpret_cast<const sockaddr_in*>(address)->sin_addr;
    return {reinterpret_cast<const char*>(&host), sizeof host};
  }
  if (address->sa_family != AF_INET6) return {};
  const in6_addr& host = reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
  const char* const bytes = reinterpret_cast<const char*>(host.s6_addr);
  if (IN6_IS_ADDR_V4MAPPED(&host)) return {bytes + 12, 4};
  return {bytes, kNetworkSize};
}

}  // namespace http
