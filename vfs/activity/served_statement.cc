// See served_statement.h.
#include "vfs/activity/served_statement.h"

#include "vfs/activity/activity.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

thread_local ServedStatement* innermost = nullptr;

}  // namespace

ServedStatement::ServedStatement(const About& about) : outer_(innermost) {
  ShimConnection* const connection = connection_of(about.db, "main");
  if (connection == nullptr)
    own_ = std::make_unique<Activity>(board_of(about.node), std::string(about.database), Activity::Of::kConnection);
  activity_ = connection != nullptr ? &connection->activity : own_.get();
  Activity& activity = *activity_;
  if (activity.was_refused()) activity.finish();
  if (activity.work_.kind() != WorkMeter::Kind::kOwnCode) {  // see Activity::begin_work()
    activity.work_.set_kind(about.has_full_access ? WorkMeter::Kind::kOwner : WorkMeter::Kind::kProgram);
    if (!about.has_full_access) activity.end_work();
  }
  activity.of_node_ = true;
  activity.host_handle_.store(nullptr, std::memory_order_relaxed);
  const std::uint32_t pid = about.process != nullptr ? about.process->pid : 0;
  if (activity.client_.user != about.user || activity.client_.pid != pid) {
    const base::MutexLock lock(activity.board_->mutex_);
    activity.client_ = {.pid = pid, .program = pid != 0 ? about.process->program : "", .user = std::string(about.user)};
  }
  if (activity.phase_ == Phase::kIdle) activity.begin();
  activity.show_sql(about.sql);
  if (about.request != 0) {
    activity.longest_time_ = 0;
    activity.sql_since_ = activity.board_->now();
    activity.slot_->request.store(about.request, std::memory_order_relaxed);
  }
  activity.flags_ |= ActivitySlot::kServed;
  activity.publish();
  innermost = this;
}

ServedStatement::~ServedStatement() {
  innermost = outer_;
  if (outer_ != nullptr && outer_->activity_ == activity_) return;
  activity_->flags_ &= ~ActivitySlot::kServed;
  activity_->has_snapshot_ ? activity_->publish() : activity_->finish();
}

ServedStatement* ServedStatement::current() { return innermost; }

void ServedStatement::begin_run(const char* sql) {
  activity_->show_sql(sql);
  if (activity_->logs_statements()) activity_->log_statement();
}

base::Status ServedStatement::may_go_on() const {
  return activity_->is_cancelled() ? cancelled_error(activity_->database_) : base::ok();
}

std::string ServedStatement::longest_sql() {
  activity_->end_sql(activity_->board_->now());
  return activity_->longest_time_ > 0 ? activity_->longest_sql_ : "";
}

}  // namespace vfs
