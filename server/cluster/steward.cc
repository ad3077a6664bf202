// See steward.h.
#include "server/cluster/steward.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "node/cluster/hello.h"
#include "server/backup/answer.h"
#include "server/backup/duty.h"
#include "server/cluster/blank_guard.h"
#include "server/service/backup/live_backups.h"
#include "server/start/protection.h"
#include "server/start/saved_settings.h"

namespace server {
namespace {

constexpr base::Micros kStewardTick = 500 * base::kMillisecond;
constexpr base::Micros kBlankTick = 50 * base::kMillisecond;  // clients wait meanwhile

}  // namespace

Steward::Steward(Parts parts)
    : parts_(std::move(parts)),
      settings_(parts_.node, parts_.live, parts_.secrets, stopping_, parts_.on_settings),
      tokens_(parts_.node, parts_.secrets, stopping_),
      calls_(parts_.node, parts_.secrets, tokens_, settings_, parts_.audit, stopping_),
      addresses_(parts_.node.config(), stopping_, parts_.on_failure),
      watch_(parts_.node, stopping_, parts_.on_failure),
      is_blank_(parts_.node.config().listens() && is_blank(parts_.node.config().data_dir)),
      restores_once_(parts_.node.config().is_saved("backup_restore")),
      lane_("hql-cluster", parts_.on_failure) {
  parts_.backups.hold(is_turned_off(Guarded::kBackups));
  std::vector<http::Warning> none;
  guard_blank({}, false, none);
}

void Steward::start(const http::Warnings& warnings) {
  warnings_ = &warnings;
  is_started_ = true;
  const node::Config& config = parts_.node.config();
  if (config.listens() || config.unsaved || !config.heartbeat_url.empty()) start_ticks();
}

void Steward::start_ticks() {
  if (!ticks_.exchange(true)) lane_.post([this] { tick(); });
}

void Steward::stop() {
  if (stopping_.exchange(true)) return;
  lane_.stop();
  // A founder may stop before the next tick, and must store its first backup.
  if (is_started_ && is_blank_ && parts_.node.status().is_founder)
    parts_.backups.hold(is_turned_off(Guarded::kBackups));
  watch_.stop();
  addresses_.stop();
}

// The operator may delete the mark.
void Steward::guard_blank(const node::NodeStatus& status, bool has_settings, std::vector<http::Warning>& found) {
  if (!is_blank_) return;
  const std::string& data_dir = parts_.node.config().data_dir;
  const BlankVerdict verdict =
      is_blank(data_dir) ? judge_blank_node(*parts_.live.get(), status, parts_.node.peer_vitals(), has_settings)
                         : BlankVerdict{.is_over = true};
  parts_.secrets.set_closure(verdict.closure);
  parts_.backups.hold(verdict.holds_backups || is_turned_off(Guarded::kBackups));
  if (!verdict.warning.empty()) found.push_back({http::kLessProtection, status.node_id, verdict.warning});
  is_blank_ = !verdict.is_over;
  if (verdict.is_over) unmark_blank(data_dir);
}

void Steward::tick() {
  if (stopping_) return;
  const node::NodeStatus status = parts_.node.status();
  std::vector<http::Warning> found;
  guard_blank(status, settings_.sync(status), found);
  const bool is_pending = is_blank_ && found.empty();
  tokens_.sync_if_changed(status);
  addresses_.tick(status);
  if (restores_once_ && has_caught_up(status) && !parts_.backups.current()->is_restoring())
    restores_once_ =
        !edit_saved_settings(parts_.node.config().data_dir, [](base::Json& saved) { saved.erase("backup_restore"); });
  for (std::string& text : settings_.differences())
    found.push_back({http::kSettingsDiffer, status.node_id, std::move(text)});
  for (const node::MemberStatus& member : status.members)
    if (status.role == "leader" && settings_.has_settings() && member.level &&
        *member.level < static_cast<int>(node::Level::kSettings))
      found.push_back({http::kSettingsDiffer, status.node_id,
                       "node " + std::to_string(member.id.value) +
                           " runs an earlier release, which ignores changes of the cluster's settings; upgrade it"});
  std::vector<http::Warning> before;
  const std::size_t logged_here = found.size();
  if (std::string text = watch_.find_orphans(status, settings_.sets("backup_continuous")); !text.empty())
    found.push_back({http::kBackupBehind, status.node_id, std::move(text)});
  {
    const base::MutexLock lock(mutex_);
    before = std::exchange(found_, found);
  }
  for (std::size_t i = 0; i < logged_here; ++i)
    if (std::none_of(before.begin(), before.end(),
                     [&](const http::Warning& each) { return each.text == found[i].text; }))
      base::log_warn("node: " + found[i].text);
  const http::Readings readings = warnings_->read();
  watch_.report(readings, warnings_->all(readings));
  lane_.post_at(base::now() + (is_pending ? kBlankTick : kStewardTick), [this] { tick(); });
}

void Steward::add_to(http::Readings& readings) const {
  const auto config = parts_.live.get();
  readings.protections = base::dump_json(protections_for_vitals(*config));
  if (!config->heartbeat_url.empty()) readings.backups.duties.emplace_back(backup::kHeartbeatDuty);
  const base::MutexLock lock(mutex_);
  readings.of_cluster = found_;
}

base::Result<base::Bytes> Steward::run(const rpc::Call& call, base::Micros deadline) {
  if (call.op == rpc::Op::kSettings) {
    HQL_ASSIGN(shown, settings_.shown(deadline));
    return base::copy_of(base::view_of(base::dump_json(shown)));
  }
  const base::Json request = base::read_json_or_discard(call.text);
  HQL_TRY(call.op == rpc::Op::kSyncTokens
              ? tokens_.sync(deadline)
              : settings_.change(request.is_object() ? request : base::Json::object(), deadline));
  return base::Bytes();
}

void Steward::serve(rpc::Call call, const Answered& done) {
  const base::Micros deadline = deadline_in(parts_.node, call.timeout_ms);
  if (!is_started_) return done(base::make_error(base::Code::kNotStarted, "the node is starting; nothing was changed"));
  const bool is_taken = lane_.post([this, call = std::move(call), deadline, done] {
    parts_.loop.post([done, reply = run(call, deadline)] { done(reply); });
    start_ticks();
  });
  if (!is_taken) done(backup::interrupted_by_stop());
}

void Steward::take_call(const net::IncomingCall& call, std::function<void(base::Bytes)> answer) {
  lane_.post([this, call, answer = std::move(answer), came = base::now()] {
    parts_.loop.post([answer, reply = calls_.answer(call, came)] { answer(reply); });
  });
}

}  // namespace server
