// Writing in a process that is attached to a node.
#include "vfs/process/attached_database.h"

#include <utility>

namespace vfs {

base::Status AttachedDatabase::attach(Connection& connection) {
  auto line = owner_.line(params_.name);
  const base::MutexLock lock(mutex_);
  lines_[&connection] = std::move(line);
  return base::ok();
}

// The owner releases the lock of a line that is closed.
void AttachedDatabase::detach(Connection& connection) {
  std::unique_ptr<OwnerLine> closed;  // outside the mutex
  const base::MutexLock lock(mutex_);
  if (reader_ == &connection) reader_ = nullptr;
  const auto it = lines_.find(&connection);
  if (it == lines_.end()) return;
  closed = std::move(it->second);
  lines_.erase(it);
}

OwnerLine& AttachedDatabase::line_of(const Connection& connection) {
  const base::MutexLock lock(mutex_);
  if (reader_ == &connection) reader_ = nullptr;
  return *lines_.at(&connection);
}

base::Result<Tip> AttachedDatabase::lock(Connection& connection, const LockRequest& request, const LockWait& wait) {
  if (request.single_threaded && request.since != LockRequest::kBeforeAll) {
    // The reader cannot go on while its own thread waits. So this connection takes its line, and with it the reservation.
    const base::MutexLock lock(mutex_);
    if (reader_ != nullptr) lines_.at(&connection).swap(lines_.at(std::exchange(reader_, nullptr)));
  }
  base::Result<Tip> tip = line_of(connection).lock(params_.id, request, wait);
  if (tip && request.reserves && request.single_threaded) {
    const base::MutexLock lock(mutex_);
    reader_ = &connection;
  }
  return tip;
}

base::Result<Tip> AttachedDatabase::tip(Connection& connection, const GiveUp& give_up) {
  return line_of(connection).tip(give_up);
}

void AttachedDatabase::unlock(Connection& connection) { line_of(connection).unlock(); }

bool AttachedDatabase::await_group(Connection& connection, std::uint64_t group, base::Micros deadline, const GiveUp&) {
  return line_of(connection).await_group(group, deadline);
}

Commit AttachedDatabase::commit(Connection& connection, Change change, const GiveUp&) {
  return line_of(connection).commit(change);
}

// Without an answer the owner refuses the parts.
base::Origin AttachedDatabase::new_origin(Connection& connection) {
  const base::Result<base::Origin> origin = line_of(connection).new_origin();
  return origin ? *origin : base::Origin{};
}

void AttachedDatabase::submit_part(Connection& connection, pages::TxPart part, base::Micros deadline,
                                   std::function<void(base::Status)> done) {
  done(line_of(connection).submit_part(part, deadline));
}

void AttachedDatabase::abort_chain(Connection& connection, const pages::TxAbort& chain) {
  line_of(connection).abort_chain(chain);
}

}  // namespace vfs
