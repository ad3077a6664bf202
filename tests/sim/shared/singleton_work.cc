// See singleton_work.h.
#include "tests/sim/shared/singleton_work.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cache/state.h"
#include "tests/sim/shared/shared_client.h"

namespace sim {
namespace {

constexpr const char* kSingletonKey = "singleton";
constexpr Micros kLauncherPoll = 50 * base::kMillisecond;

}  // namespace

void SingletonWork::start(NodeId id) {
  if (launchers_.try_emplace(id).second) poll(id);
}

void SingletonWork::start_all() {
  for (const NodeId id : cluster_.ids()) start(id);
}

void SingletonWork::pause_holder(Micros time) {
  if (!holder_) return;
  Launcher& launcher = launchers_.at(holder_);
  ++launcher.call;
  launcher.due = now() + time;
}

void SingletonWork::poll(NodeId id) {
  if (!working_) return;
  const Launcher& launcher = launchers_.at(id);
  const Micros renewed = launcher.token != 0 ? tenures_.at(launcher.token).renewed : 0;
  if (renewed != 0 && now() - renewed >= lease_ - lease_ / 5) has_lapsed_ = true;
  if (cluster_.up(id) && now() >= launcher.due) launcher.token != 0 ? renew(id) : acquire(id);
  cluster_.scheduler().lane(NodeId{}, "workload").post_at(now() + kLauncherPoll, [this, id] { poll(id); });
}

void SingletonWork::apply(NodeId id, cache::Command command, std::function<void(std::int64_t)> done) {
  Launcher& launcher = launchers_.at(id);
  launcher.due = now() + lease_ / 2;
  node::Node& node = *cluster_.node(id);
  node.apply(std::move(command), node.now() + lease_ / 2,
             [&launcher, call = ++launcher.call, done = std::move(done)](const base::Result<cache::Applied>& applied) {
               if (launcher.call != call) return;
               launcher.due = 0;
               if (!applied || !applied->answer) return;
               done(base::is_null(*applied->answer) ? 0 : std::get<std::int64_t>(*applied->answer));
             });
}

void SingletonWork::acquire(NodeId id) {
  const auto state = cluster_.node(id)->shared();
  if (!state || state->locks().holder(kSingletonKey)) return;
  Launcher& launcher = launchers_.at(id);
  launcher.session = {cluster_.node(id)->self().incarnation, ++sessions_ | cache::Session::kOfProcess};
  apply(id, cache::Lock{.key = kSingletonKey, .owner = {launcher.session}, .session_timeout = lease_},
        [this, id, &launcher](std::int64_t token) {
          launcher.token = token;
          if (token == 0) return;
          cluster_.log("the launcher of node " + std::to_string(id.value) + " has token " + std::to_string(token));
          tenures_[token].granted = now();
          check_exclusion();
        });
}

void SingletonWork::renew(NodeId id) {
  Launcher& launcher = launchers_.at(id);
  apply(id, cache::KeepSession{launcher.session, lease_}, [this, id, &launcher, asked = now()](std::int64_t lives) {
    if (lives == 0) {
      has_lapsed_ = true;
      launcher.token = 0;
      return;
    }
    holder_ = id;
    launcher.due = asked + lease_ / 10;
    tenures_.at(launcher.token).renewed = asked;
    check_exclusion();
  });
}

// The leader's clock may be fast.
void SingletonWork::check_exclusion() {
  const Micros shortest = lease_ * 1'000'000 / (1'000'000 + kClockErrorPpm);
  Micros held_until = 0;
  for (const auto& [token, tenure] : tenures_) {
    if (tenure.granted < held_until)
      cluster_.invariants().breach("two singletons: token " + std::to_string(token) + " was granted " +
                                   std::to_string(held_until - tenure.granted) + " us before a confirmed lease ended");
    if (tenure.renewed != 0) held_until = std::max(held_until, tenure.renewed + shortest);
  }
}

}  // namespace sim
