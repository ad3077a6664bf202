// LocalWriters: what the connections of one database in this process know about each other. It decides only how long a
// connection waits, never who gets the write lock. Any thread.
#pragma once

#include <atomic>
#include <initializer_list>
#include <thread>

#include "vfs/lock/early_holders.h"

namespace vfs {

class LocalWriters {
 public:
  // The calling thread uses a connection.
  void note_thread() {
    const std::thread::id me = std::this_thread::get_id();
    std::thread::id first = first_thread_.load();
    if (first == me || several_threads_.load()) return;
    if (first != std::thread::id{} || !first_thread_.compare_exchange_strong(first, me)) several_threads_.store(true);
  }
  // Then a connection that waits for another one of this process waits in vain.
  [[nodiscard]] bool is_single_threaded() const { return !several_threads_.load(); }

  // `is_explicit`: the application must call again to end the transaction.
  void locked(const void* who, bool is_explicit) {
    is_explicit_.store(is_explicit);
    holder_.store(who);
    possible_reader_.store(nullptr);
  }
  // On the mount, a snapshot can begin with the lock. If the program only reads, that lock ends within kReservationMax.
  void locked_early(const void* who) { possible_reader_.store(who); }
  void unlocked(const void* who) {
    for (std::atomic<const void*>* const each : {&holder_, &possible_reader_})
      if (const void* own = who; each->load() == who) each->compare_exchange_strong(own, nullptr);
  }
  [[nodiscard]] bool holder_may_only_read() const { return possible_reader_.load() != nullptr; }
  // The node may have taken the lock from that connection since.
  [[nodiscard]] bool has_holder() const { return holder_.load() != nullptr; }
  [[nodiscard]] bool has_explicit_holder() const { return has_holder() && is_explicit_.load(); }

  // What a new connection expects of its transactions: what was last seen on another one (WriteGuess).
  std::atomic<int> expected{0};
  EarlyHolders early;

 private:
  std::atomic<std::thread::id> first_thread_{};
  std::atomic<bool> several_threads_{false};
  std::atomic<const void*> holder_{nullptr};
  std::atomic<const void*> possible_reader_{nullptr};
  std::atomic<bool> is_explicit_{false};
};

}  // namespace vfs
