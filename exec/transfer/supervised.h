// Supervised: a connection on which an import or export runs, within the limits of its supervisor. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "base/sqlite_handle.h"
#include "exec/connection.h"
#include "exec/sandbox/sandbox.h"
#include "exec/transfer/supervisor.h"

namespace vfs {
struct ActivitySlot;
}

namespace exec::transfer {

// The time limits of a supervisor, for one statement after the other.
class Clock {
 public:
  // `supervisor` must outlive this object. `bytes`: of the data.
  Clock(const Supervisor& supervisor, std::uint64_t bytes);
  // Returns the deadline of the statement that begins.
  base::Micros begin_statement();
  // The deadline of all.
  [[nodiscard]] base::Micros end() const { return end_; }
  void end_statement() { statement_end_ = kNever; }
  // kTimeout names the setting; or the error of the supervisor.
  [[nodiscard]] base::Status may_go_on() const;

 private:
  static constexpr base::Micros kNever = INT64_MAX;
  const Supervisor& supervisor_;
  const base::Micros each_;
  const base::Micros end_;
  base::Micros statement_end_ = kNever;
};

class Supervised {
 public:
  using Authorize = std::function<int(const Sandbox::Action&, std::string& refused)>;
  // `supervisor` must outlive this object. An open transaction is rolled back at its end.
  Supervised(base::Connection db, Confined how, const Supervisor& supervisor, std::uint64_t bytes);

  [[nodiscard]] sqlite3* db() const { return sandbox_.db(); }
  [[nodiscard]] const Supervisor& supervisor() const { return supervisor_; }
  // Is asked after the sandbox, as Sandbox::Policy::authorize. May be empty.
  void set_authorize(Authorize authorize) { authorize_ = std::move(authorize); }
  // A function was refused only because the supervisor has Sees::kNodeToRead.
  [[nodiscard]] bool has_refused_effect() const { return has_refused_effect_; }

  // As in Sandbox.
  base::Result<base::Compiled> next(const char*& sql);
  base::Result<base::Compiled> prepare(const std::string& sql);
  base::Result<std::int64_t> run(sqlite3_stmt* statement, const std::function<base::Status()>& on_row = {});
  // Our own SQL, which is not confined.
  base::Status own(const std::string& sql);

 private:
  template <class Work>
  auto watched(const char* sql, const Work& work) -> decltype(work());

  const Supervisor& supervisor_;
  const bool writes_;
  const vfs::ActivitySlot* const slot_;  // null: the supervisor watches, or the database is not replicated
  Clock clock_;
  Authorize authorize_;
  bool has_refused_effect_ = false;
  Sandbox sandbox_;
};

// What is the node's trouble, and not the statement's, gets a code of its own.
base::Error explained(const base::Error& error, const Supervisor& supervisor);
// As a busy timeout.
int lock_wait_ms(const Supervisor& supervisor);

// A connection to that database. `flags`: SQLITE_OPEN_READONLY and so on. kNotFound: there is none, and it may not be created.
base::Result<base::Connection> open_place(const Place& place, int flags, const Supervisor& supervisor);
// An empty, temporary database that is not replicated.
base::Result<base::Connection> open_empty();

}  // namespace exec::transfer
