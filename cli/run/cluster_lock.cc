// See cluster_lock.h.
#include "cli/run/cluster_lock.h"

#include <cstdlib>
#include <utility>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "cli/host.h"

namespace cli {
namespace {

constexpr base::Micros kAskEvery = 200 * base::kMillisecond;

}  // namespace

ClusterLock::ClusterLock(base::Connection host, std::string key, base::Micros lease)
    : host_(std::move(host)), key_(std::move(key)), lease_(lease), lane_(base::ThreadLane::start("hql-lock")) {
  lane_->post([this] { acquire(); });
}

ClusterLock::~ClusterLock() {
  ending_ = true;
  base::Future<bool> released;
  lane_->post([this, &released] {
    release();
    released.set(true);
  });
  while (!released.poll_until(base::now() + base::kSecond)) continue;
  lane_.reset();
}

void ClusterLock::acquire() {
  if (ending_) return;
  const auto token = ask_sql(host_.get(), "SELECT hql_lock(?1, NULL, 200)", key_);
  if (!token || token->empty()) return lane_->post_at(base::now() + (token ? 0 : kAskEvery), [this] { acquire(); });
  token_ = *token;
  const auto former = ask_sql(host_.get(), "SELECT hql_counter_add(?1, 0)", key_);
  usable_at_ = base::now() + (former ? std::strtoll(former->c_str(), nullptr, 10) * base::kMillisecond : 0);
  lost_ = !former;
  if (former) confirm();
}

// The counter is set only when the former holder's time is over, because that may have been longer.
void ClusterLock::confirm() {
  if (ending_) return;
  const base::Micros asked = base::now();
  if (asked >= usable_at_) {
    const std::string set = "SELECT hql_counter_set(?1, " + std::to_string(lease_ / base::kMillisecond) + ")";
    const bool announced = valid_until_ != 0 || ask_sql(host_.get(), set.c_str(), key_);
    const auto held = ask_sql(host_.get(), ("SELECT hql_lock_check(?1, " + token_ + ")").c_str(), key_);
    lost_ = held && *held != "1";
    if (lost_) return;
    if (held && announced) valid_until_ = asked + lease_;
  }
  lane_->post_at(asked + kAskEvery, [this] { confirm(); });
}

// The lock itself ends with the connection. The counter may be deleted only while no successor can have set it: that is within the lease.
void ClusterLock::release() {
  constexpr base::Micros kMargin = base::kSecond;
  if (!lost_ && valid_until_ - base::now() > kMargin)
    static_cast<void>(ask_sql(host_.get(), "SELECT hql_counter_del(?1)", key_));
}

}  // namespace cli
