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

// The owner ends the turn of a line that is closed.
void AttachedDatabase::detach(Connection& connection) {
  std::unique_ptr<OwnerLine> closed;  // outside the mutex
  const base::MutexLock lock(mutex_);
  if (expected_ == &connection) expected_ = nullptr;
  if (writer_ == &connection) writer_ = nullptr;
  const auto it = lines_.find(&connection);
  if (it == lines_.end()) return;
  closed = std::move(it->second);
  lines_.erase(it);
}

OwnerLine& AttachedDatabase::line_of(const Connection& connection) {
  const base::MutexLock lock(mutex_);
  if (expected_ == &connection) expected_ = nullptr;
  return *lines_.at(&connection);
}

base::Result<Tip> AttachedDatabase::take_turn(Connection& connection, const TurnWish& wish, const GiveUp&) {
  if (!wish.only_looks) {
    // A reader on this thread cannot go on while the writer waits. So the writer takes its line, and with it the reservation.
    const base::MutexLock lock(mutex_);
    const Connection* const reader = std::exchange(expected_, nullptr);
    if (reader != nullptr && expected_thread_ == std::this_thread::get_id())
      lines_.at(&connection).swap(lines_.at(reader));
  }
  base::Result<Tip> tip = line_of(connection).take_turn(params_.id, wish);
  if (!tip) {
    // The shim has no other connections.
    if (!wish.only_looks)
      static_cast<ShimConnection&>(connection).busy_at_owner = tip.error().code == base::Code::kBusy;
    return tip;
  }
  const base::MutexLock lock(mutex_);
  (wish.only_looks ? expected_ : writer_) = &connection;
  if (wish.only_looks) expected_thread_ = std::this_thread::get_id();
  return tip;
}

base::Result<Tip> AttachedDatabase::tip(Connection& connection) { return line_of(connection).tip(); }

void AttachedDatabase::end_turn(Connection& connection) { line_of(connection).end_turn(); }

bool AttachedDatabase::await_group(Connection& connection, std::uint64_t group, base::Micros deadline, const GiveUp&) {
  return line_of(connection).await_group(group, deadline);
}

Commit AttachedDatabase::commit(Connection& connection, Change change, const base::Task& pass_on, const GiveUp&) {
  return line_of(connection).commit(change, pass_on);
}

OwnerLine* AttachedDatabase::writing_line() {
  const base::MutexLock lock(mutex_);
  return writer_ != nullptr ? lines_.at(writer_).get() : nullptr;
}

}  // namespace vfs
