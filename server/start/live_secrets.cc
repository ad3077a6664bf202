// See live_secrets.h.
#include "server/start/live_secrets.h"

#include <utility>

#include "base/os/posix_env.h"
#include "net/peer/handshake.h"
#include "node/config/config_doubts.h"
#include "server/start/protection.h"

namespace server {
namespace {

constexpr base::Micros kSecretLookTime = base::kSecond / 2;
// In a StatefulSet a changed Secret must end the old secret_raft without an operator. Each kubelet delivers it within about two minutes.
constexpr base::Micros kPodsRotationTime = 300 * base::kSecond;

std::string secret_news(const std::string& key, const AcceptedSecret& secret, const char* until) {
  if (secret.others().empty()) return key + " was reloaded; no other value is accepted";
  if (!secret.previous().empty()) return key + " was reloaded; " + key + "_previous is accepted too";
  return key + " was reloaded; the value before is accepted too, " + until;
}

// Null: the key is empty. A start, and a change of the settings, refuse a wrong text.
http::SharedUsers users_of(const node::Config& config) {
  if (config.api_users.empty()) return nullptr;
  auto users = http::parse_users(config.api_users, "api_users");
  return std::make_shared<const http::Users>(users ? std::move(*users) : http::Users());
}

}  // namespace

AcceptedSecret::AcceptedSecret(std::string current, std::string previous)
    : current_(std::move(current)), previous_(current_.empty() ? std::string() : std::move(previous)) {}

bool AcceptedSecret::change(const std::string& current, const std::string& previous) {
  if (current_.empty() || current.empty() || (current == current_ && previous == previous_)) return false;
  replaced_.push_back(current_);
  std::erase(replaced_, current);
  // Nodes that have seen no change still have the oldest value.
  if (replaced_.size() >= net::kSecretsMax) replaced_.erase(replaced_.begin() + 1);
  if (!previous.empty()) replaced_.clear();
  current_ = current;
  previous_ = previous;
  return true;
}

std::vector<std::string> AcceptedSecret::others() const {
  return previous_.empty() ? replaced_ : std::vector<std::string>{previous_};
}

LiveSecrets::LiveSecrets(node::Config config)
    : reload_(config.reload_secrets),
      config_(std::move(config)),
      raft_(config_.secret_raft, config_.secret_raft_previous),
      api_(config_.secret_api, config_.secret_api_previous),
      users_(users_of(config_)) {
  const base::MutexLock lock(state_mutex_);
  told_trouble_ = seen_trouble_ = doubt_of(config_.rotating_secrets());  // the start has warned
  publish();
}

AcceptedSecret LiveSecrets::raft() const {
  const base::MutexLock lock(state_mutex_);
  return raft_;
}

AcceptedSecret LiveSecrets::api() const {
  const base::MutexLock lock(state_mutex_);
  return api_;
}

void LiveSecrets::follow(const node::Config& live, bool sets_password) {
  const base::MutexLock lock(state_mutex_);
  if (sets_password) api_ = AcceptedSecret(live.secret_api, live.secret_api_previous);
  if (users_ != nullptr || !live.api_users.empty()) {  // a login that has begun does not end
    users_ = users_of(live);
    if (users_ == nullptr) users_ = std::make_shared<const http::Users>();
  }
  publish();
  config_ = live;
  config_.secret_raft = raft_.current();
  config_.secret_api = api_.current();
  record_protection(config_);
}

void LiveSecrets::set_closure(const http::Closure& closure) {
  const base::MutexLock lock(state_mutex_);
  if (std::exchange(closure_, closure) != closure) publish();
}

void LiveSecrets::publish() {
  auto secrets = std::make_shared<const http::LoginSecrets>(
      http::LoginSecrets{api_.current(), api_.others(), raft_.current() + api_.current(), users_, closure_});
  const base::MutexLock lock(mutex_);
  login_ = std::move(secrets);
}

std::shared_ptr<const http::LoginSecrets> LiveSecrets::login() const {
  const base::MutexLock lock(mutex_);
  return login_;
}

void LiveSecrets::watch(base::Lane& lane, Hooks hooks) {
  lane_ = &lane;
  hooks_ = std::move(hooks);
  if (reload_) look_later();
}

void LiveSecrets::look_later() {
  lane_->post_at(base::now() + kSecretLookTime, [this] {
    const base::MutexLock lock(state_mutex_);
    look();
    end_replaced_raft_secret();
    look_later();
  });
}

// An editor may be writing the file. So only what two looks have seen counts.
void LiveSecrets::look() {
  const auto found = reload_();
  const std::string trouble = found ? doubt_of(*found)
                              : found.error().code == base::Code::kNotFound
                                  ? ""
                                  : "the secrets cannot be reloaded, and stay as they are: " + found.error().message;
  const auto before = std::exchange(seen_, found ? std::optional(*found) : std::nullopt);
  if (found && before == seen_) take(*found);
  if (std::exchange(seen_trouble_, trouble) != trouble || std::exchange(told_trouble_, trouble) == trouble) return;
  if (!trouble.empty()) hooks_.tell("", trouble);
}

// Empty: there is none.
std::string LiveSecrets::doubt_of(const node::RotatingSecrets& found) const {
  std::string text;
  const auto look_at = [&text](const std::string& key, const std::string& value, const std::string& in_use) {
    const std::string doubt =
        value.empty() && !in_use.empty()
            ? "is empty or missing now; the node keeps its value only until it restarts, so write it back"
            : node::doubt_of_encoding(value);
    if (!doubt.empty()) text += (text.empty() ? "" : ". ") + key + " " + doubt;
  };
  look_at("secret_raft", found.raft, raft_.current());
  look_at("secret_raft_previous", found.raft_previous, "");
  look_at("secret_api", found.api, api_.current());
  look_at("secret_api_previous", found.api_previous, "");
  return text;
}

void LiveSecrets::end_replaced_raft_secret() {
  if (!config_.in_stateful_set() || base::now() < raft_changed_at_ + kPodsRotationTime) return;
  if (!raft_.forget_replaced()) return;
  hooks_.raft_changed(raft_);
  hooks_.tell("secret_raft", "the secret_raft before the last change is not accepted any more");
}

base::Status LiveSecrets::reload() {
  if (!reload_) return {};
  const base::MutexLock lock(state_mutex_);
  const auto found = reload_();
  if (found) take(*found);
  return found || found.error().code == base::Code::kNotFound ? base::ok() : found.error();
}

void LiveSecrets::take(const node::RotatingSecrets& secrets) {
  const bool raft_changed = raft_.change(secrets.raft, secrets.raft_previous);
  const bool api_changed = api_.change(secrets.api, secrets.api_previous);
  if (!raft_changed && !api_changed) return;
  publish();
  if (raft_changed) hooks_.raft_changed(raft_);
  config_.secret_raft = raft_.current();
  config_.secret_api = api_.current();
  record_protection(config_);
  constexpr char kUntilRestart[] = "until this node restarts";
  if (api_changed) hooks_.tell("secret_api", secret_news("secret_api", api_, kUntilRestart));
  if (!raft_changed) return;
  raft_changed_at_ = base::now();
  hooks_.tell("secret_raft",
              secret_news("secret_raft", raft_, config_.in_stateful_set() ? "for 5 minutes" : kUntilRestart));
}

}  // namespace server
