// Who holds WRITER of a database, and whose turn is next (vfs/image/database_impl.h). SQL threads, the loop lane and the maintenance lane.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/os/posix_env.h"
#include "vfs/image/database_impl.h"
#include "vfs/image/open_files.h"

namespace vfs {
namespace {

// The applier and checkpoints hold WRITER for milliseconds. Waiting
// for them saves the application a BUSY although nobody else writes.
constexpr base::Micros kShortHoldMax = base::kSecond;

}  // namespace

void DatabaseImpl::take_for(Connection& connection) {
  CHECK(holder_ == Holder::kNone);
  holder_ = Holder::kConnection;
  writer_ = &connection;
  writer_since_ = params_.env->now();
  doomed_ = false;
  doomed_since_ = 0;
  pending_digest_.reset();
  allowed_.reset();
}

void DatabaseImpl::hand_over() {
  used_at_ = params_.env->now();
  const bool from_applier = holder_ == Holder::kApplier;
  holder_ = Holder::kNone;
  if (std::exchange(writer_, nullptr) != nullptr) doomed_ = false;
  internal_took_ = false;
  pending_digest_.reset();
  if (maintenance_waiting_ > 0 && !maintenance_granted_ && pipeline_.is_idle() && (from_applier || !parked_)) {
    holder_ = Holder::kMaintenance;
    maintenance_granted_ = true;
  } else if (parked_) {
    holder_ = Holder::kApplier;
    post_publish(std::move(*parked_));
    parked_.reset();
  }
  changed_.notify_all();
}

base::Status DatabaseImpl::attach(Connection& connection) {
  while (true) {
    base::Status attached = attach_open(connection);
    if (attached || attached.error().code != base::Code::kBusy) return attached;
    HQL_TRY(wake());
  }
}

base::Status DatabaseImpl::attach_open(Connection& connection) {
  const base::MutexLock lock(mutex_);
  if (state_ == pages::ImageState::kDropped) return usable();
  if (stopping_) return base::make_error(base::Code::kStopped, "the node is stopping");
  if (files_ != Files::kOpen)
    return base::make_error(base::Code::kBusy, "the files of database " + params_.name + " are being opened");
  attached_.insert(&connection);
  used_ = true;
  return base::ok();
}

void DatabaseImpl::detach(Connection& connection) {
  end_turn(connection);
  unlock_writer(connection);
  {
    const base::MutexLock lock(mutex_);
    attached_.erase(&connection);
    used_at_ = params_.env->now();
  }
  let_files_go();
}

void DatabaseImpl::let_checkpoint_end() {
  const base::MutexLock lock(mutex_);
  if (holder_ != Holder::kMaintenance) return;
  const base::Micros deadline = base::posix_env().now() + kShortHoldMax;
  while (holder_ == Holder::kMaintenance && base::posix_env().now() < deadline)
    (void)changed_.wait_until(mutex_, deadline);
}

base::Status DatabaseImpl::lock_writer_after(Connection& connection, base::LogId through, base::Micros deadline) {
  const base::MutexLock lock(mutex_);
  while (true) {
    HQL_TRY(usable());
    if (holder_ == Holder::kConnection && writer_ == &connection) return base::ok();
    if (is_free() && !owed_ && applied_.index >= through.index) {
      take_for(connection);
      return base::ok();
    }
    if (params_.env->now() >= deadline) break;
    (void)changed_.wait_until(mutex_, deadline);
  }
  const char* what = applied_.index < through.index ? " has not applied what the grant names" : " is being written to";
  return base::make_error(base::Code::kTimeout, "database " + params_.name + what);
}

void DatabaseImpl::unlock_writer(Connection& connection) {
  std::function<void(base::Status)> published_done;
  base::Lane* const loop = params_.loop;
  base::MutexLock lock(mutex_);
  if (holder_ != Holder::kConnection || writer_ != &connection) return;
  index_->finish_publish();
  bool published = false;
  if (allowed_) {
    const auto header = index_->header();
    published = header && allowed_->header_known && !(*header == allowed_->before);
    if (published)
      account(allowed_->id, allowed_->size_after, allowed_->changed);
    else
      owed_ = allowed_->id;
    allowed_.reset();
  }
  if (doomed_ && !published) {
    // This connection may have cached pages that it read after its transaction
    // was lost. A changed header makes SQLite empty that cache (R4).
    if (auto header = index_->header()) {
      ++header->change;
      index_->publish(*header);
    }
  }
  if (parked_ && parked_->job.id.index <= applied_.index) {
    published_done = std::move(parked_->done);
    parked_.reset();
  }
  hand_over();
  go_on(lock);
  // Do not wake the loop's thread for this: it would only delay the next transaction.
  if (published_done) loop->post_and_help([done = std::move(published_done)] { done(base::ok()); });
}

bool DatabaseImpl::lock_for_maintenance(base::Micros deadline) {
  base::MutexLock lock(mutex_);
  if (is_free()) {
    holder_ = Holder::kMaintenance;
    return true;
  }
  ++maintenance_waiting_;
  while (!maintenance_granted_ && base::posix_env().now() < deadline) (void)changed_.wait_until(mutex_, deadline);
  --maintenance_waiting_;
  const bool granted = maintenance_granted_;
  maintenance_granted_ = false;
  go_on(lock);
  return granted;
}

void DatabaseImpl::unlock_for_maintenance() {
  base::MutexLock lock(mutex_);
  CHECK(holder_ == Holder::kMaintenance);
  hand_over();
  go_on(lock);
}

bool DatabaseImpl::internal_lock_writer() {
  const base::MutexLock lock(mutex_);
  if (!started_ || closed_) return true;
  if (holder_ == Holder::kMaintenance) return true;  // the checkpoint that asks for it holds it already
  if (holder_ != Holder::kNone) return false;
  holder_ = Holder::kMaintenance;
  internal_took_ = true;
  return true;
}

void DatabaseImpl::internal_unlock_writer() {
  const base::MutexLock lock(mutex_);
  if (internal_took_) hand_over();
}

void DatabaseImpl::doom_local_writer(const base::Error& reason) {
  const base::MutexLock lock(mutex_);
  if (can_be_doomed()) doom_writer(reason);
}

bool DatabaseImpl::doom_overdue_writer(const pages::Overdue& overdue, const base::Error& reason) {
  const base::MutexLock lock(mutex_);
  Connection* const writer = any_writer();
  if (writer == nullptr || doomed_since_ != 0) return false;
  if (writer->is_executor() || writer->is_committing() || writer_since_ >= overdue.began_before) return false;
  if (!overdue.lease_is_wanted && !writer->others_wait()) return false;
  // Only an attached process can stand still after the log has decided. What it has committed stays committed.
  if (allowed_)
    doomed_since_ = params_.env->now();
  else
    doom_writer(reason);
  return true;
}

// Once its digest is computed, a transaction goes to the gate.
// Then it commits or rolls back by itself and needs no doom.
bool DatabaseImpl::can_be_doomed() const { return any_writer() != nullptr && !pending_digest_ && !allowed_; }

void DatabaseImpl::doom_writer(const base::Error& reason) {
  if (doomed_since_ == 0) doomed_since_ = params_.env->now();
  doomed_ = true;
  any_writer()->doom(reason);
}

}  // namespace vfs
