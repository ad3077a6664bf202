// SqlWatch: ends runaways among the statements that this node runs for its clients (ARCHITECTURE 5.4). A runaway is past its time limit and
// computes on, inside a function of SQLite that cannot be interrupted. Its client gets an error, it can commit nothing, and the status shows it.
//
//   in time --limit is over, client has gone, or hql_cancel()--> late --computes on--> interrupted --computes on--> runaway
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/clients/waiter.h"
#include "base/mutex.h"
#include "base/sqlite.h"
#include "exec/sandbox/overrun.h"
#include "node/node.h"
#include "vfs/activity/served_statement.h"

namespace sql {

class SqlWatch {
 public:
  static constexpr base::Micros kLookEvery = 250 * base::kMillisecond;

  struct Statement {
    sqlite3* db = nullptr;
    const char* sql = "";
    std::string_view database;
    std::string_view user;
    const base::Waiter* client = nullptr;
    base::Micros deadline = 0;
    bool writes = false;                   // it does, or its transaction has
    const vfs::Client* process = nullptr;  // as in vfs::ServedStatement
    bool has_full_access = false;
  };
  struct Runaway {
    std::string database;
    std::string user;       // "": nobody had to log in
    std::string sql;        // exec::outline_of()
    base::Micros over = 0;  // its limit, by so much
    bool blocks = false;    // it has kept others from writing for so long that it may never end
  };

  // Within its life the statement is watched. On the thread that runs it. All that `statement` points to must outlive it.
  class Watched {
   public:
    Watched(SqlWatch& watch, const Statement& statement);
    ~Watched() { static_cast<void>(end()); }
    Watched(const Watched&) = delete;
    Watched& operator=(const Watched&) = delete;
    // It is not watched any more. False: it was a runaway, and its client was told that it is not applied. Idempotent.
    [[nodiscard]] bool end();
    // Whether the watch has called sqlite3_interrupt(). Only after end().
    [[nodiscard]] bool was_interrupted() const { return state_ != State::kRuns; }

   private:
    friend class SqlWatch;
    enum class State : std::uint8_t { kRuns, kInterrupted, kRunaway };

    SqlWatch& watch_;
    const Statement statement_;
    vfs::ServedStatement served_;
    bool ended_ = false;
    // Under the mutex of the watch:
    State state_ = State::kRuns;
    exec::Overrun overrun_;
  };

  // `node` must outlive this object.
  explicit SqlWatch(node::Node& node) : node_(node) {}

  // Every kLookEvery.
  void look();
  // In the order in which they began. Any thread.
  [[nodiscard]] std::vector<Runaway> runaways() const;

 private:
  static bool becomes_runaway(Watched& watched, base::Micros now);

  node::Node& node_;
  mutable base::Mutex mutex_;
  std::vector<Watched*> all_ GUARDED_BY(mutex_);
};

}  // namespace sql
