// WriterQueue: who waits on this node for the WRITER of one database.
//
// SQLite itself only polls. Here a waiter sleeps, and the unlock of the holder wakes the first
// one. But to wake a thread can take longer than a commit. So a thread that is awake may take
// WRITER first, even the last holder. This is limited: when a waiter has waited for kPatience, the
// next unlock reserves WRITER for it, in the order of arrival (as in the mutex of Go's library).
// The Database has the lock itself; this class only decides who may ask for it. Any thread.
#pragma once

#include <atomic>
#include <functional>
#include <list>
#include <thread>

#include "base/ids.h"
#include "base/mutex.h"

namespace vfs {

// For how long others may go before a waiter that is still asleep.
inline constexpr base::Micros kPatience = 5 * base::kMillisecond;
// A waiter that was woken and does not ask within this time has left (its
// driver gave up). Then it is the next one's turn.
inline constexpr base::Micros kReservation = 20 * base::kMillisecond;
// The same for a transaction that reads and will probably write. An application in Python on a busy machine needs that long.
inline constexpr base::Micros kReadingTime = 100 * base::kMillisecond;
// The applier or a checkpoint may hold WRITER, and they wake nobody. So look again after this time.
inline constexpr base::Micros kQueuePoll = base::kMillisecond;

class WriterQueue {
 public:
  using Waiter = const void*;  // a connection; only used to identify it

  // Whether `who` may ask for WRITER now: nobody else in the queue has it or has the
  // reservation. After true, nobody else may ask before released() or got_nothing().
  bool may_ask(Waiter who);
  // `who` has got WRITER, on the calling thread or on none of this process.
  void took(Waiter who, std::thread::id thread = std::this_thread::get_id());
  // `who` has released WRITER: wakes the next one.
  void released(Waiter who);
  // `who` was allowed to ask, but did not get WRITER.
  void got_nothing(Waiter who);
  // Another node writes: nobody here need ask before kQueuePoll has passed.
  void not_yet();
  // The calling thread uses a connection of the database.
  void used_by_this_thread();
  // Whether the calling thread itself holds WRITER through another connection. Then it would wait for ever.
  // The answer is true only while one thread uses all connections. If several threads use
  // them, another thread may end that transaction, so waiting is right, as in SQLite.
  bool held_by_this_thread(Waiter who);
  // Whether a connection of this process holds WRITER, or is asking for it.
  bool held_in_this_process();
  // Sleeps for `time` without a place in the queue.
  void pause(base::Micros time);
  // Sleeps until it is the turn of `who`, at most `timeout`.
  // True: ask now. `patience`: for how long others may go first.
  bool wait(Waiter who, base::Micros timeout, base::Micros patience = kPatience);
  // The same for a transaction that only begins to read but will probably write
  // (read_turn.cc). True: WRITER is reserved for it. False: it has no place in the queue.
  bool wait_to_read(Waiter who, base::Micros timeout);
  // Whether a thread sleeps in wait() now, or another process waits. Does not
  // count those who gave up, who poll by themselves, or who only begin to read.
  bool is_waited_for();
  // Whether anybody waits in the queue now, to write or to begin to read.
  bool has_sleepers();
  // `who` no longer wants WRITER.
  void forget(Waiter who);

  // Transactions of other processes (server/service/attached_writers.h) have no thread that could sleep here. 0: `who` may ask now, and released() or
  // got_nothing() must follow, as after may_ask(). Otherwise it has a place in the queue and calls again after so long, or when `turn` is called: by
  // any thread, inside the mutex of the queue. Without `turn` it will not wait, and gets no place.
  base::Micros may_ask_in_line(Waiter who, std::function<void()> turn);
  // `who` begins to read and will probably write, on that thread or on none of this process.
  void reserve_for(Waiter who, std::thread::id thread);

  // What we expect of a new connection: what was last seen on another one (ReadTurn::expected).
  std::atomic<int> expected{0};

 private:
  struct Entry {
    Entry(Waiter waiter, base::Micros patience);
    Waiter who;
    std::thread::id thread;
    base::Micros next_at;              // from this time on nobody may go first
    bool turn = false;                 // WRITER is reserved for it
    bool reads = false;                // in wait_to_read(), or reading since
    base::CondVar* sleeper = nullptr;  // on the stack of the thread that sleeps
    base::Micros asked_at = 0;         // may_ask_in_line() was last called
    std::function<void()> tell_turn;   // its argument
  };
  Entry* find(Waiter who) REQUIRES(mutex_);
  Entry& place_of(Waiter who, base::Micros patience) REQUIRES(mutex_);  // at the end of the queue, if it has none
  bool sleep_until_turn(Waiter who, base::Micros timeout) REQUIRES(mutex_);
  bool is_only_thread(std::thread::id thread) const;
  bool reserved_for_other(Waiter who) REQUIRES(mutex_);
  void reserve(Entry& entry) REQUIRES(mutex_);
  // WRITER may be free: wakes the first waiter.
  void pass_on() REQUIRES(mutex_);

  std::atomic<std::thread::id> first_thread_{};
  std::atomic<bool> several_threads_{false};
  base::Mutex mutex_;
  Waiter holder_ GUARDED_BY(mutex_) = nullptr;
  std::thread::id holder_thread_ GUARDED_BY(mutex_);
  // The first one is next. An entry with turn == true has the reservation.
  std::list<Entry> waiting_ GUARDED_BY(mutex_);
  base::Micros reserved_until_ GUARDED_BY(mutex_) = 0;
  // Until then, somebody who does not queue has WRITER. Ask again afterwards.
  base::Micros taken_until_ GUARDED_BY(mutex_) = 0;
};

}  // namespace vfs
