// LiveSecrets: the values of secret_raft and secret_api that a running node accepts (docs/operations/security.md, "Rotate a secret").
// It reloads them from their files. Caller: server/owned_node.cc. Any thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "base/result.h"
#include "node/config/config.h"
#include "server/http/auth/login.h"

namespace server {

// One secret over its changes.
class AcceptedSecret {
 public:
  AcceptedSecret(std::string current, std::string previous);
  // Without `previous`, a replaced value stays accepted until the restart: nothing tells whether the others have the new one yet.
  // A secret neither appears nor vanishes without a restart. Returns whether others() or current() have changed.
  bool change(const std::string& current, const std::string& previous);
  // Returns whether there was a replaced value.
  bool forget_replaced() { return !std::exchange(replaced_, {}).empty(); }
  [[nodiscard]] const std::string& current() const { return current_; }
  [[nodiscard]] const std::string& previous() const { return previous_; }
  [[nodiscard]] std::vector<std::string> others() const;

 private:
  std::string current_;
  std::string previous_;
  std::vector<std::string> replaced_;  // the oldest first
};

class LiveSecrets {
 public:
  struct Hooks {
    std::function<void(const AcceptedSecret&)> raft_changed;
    std::function<void(const std::string& key, const std::string& text)>
        tell;  // for people; `key` is empty for trouble
  };
  explicit LiveSecrets(node::Config config);

  [[nodiscard]] AcceptedSecret raft() const;
  [[nodiscard]] AcceptedSecret api() const;
  [[nodiscard]] std::shared_ptr<const http::LoginSecrets> login() const;

  // The settings of the cluster have changed. `sets_password`: they have secret_api, and no local key wins over it.
  void follow(const node::Config& live, bool sets_password);
  void set_closure(const http::Closure& closure);
  // `lane` must end before this object does.
  void watch(base::Lane& lane, Hooks hooks);
  // Takes what the files have now.
  base::Status reload();

 private:
  void look_later();
  void look() REQUIRES(state_mutex_);
  [[nodiscard]] std::string doubt_of(const node::RotatingSecrets& found) const REQUIRES(state_mutex_);
  void take(const node::RotatingSecrets& secrets) REQUIRES(state_mutex_);
  void publish() REQUIRES(state_mutex_);
  void end_replaced_raft_secret() REQUIRES(state_mutex_);

  const std::function<base::Result<node::RotatingSecrets>()> reload_;
  base::Lane* lane_ = nullptr;
  Hooks hooks_;
  mutable base::Mutex state_mutex_;  // held while files are read
  node::Config config_ GUARDED_BY(state_mutex_);
  AcceptedSecret raft_ GUARDED_BY(state_mutex_);
  AcceptedSecret api_ GUARDED_BY(state_mutex_);
  http::SharedUsers users_ GUARDED_BY(state_mutex_);
  http::Closure closure_ GUARDED_BY(state_mutex_);
  std::optional<node::RotatingSecrets> seen_ GUARDED_BY(state_mutex_);  // at the last look
  base::Micros raft_changed_at_ GUARDED_BY(state_mutex_) = 0;
  std::string seen_trouble_ GUARDED_BY(state_mutex_);
  std::string told_trouble_ GUARDED_BY(state_mutex_);
  mutable base::Mutex mutex_;
  std::shared_ptr<const http::LoginSecrets> login_ GUARDED_BY(mutex_);  // shared with the HTTP server
};

}  // namespace server
