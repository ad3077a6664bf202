// Interrupter: ends statements in a SQLite that has no progress handler (SQLITE_OMIT_PROGRESS_CALLBACK, as in better-sqlite3).
// One thread for the process, hql-interrupt, asks the callbacks and calls sqlite3_interrupt(). It ends with the last Interrupter.
// SQLite treats both ways alike: an interrupted write rolls its whole transaction back, and an interrupted read does not.
// Call everything here on the thread of the connection.
#pragma once

#include <memory>

#include "base/mutex.h"
#include "base/sqlite.h"

namespace exec {

class Interrupter {
 public:
  // Other than 0 ends the statement. After that, it must not return 0 for the same statement.
  using Callback = int (*)(void* context) noexcept;

  // Within its life another thread may call the callback, and interrupt the connection. No interrupt reaches a later statement.
  // Its end may overwrite the connection's error. Scopes may nest. With a null `interrupter` it does nothing.
  class Scope {
   public:
    explicit Scope(Interrupter* interrupter)
        : interrupter_(interrupter != nullptr && interrupter->arm() ? interrupter : nullptr) {}
    ~Scope() {
      if (interrupter_ != nullptr) interrupter_->end_scope();
    }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    Interrupter* const interrupter_;
  };

  // `db` and `context` must outlive this object.
  Interrupter(sqlite3* db, Callback callback, void* context);
  ~Interrupter();
  Interrupter(const Interrupter&) = delete;
  Interrupter& operator=(const Interrupter&) = delete;

  // Interrupts the active statement at once. Only inside a scope.
  void interrupt();
  // No callback and no interrupt follows in the present scope. Returns whether the scope has had an interrupt.
  bool disarm();

 private:
  class Poller;
  bool arm();  // false: an outer scope has armed it
  void end_scope();
  bool poll();  // on the poller's thread; returns whether it is armed

  sqlite3* const db_;
  const Callback callback_;
  void* const context_;
  const std::shared_ptr<Poller> poller_;  // shared by all Interrupters of the process
  base::Mutex mutex_;
  bool armed_ GUARDED_BY(mutex_) = false;
  bool polled_ GUARDED_BY(mutex_) = false;  // in the present scope
  bool interrupted_ GUARDED_BY(mutex_) = false;
};

// As sqlite3_progress_handler(), and returns null. In a SQLite without that routine, returns the Interrupter that replaces it.
[[nodiscard]] std::unique_ptr<Interrupter> set_progress_handler(sqlite3* db, int instructions,
                                                                Interrupter::Callback callback, void* context);

// Keeps a sqlite3_interrupt() from failing the next statements of `db`. Call it after the last step of the interrupted one.
void clear_interrupt(sqlite3* db);

}  // namespace exec
