// Sessions: keep a browser logged in (security.md, "Sessions"). What the browser has is a token in a cookie that no script can read: who has logged
// in, and until when, sealed with a key that every node of the cluster makes of the same secrets. So each of them knows a session that another one
// has begun, also after a restart, and remembers only those that were ended. On the loop of the server.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "net/crypto.h"
#include "server/http/request.h"

namespace http {

struct Session {
  std::string id;          // random; the same for as long as the session is renewed
  std::string user;        // "": who has `secret_api`
  base::Micros begun = 0;  // in the time of the cluster (R17)
  base::Micros until = 0;
};

class Sessions {
 public:
  static constexpr base::Micros kIdle = 3600 * base::kSecond;             // without a request that renews it
  static constexpr base::Micros kLongest = base::Micros{7} * 24 * kIdle;  // then somebody logs in again
  static constexpr base::Micros kToldFor = 60 * base::kSecond;            // the other nodes hear of an end for so long
  static constexpr std::size_t kEndedMax = 10'000;  // above this, those that expire soonest are forgotten
  using Time = std::function<base::Micros()>;

  // `secrets`: what all nodes of the cluster know and nobody else does; "": a key of this process. `time`: of the cluster.
  Sessions(const std::string& secrets, Time time);
  // With other secrets than before, all sessions end.
  void use_secrets(const std::string& secrets);

  // What a request has in its cookies; "": nothing of ours.
  [[nodiscard]] std::string token_of(const Request& request) const;
  // Who that is, if the session still lasts. `password_of` gives what the user logs in with now, or nothing: a new password ends his sessions.
  using PasswordOf = std::function<std::optional<std::string>(const std::string& user)>;
  [[nodiscard]] std::optional<Session> find(const std::string& token, const PasswordOf& password_of) const;
  // A new session; or the same one, with more time. The value of the header `Set-Cookie`.
  [[nodiscard]] std::string begin(const std::string& user, const std::string& password, bool secure) const;
  [[nodiscard]] std::string renew(Session session, const std::string& password, bool secure) const;
  // Ends it on this node, and by ended() on the others. Returns the header that takes the cookie away.
  std::string end(const std::string& id, bool secure);

  // The sessions that were ended here lately, for the other nodes; and what they say.
  [[nodiscard]] std::vector<std::string> ended() const;
  void ended_elsewhere(const std::string& id);
  [[nodiscard]] bool has_ended(const std::string& id) const { return ended_.contains(id); }

 private:
  [[nodiscard]] std::string seal(const std::string& text, const std::string& password) const;
  [[nodiscard]] std::string cookie(const std::string& token, bool secure) const;
  void remember(const std::string& id, bool here);

  struct End {
    base::Micros at = 0;
    bool here = false;
  };
  const Time time_;
  net::Digest key_{};
  bool open_ = false;  // there is a key: without one nobody gets a session
  std::string
      name_;  // of the cookie: another one for each cluster, because a browser keeps one set for all ports of a host
  std::map<std::string, End> ended_;  // by id
};

}  // namespace http
