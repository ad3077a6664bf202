// The order of waiting writers (vfs/shim/writer_queue.h).
#include "vfs/shim/writer_queue.h"

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"

namespace vfs {

WriterQueue::Entry::Entry(Waiter waiter, base::Micros patience)
    : who(waiter), thread(std::this_thread::get_id()), next_at(base::posix_env().now() + patience) {}

WriterQueue::Entry* WriterQueue::find(Waiter who) {
  for (Entry& entry : waiting_)
    if (entry.who == who) return &entry;
  return nullptr;
}

// Whether WRITER is reserved for somebody else. The first entry has the
// reservation when its `turn` is set. A reservation that has run out is removed.
bool WriterQueue::reserved_for_other(Waiter who) {
  while (!waiting_.empty() && waiting_.front().turn) {
    const Entry& front = waiting_.front();
    if (front.who == who) return false;
    // A reader on this same thread cannot continue while `who` waits. So its reservation does not count.
    if (base::posix_env().now() < reserved_until_) return !front.reads || !is_only_thread(front.thread);
    waiting_.pop_front();
    pass_on();
  }
  return false;
}

// A thread that sleeps here will surely wake, however long the machine takes. Its time begins when it is awake.
void WriterQueue::reserve(Entry& entry) {
  entry.turn = true;
  const base::Micros time = entry.reads ? kReadingTime : kReservation;
  reserved_until_ = entry.sleeper != nullptr ? INT64_MAX : base::posix_env().now() + time;
}

void WriterQueue::pass_on() {
  const base::Micros now = base::posix_env().now();
  if (holder_ != nullptr || now < taken_until_ || waiting_.empty() || waiting_.front().turn) return;
  Entry& next = waiting_.front();
  if (now >= next.next_at) reserve(next);
  if (next.sleeper != nullptr) next.sleeper->notify_one();
  if (next.tell_turn) std::exchange(next.tell_turn, nullptr)();
}

bool WriterQueue::may_ask(Waiter who) {
  base::MutexLock lock(mutex_);
  if (reserved_for_other(who) || (holder_ != nullptr && holder_ != who)) return false;
  holder_ = who;
  holder_thread_ = std::this_thread::get_id();
  return true;
}

void WriterQueue::took(Waiter who, std::thread::id thread) {
  base::MutexLock lock(mutex_);
  holder_ = who;
  holder_thread_ = thread;
  waiting_.remove_if([who](const Entry& entry) { return entry.who == who; });
  if (!waiting_.empty()) waiting_.front().turn = false;  // somebody who does not queue was faster
}

void WriterQueue::released(Waiter who) {
  base::MutexLock lock(mutex_);
  if (holder_ == who) holder_ = nullptr;
  taken_until_ = 0;
  pass_on();
}

void WriterQueue::got_nothing(Waiter who) {
  base::MutexLock lock(mutex_);
  if (holder_ != who) return;
  holder_ = nullptr;
  taken_until_ = base::posix_env().now() + kQueuePoll;
  if (Entry* const entry = find(who))
    entry->turn = false;  // it keeps its place, and its next turn is as long as the first
}

void WriterQueue::not_yet() {
  base::MutexLock lock(mutex_);
  taken_until_ = base::posix_env().now() + kQueuePoll;
}

void WriterQueue::used_by_this_thread() {
  const std::thread::id me = std::this_thread::get_id();
  std::thread::id first = first_thread_.load();
  if (first == me || several_threads_.load()) return;
  if (first == std::thread::id{} && first_thread_.compare_exchange_strong(first, me)) return;
  if (first != me) several_threads_.store(true);
}

bool WriterQueue::is_only_thread(std::thread::id thread) const {
  return !several_threads_.load() && thread == std::this_thread::get_id();
}

bool WriterQueue::held_by_this_thread(Waiter who) {
  if (several_threads_.load()) return false;
  base::MutexLock lock(mutex_);
  return holder_ != nullptr && holder_ != who && is_only_thread(holder_thread_);
}

bool WriterQueue::held_in_this_process() {
  const base::MutexLock lock(mutex_);
  return holder_ != nullptr && holder_thread_ != std::thread::id{};
}

void WriterQueue::pause(base::Micros time) {
  const base::MutexLock lock(mutex_);
  base::CondVar never;
  static_cast<void>(never.wait_until(mutex_, base::posix_env().now() + time));
}

bool WriterQueue::wait(Waiter who, base::Micros timeout, base::Micros patience) {
  base::MutexLock lock(mutex_);
  Entry& entry = place_of(who, patience);
  entry.turn = false;  // it had its turn, but somebody who does not queue had WRITER; it stays in front
  entry.reads = false;
  return sleep_until_turn(who, timeout);
}

WriterQueue::Entry& WriterQueue::place_of(Waiter who, base::Micros patience) {
  if (Entry* const entry = find(who)) return *entry;
  Entry& entry = waiting_.emplace_back(who, patience);
  // Entries before this one are served first. If others could go before them, they would also go before this one.
  for (Entry& before : waiting_) before.next_at = std::min(before.next_at, entry.next_at);
  return entry;
}

bool WriterQueue::wait_to_read(Waiter who, base::Micros timeout) {
  base::MutexLock lock(mutex_);
  // Another connection of this same thread has WRITER or waits for it. It cannot finish while this thread sleeps.
  if (holder_ != nullptr && is_only_thread(holder_thread_)) return false;
  for (const Entry& entry : waiting_)
    if (entry.who != who && is_only_thread(entry.thread)) return false;
  if (find(who) == nullptr) {
    // WRITER is free and nobody has waited for long. This thread is awake, so it goes on at once.
    const bool at_once = holder_ == nullptr && !reserved_for_other(who);
    Entry& entry = at_once ? waiting_.emplace_front(who, 0) : waiting_.emplace_back(who, kPatience);
    entry.reads = true;
    if (at_once) reserve(entry);
  }
  if (sleep_until_turn(who, timeout)) return true;
  waiting_.remove_if([who](const Entry& left) { return left.who == who; });
  return false;
}

bool WriterQueue::sleep_until_turn(Waiter who, base::Micros timeout) {
  const base::Micros deadline = base::posix_env().now() + timeout;
  base::CondVar woken;
  for (;;) {
    if (!reserved_for_other(who)) pass_on();
    Entry* const entry = find(who);
    if (entry == nullptr) return true;  // forget() has removed it
    entry->sleeper = nullptr;
    const base::Micros now = base::posix_env().now();
    const bool free = holder_ == nullptr && now >= taken_until_;
    if (entry->turn || (free && entry == &waiting_.front())) {
      reserve(*entry);
      return true;
    }
    if (now >= deadline) return false;
    entry->sleeper = &woken;
    // If nobody of the queue holds WRITER, perhaps nobody will wake us. Otherwise, the
    // first one in the queue may have left without telling. So wake up from time to time.
    woken.wait_until(mutex_, std::min(deadline, now + (holder_ == nullptr ? kQueuePoll : kReservation)));
  }
}

bool WriterQueue::is_waited_for() {
  base::MutexLock lock(mutex_);
  return std::any_of(waiting_.begin(), waiting_.end(), [now = base::posix_env().now()](const Entry& entry) {
    return (entry.sleeper != nullptr || now - entry.asked_at < kReservation) && !entry.reads;
  });
}

bool WriterQueue::has_sleepers() {
  const base::MutexLock lock(mutex_);
  return std::any_of(waiting_.begin(), waiting_.end(),
                     [](const Entry& entry) { return entry.sleeper != nullptr || entry.tell_turn; });
}

base::Micros WriterQueue::may_ask_in_line(Waiter who, std::function<void()> turn) {
  const base::MutexLock lock(mutex_);
  if (!reserved_for_other(who)) pass_on();
  if (!reserved_for_other(who) && holder_ == nullptr && base::posix_env().now() >= taken_until_) {
    holder_ = who;
    holder_thread_ = {};
    return 0;
  }
  const base::Micros wait = holder_ == nullptr ? kQueuePoll : kReservation;
  if (!turn) return wait;
  Entry& entry = place_of(who, kPatience);
  entry.thread = {};  // none of this process
  entry.turn = entry.reads = false;
  entry.asked_at = base::posix_env().now();
  entry.tell_turn = std::move(turn);
  return wait;
}

void WriterQueue::reserve_for(Waiter who, std::thread::id thread) {
  const base::MutexLock lock(mutex_);
  if (reserved_for_other(who)) return;
  waiting_.remove_if([who](const Entry& entry) { return entry.who == who; });
  Entry& entry = waiting_.emplace_front(who, 0);
  entry.thread = thread;
  entry.reads = true;
  reserve(entry);
}

void WriterQueue::forget(Waiter who) {
  base::MutexLock lock(mutex_);
  waiting_.remove_if([who](const Entry& entry) { return entry.who == who; });
  pass_on();
}

}  // namespace vfs
