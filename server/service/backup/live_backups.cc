// See live_backups.h.
#include "server/service/backup/live_backups.h"

#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "node/config/config_keys.h"
#include "server/start/inputs.h"

namespace server {
namespace {

constexpr base::Micros kCallsLook = 100 * base::kMillisecond;
constexpr base::Micros kHeldWaitMax = 5 * base::kSecond;

std::string backup_keys_of(const node::Config& config) {
  std::string text;
  for (const node::ConfigKey& key : node::config_keys())
    if (is_backup_key(key.name)) text += node::toml_string(node::revealed_value(key, config));
  return text;
}

}  // namespace

LiveBackups::LiveBackups(node::Node& node, const audit::SharedLog& audit, base::Lane& loop,
                         const base::ThreadLane::FailureHandler& on_failure)
    : parts_{node, audit, loop, held_, on_failure}, lane_("hql-renew", on_failure) {}

base::Status LiveBackups::open() {
  const auto config = parts_.node.live_config();
  HQL_ASSIGN(made, Backups::make(parts_, *config));
  const base::MutexLock lock(mutex_);
  current_ = std::move(made);
  keys_ = backup_keys_of(*config);
  return {};
}

std::shared_ptr<Backups> LiveBackups::current() const {
  const base::MutexLock lock(mutex_);
  return current_;
}

// A node that has just become healthy is held for a moment longer.
void LiveBackups::serve_held(const rpc::Call& call, const Answered& done, base::Micros deadline) {
  if (!held_ || base::now() >= deadline) return serve_now(call, done);
  parts_.loop.post_at(base::now() + kCallsLook, [this, call, done, deadline] { serve_held(call, done, deadline); });
}

void LiveBackups::serve(rpc::Call call, const Answered& done) {
  call.op == rpc::Op::kBackup ? serve_held(call, done, base::now() + kHeldWaitMax) : serve_now(std::move(call), done);
}

void LiveBackups::serve_now(rpc::Call call, const Answered& done) {
  std::shared_ptr<Backups> backups;
  {
    const base::MutexLock lock(mutex_);
    if (is_replacing_) return deferred_.push_back([this, call = std::move(call), done] { serve_now(call, done); });
    ++calls_;
    backups = current_;
  }
  backups->serve(std::move(call), [this, done](base::Result<base::Bytes> reply) {
    {
      const base::MutexLock lock(mutex_);
      --calls_;
    }
    done(std::move(reply));
  });
}

void LiveBackups::renew() {
  const base::MutexLock lock(mutex_);
  if (keys_ != backup_keys_of(*parts_.node.live_config()) && !std::exchange(is_replacing_, true))
    lane_.post([this] { replace(); });
}

void LiveBackups::replace() {
  {
    const base::MutexLock lock(mutex_);
    if (calls_ > 0) return lane_.post_at(base::now() + kCallsLook, [this] { replace(); });
  }
  const std::shared_ptr<Backups> former = current();
  node::Config config = *parts_.node.live_config();
  if (!former->is_restoring()) config.backup_restore.clear();
  const std::string keys = backup_keys_of(config);
  const auto usable = read_backup_settings(config);
  base::Result<std::shared_ptr<Backups>> made = usable ? base::Error() : usable.error();
  if (usable || config.backup_restore.empty()) {  // a restore goes on with the keys that work
    former->retire();
    made = Backups::make(parts_, std::move(config));
  }
  if (made) (*made)->start();
  if (!made) base::log_warn("backup: the new settings are not used: " + made.error().message);
  {
    const base::MutexLock lock(mutex_);
    if (made) current_ = *made;
    keys_ = keys;
    is_replacing_ = false;
    for (base::Task& call : std::exchange(deferred_, {})) parts_.loop.post(std::move(call));
  }
  renew();  // for a change in the meantime
}

}  // namespace server
