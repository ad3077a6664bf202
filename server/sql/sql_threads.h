// SqlThreads: threads that run SQL of clients, each with a session of its own, and the queue in front of them. They start when they are
// needed. A user gets only its share of the threads and of the queue (base/clients/share.h): a statement may never end, and the others must go on.
//
// A session that stays open behind its request is a stream. While one waits for the end of another's transaction, that one still gets its
// COMMIT. A client names its stream by a baton, which is good for one request. Streams that stand idle are given up.
//
//   free --first request--> busy --answered--> idle --next request--> busy
//                             |                  |
//                             | close            | kIdleMax, or its place is wanted and it has no transaction
//                             v                  v
//                            free               free
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/lane.h"
#include "base/mutex.h"
#include "base/result.h"
#include "node/node.h"
#include "server/sql/sql_connection.h"

namespace sql {

inline constexpr base::Micros kIdleMax =
    10 * base::kSecond;  // an open transaction keeps others from writing for so long

class SqlThreads {
 public:
  struct Kind {
    const char* thread_name;
    std::size_t threads_max;  // each takes some megabytes at most, with its connections
    bool has_batons;
    std::unique_ptr<SqlSession> (*make_session)(SqlSite);
    std::size_t slow_max = 0;  // further threads, in place of those whose clients read slowly
  };
  // Runs on the thread of the session. `baton` is for the next request. What it returns, if anything, is called when the session may have that:
  // it sends the answer.
  using Work = std::function<base::Task(SqlSession& session, const std::string& baton)>;

  // `node` and `watch` must outlive this object.
  SqlThreads(const Kind& kind, node::Node& node, SqlWatch& watch) : kind_(kind), node_(node), watch_(watch) {}
  ~SqlThreads() { stop(INT64_MAX); }
  SqlThreads(const SqlThreads&) = delete;
  SqlThreads& operator=(const SqlThreads&) = delete;

  // So much waits that no new request should be taken.
  [[nodiscard]] bool full(Sharer user);
  // Any thread; never waits. `baton` empty: on a closed session, as soon as there is one. Errors: kStopped. With
  // batons also kNotFound: there is no stream with this baton any more; kBusy: it would have to wait, and the queue is full().
  base::Status run(const std::string& baton, Sharer user, Work work);
  // Interrupts what runs, drops what waits, rolls back, closes the connections and joins the threads. Idempotent. False: at `deadline` a statement
  // still runs, inside a function that cannot be interrupted. Then this object, and all that it uses, must stay as long as the process.
  bool stop(base::Micros deadline);

 private:
  enum class Begins : std::uint8_t { kYes, kNo };  // a new client
  struct Place {
    std::unique_ptr<base::ThreadLane> lane;
    std::unique_ptr<SqlSession> session;  // on the lane
    // Under the mutex:
    std::size_t number = 0;
    std::string secret;           // of its next baton; empty: free
    Sharer user = nullptr;        // who has it, or had it last
    std::size_t requests = 0;     // that have not ended
    bool in_transaction = false;  // after the last request
    base::Micros idle_since = 0;
    bool is_slow = false;  // the running request has waited for its client
    bool watched = false;  // a timer is set
    [[nodiscard]] bool is_held_by(Sharer who) const { return user == who && (requests > 0 || !secret.empty()); }
  };

  struct Waiting {
    Work work;
    Sharer user;
  };

  [[nodiscard]] std::size_t threads_max() const REQUIRES(mutex_);
  [[nodiscard]] bool all_busy() const REQUIRES(mutex_);
  void note_slow(Place& place);
  [[nodiscard]] bool has_its_share(Sharer user) const REQUIRES(mutex_);
  [[nodiscard]] bool has_share_of_queue(Sharer user) const REQUIRES(mutex_);
  base::Result<Place*> find(const std::string& baton) REQUIRES(mutex_);
  Place* free_place(Sharer user) REQUIRES(mutex_);
  base::Status give(Place& place, Work work, Begins begins) REQUIRES(mutex_);
  void serve_waiting(Place& place) REQUIRES(mutex_);
  void serve(Place& place, const Work& work, const std::string& baton, Begins begins);
  void ended(Place& place);
  // Closes the connections of a session that has stood idle for kIdleMax.
  void look(Place& place);
  [[nodiscard]] bool any_busy() const REQUIRES(mutex_);

  const Kind kind_;
  node::Node& node_;
  SqlWatch& watch_;
  std::atomic<bool> stopping_{false};
  base::Mutex mutex_;
  base::CondVar one_ended_;
  std::vector<std::unique_ptr<Place>> places_ GUARDED_BY(mutex_);
  std::deque<Waiting> waiting_ GUARDED_BY(mutex_);
};

}  // namespace sql
