// Seals and reads the tokens of sessions; see server/http/auth/sessions.h.
//
//   <id, 16 digits>.<begun, 16 digits>.<until, 16 digits>.<user, two digits for each byte>.<seal, 64 digits>     all hexadecimal
#include "server/http/auth/sessions.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/hex.h"
#include "base/text/integer.h"

namespace http {
namespace {

constexpr std::size_t kNumber = 16;
constexpr std::size_t kTokenMax = 4096;

std::optional<std::string> text_in(std::string_view digits) {
  std::string out;
  if (digits.size() % 2 != 0) return std::nullopt;
  for (std::size_t at = 0; at < digits.size(); at += 2) {
    const auto letter = base::parse_integer<std::uint64_t>(digits.substr(at, 2), 16);
    if (!letter) return std::nullopt;
    out += static_cast<char>(*letter);
  }
  return out;
}

}  // namespace

Sessions::Sessions(const std::string& secrets, Time time) : time_(std::move(time)) { use_secrets(secrets); }

void Sessions::use_secrets(const std::string& secrets) {
  std::string secret = secrets;
  for (int i = 0; i < 4; ++i) secret += secrets.empty() ? base::hex16(base::posix_env().random()) : "";
  const auto key = net::derive_key(base::view_of(secret), {}, "hiqlite sessions");
  const auto name = net::derive_key(base::view_of(secret), {}, "hiqlite name of the cookie");
  if (key) key_ = *key;
  open_ = key.has_value();
  name_ = "hiqlite-" + (name ? base::hex(base::ByteView(*name).first(4)) : "session");
}

std::string Sessions::seal(const std::string& text, const std::string& password) const {
  if (!open_) return "";
  const std::string all = text + "." + password;
  const auto digest = net::hmac_sha256(key_, base::view_of(all));
  return digest ? base::hex(*digest) : "";
}

std::string Sessions::token_of(const Request& request) const {
  const std::string all(request.header("cookie"));
  for (std::size_t begin = 0; begin < all.size();) {
    const std::size_t end = std::min(all.find(';', begin), all.size());
    const std::string_view one = std::string_view(all).substr(begin, end - begin);
    const std::size_t first = std::min(one.find_first_not_of(' '), one.size());
    if (one.substr(first).starts_with(name_ + "=")) return std::string(one.substr(first + name_.size() + 1));
    begin = end + 1;
  }
  return "";
}

std::optional<Session> Sessions::find(const std::string& token, const PasswordOf& password_of) const {
  const std::size_t at = token.rfind('.');
  if (at == std::string::npos || token.size() > kTokenMax || at < 3 * (kNumber + 1)) return std::nullopt;
  const std::string text = token.substr(0, at);
  const auto begun = base::parse_integer<std::uint64_t>(std::string_view(text).substr(kNumber + 1, kNumber), 16);
  const auto until = base::parse_integer<std::uint64_t>(std::string_view(text).substr(2 * (kNumber + 1), kNumber), 16);
  const auto user = text_in(std::string_view(text).substr(3 * (kNumber + 1)));
  if (!begun || !until || !user) return std::nullopt;
  const auto password = password_of(*user);
  if (!password) return std::nullopt;
  const std::string sealed = seal(text, *password);
  if (sealed.empty() || !net::equal_secret(base::view_of(sealed), base::view_of(token).subspan(at + 1)))
    return std::nullopt;
  Session session{text.substr(0, kNumber), *user, static_cast<base::Micros>(*begun), static_cast<base::Micros>(*until)};
  if (session.until <= time_() || ended_.count(session.id) != 0) return std::nullopt;
  return session;
}

std::string Sessions::begin(const std::string& user, const std::string& password, bool secure) const {
  return renew({base::hex16(base::posix_env().random()), user, time_(), 0}, password, secure);
}

std::string Sessions::renew(Session session, const std::string& password, bool secure) const {
  session.until = std::min(time_() + kIdle, session.begun + kLongest);
  const std::string text = session.id + "." + base::hex16(static_cast<std::uint64_t>(session.begun)) + "." +
                           base::hex16(static_cast<std::uint64_t>(session.until)) + "." +
                           base::hex(base::view_of(session.user));
  return cookie(text + "." + seal(text, password), secure);
}

// Without `Path` a browser takes the folder of /session as it sees it (RFC 6265, 5.1.4). So other applications behind a proxy do not get the cookie.
std::string Sessions::cookie(const std::string& token, bool secure) const {
  return name_ + "=" + token + "; HttpOnly; SameSite=Strict" + (secure ? "; Secure" : "") +
         (token.empty() ? "; Max-Age=0" : "");
}

void Sessions::remember(const std::string& id, bool here) {
  const base::Micros now = time_();
  if (id.size() != kNumber || !ended_.try_emplace(id, End{now, here}).second) return;
  std::erase_if(ended_, [now](const auto& one) { return one.second.at + kIdle < now; });
  if (ended_.size() > kEndedMax)
    ended_.erase(std::min_element(ended_.begin(), ended_.end(),
                                  [](const auto& a, const auto& b) { return a.second.at < b.second.at; }));
}

std::string Sessions::end(const std::string& id, bool secure) {
  remember(id, true);
  return cookie("", secure);
}

std::vector<std::string> Sessions::ended() const {
  std::vector<std::string> out;
  constexpr std::size_t kTold = 100;
  for (const auto& [id, end] : ended_)
    if (end.here && end.at + kToldFor > time_() && out.size() < kTold) out.push_back(id);
  return out;
}

void Sessions::ended_elsewhere(const std::string& id) { remember(id, false); }

}  // namespace http
