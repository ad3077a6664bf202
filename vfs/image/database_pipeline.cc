// The pipeline of a database, joined to its files and to the threads that wait for it (vfs/image/database_impl.h).
// SQL threads and the loop lane.
#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "vfs/image/database_impl.h"

namespace vfs {

Pipeline::Parts DatabaseImpl::pipeline_parts() {
  const auto enter = [this, outstanding = outstanding_](const base::Task& task) {
    while_alive(outstanding, [&] {
      base::MutexLock lock(mutex_);
      task();
      go_on(lock);
    });
  };
  return {params_.id, params_.name, params_.page_size, params_.gate, params_.loop, enter};
}

Pipeline::Files DatabaseImpl::files() {
  base::Status status = usable();
  if (status && wal_lock_.is_free() && files_.is_open() && index_ && !index_->shows(header_))
    if (const auto header = index_->header()) header_ = *header;
  return {applied_,
          sums_.digest(),
          sums_.page_count(),
          header_,
          !wal_lock_.is_free() || old_library_.owed,
          wal_lock_.is_wanted(),
          old_library_.open.has_value(),
          std::move(status)};
}

// Only Connections are given to the pipeline.
Connection* DatabaseImpl::any_writer() const {
  return old_library_.open ? old_library_.open->connection : static_cast<Connection*>(pipeline_.writer());
}

void DatabaseImpl::go_on() {
  base::MutexLock lock(mutex_);
  go_on(lock);
}

void DatabaseImpl::go_on(base::MutexLock& lock) NO_THREAD_SAFETY_ANALYSIS {
  const Pipeline::Calls calls = pipeline_.advance(files());
  if (is_free() && wal_lock_.is_wanted()) hand_over();
  lock.unlock();
  for (const base::Task& call : calls) call();
}

// --- the write lock -----------------------------------------------------------------------------------------------------

void DatabaseImpl::ask_lock(Connection& connection, const LockRequest& request, WriteLock::Done done) {
  base::MutexLock lock(mutex_);
  pipeline_.lock(&connection, request, files(), std::move(done));
  go_on(lock);
}

base::Result<Tip> DatabaseImpl::lock(Connection& connection, const LockRequest& request, const LockWait& wait) {
  const GiveUp& give_up = wait.give_up;
  const auto slot = std::make_shared<base::Future<base::Result<Tip>>>();
  // Withdraws the request if no answer comes, also when memory runs out.
  const auto withdraw = [this](Connection* asker) { unlock(*asker); };
  std::unique_ptr<Connection, decltype(withdraw)> unanswered(&connection, withdraw);
  ask_lock(connection, request, [slot](base::Result<Tip> tip) { slot->set(std::move(tip)); });
  std::optional<base::Result<Tip>> tip;
  while (wait.extend && !tip && !give_up() && base::now() < request.deadline) {
    const std::optional<base::Micros> until = wait.extend();
    tip = until ? slot->poll_until(*until) : lock(connection, without_patience(request, base::now()), {give_up});
  }
  if (!tip) tip = slot->wait(request.deadline + kOutcomeGrace, base::now, give_up);
  if (!tip) return named(base::make_error(give_up() ? base::Code::kInterrupted : base::Code::kBusy, "no write lock"));
  std::ignore = unanswered.release();
  return std::move(*tip);
}

base::Result<Tip> DatabaseImpl::current_tip() {
  const base::MutexLock lock(mutex_);
  return pipeline_.tip(files());
}

void DatabaseImpl::unlock(Connection& connection) {
  base::MutexLock lock(mutex_);
  pipeline_.unlock(&connection);
  go_on(lock);
}

void DatabaseImpl::watch_group(std::uint64_t group, std::function<void(bool)> done) {
  base::MutexLock lock(mutex_);
  pipeline_.watch(group, std::move(done));
  go_on(lock);
}

bool DatabaseImpl::await_group(Connection&, std::uint64_t group, base::Micros deadline, const GiveUp& give_up) {
  const auto slot = std::make_shared<base::Future<bool>>();
  watch_group(group, [slot](bool committed) { slot->set(committed); });
  const auto now = [this] { return params_.gate->now(); };
  return slot->wait(deadline, now, give_up).value_or(false);
}

// --- commits ------------------------------------------------------------------------------------------------------------

// So a full disk refuses a transaction, and does not hit one that is committed.
base::Status DatabaseImpl::promise_room(const Change& change, bool may_block) {
  std::size_t last = change.page_count() + 1;
  {
    const base::MutexLock lock(mutex_);
    HQL_TRY(usable());
    if (!files_.is_open()) return base::ok();  // a repair has doomed the transaction, and closes the descriptors
    last += header_.max_frame + pipeline_.pending_frames();
  }
  base::Status room =
      wal_room_.promise(wal_fd_, keeper_.shm_fd(), static_cast<FrameNo>(last), params_.page_size, may_block);
  if (room || room.error().code == base::Code::kBusy) return room;
  const std::string what = path_ + "-wal cannot grow (" + room.error().message + "); nothing was written";
  if (room.error().code != base::Code::kFull) return named(base::make_error(room.error().code, what));
  params_.gate->met_full_disk();
  return base::make_error(base::Code::kFull, "the disk of " + params_.dir + " is full: " + what);
}

// The caller calls go_on().
void DatabaseImpl::add_to_pipeline(Connection& connection, Change change, const base::Status& room, Group::Done done) {
  base::MutexLock lock(mutex_);
  const Pipeline::Files now = files();
  const Pipeline::HashOf hash_of = [this](pages::PageNo page) NO_THREAD_SAFETY_ANALYSIS { return sums_.at(page); };
  const bool doomed = pipeline_.writer() != &connection;
  const auto damaged = room && !doomed ? pipeline_.damaged_page(change, now, hash_of) : std::nullopt;
  if (room && !doomed && !damaged) {
    committer_kind_ = connection.kind();
    return pipeline_.join(&connection, std::move(change), now, hash_of, std::move(done));
  }
  pipeline_.unlock(&connection);
  lock.unlock();
  if (damaged) return refuse_damaged(*damaged, std::move(done));
  const base::Error lost = base::make_error(
      base::Code::kLeaseLost, "another transaction came first; nothing was written, run the transaction again");
  done({{OutcomeKind::kNotApplied, {}, room ? named(lost) : room.error()}});
}

// The node reads the page itself. If it is damaged, the database stops and gets repaired (R11).
void DatabaseImpl::refuse_damaged(pages::PageNo page, Group::Done done) {
  post(params_.maintenance, [this, page, done = std::move(done)] {
    base::Error why = base::make_error(
        base::Code::kDiverged, "page " + std::to_string(page) + " of " + params_.name + " does not match its hash");
    if (lock_for_maintenance(base::now() + kWriterWaitMax)) {
      base::Bytes image(params_.page_size);
      if (const base::Status read = checked_page(page, image, true); !read) why = read.error();
      unlock_for_maintenance();
    }
    why.message += "; nothing was written";
    done({{OutcomeKind::kNotApplied, {}, why}});
  });
}

void DatabaseImpl::join_group(Connection& connection, Change change, Group::Done done) {
  const base::Status room = promise_room(change, false);
  if (room || room.error().code != base::Code::kBusy) {
    add_to_pipeline(connection, std::move(change), room, std::move(done));
    return go_on();
  }
  post(params_.apply, [this, &connection, change = std::move(change), done = std::move(done)]() mutable {
    const base::Status grown = promise_room(change, true);
    add_to_pipeline(connection, std::move(change), grown, std::move(done));
    go_on();
  });
}

bool DatabaseImpl::give_to_committer(const PublicationPtr& publication) {
  Committer* chosen = nullptr;
  for (Committer* const committer : committers_)
    if (!committer->result && (chosen == nullptr || committer->thread == std::this_thread::get_id()))
      chosen = committer;
  if (chosen == nullptr) return false;
  chosen->work = publication;
  chosen->woken.notify_one();
  return true;
}

// While it exists, the committer may be given work.
class DatabaseImpl::Listed {
 public:
  Listed(DatabaseImpl& database, Committer& committer) : database_(database), committer_(committer) {
    const base::MutexLock lock(database_.mutex_);
    database_.committers_.push_back(&committer_);
  }
  ~Listed() {
    const base::MutexLock lock(database_.mutex_);
    std::erase(database_.committers_, &committer_);
    if (committer_.work)
      database_.post(database_.params_.apply,
                     [database = &database_, work = committer_.work] { database->run_publish(work); });
  }
  Listed(const Listed&) = delete;
  Listed& operator=(const Listed&) = delete;

 private:
  DatabaseImpl& database_;
  Committer& committer_;
};

Commit DatabaseImpl::commit(Connection& connection, Change change, const GiveUp& give_up) {
  const auto self = std::make_shared<Committer>();  // the answer may come after this call has given up
  const base::Micros deadline = change.published_by() + kOutcomeGrace;
  const base::Status room = promise_room(change, true);
  add_to_pipeline(connection, std::move(change), room, [this, self](Commit commit) {
    {
      const base::MutexLock lock(mutex_);
      self->result = std::move(commit);
    }
    self->woken.notify_one();
  });

  const Listed listed(*this, *self);
  base::MutexLock lock(mutex_);
  go_on(lock);
  lock.lock();
  while (self->work || (!self->result && base::now() < deadline && !give_up())) {
    if (const PublicationPtr work = std::exchange(self->work, nullptr)) {
      lock.unlock();
      publish_here(work);
      lock.lock();
    } else {
      self->woken.wait_until(mutex_, base::now() + base::kWaitSlice);
    }
  }
  std::optional<Commit> result = self->result;
  lock.unlock();
  if (result) return std::move(*result);
  return {{OutcomeKind::kUnknown,
           {},
           named(base::make_error(base::Code::kUnknownOutcome,
                                  std::string(give_up() ? "the node was stopped" : "the deadline passed") +
                                      " while the outcome was not known; the transaction may still be committed"))}};
}

}  // namespace vfs
