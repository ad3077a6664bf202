// Streams: the streams of all clients of this node, each on a thread of its own: while one waits for the end of another's transaction, that one
// still gets its COMMIT. A client names its stream by a baton, which is good for one request. Streams that stand idle are given up.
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
#include "http/hrana/stream.h"
#include "node/node.h"

namespace http::hrana {

inline constexpr std::size_t kStreamsMax = 128;  // each has a thread and a connection: some megabytes at most
inline constexpr base::Micros kIdleMax =
    10 * base::kSecond;                           // an open transaction keeps others from writing for so long
inline constexpr std::size_t kWaitingMax = 1000;  // requests that wait for a stream to become free

class Streams {
 public:
  // Runs on the thread of the stream. `baton` is for the next request. What it returns is called when the stream may have that: it sends the answer.
  using Work = std::function<base::Task(Stream& stream, const std::string& baton)>;

  // Both must outlive this object.
  Streams(node::Node& node, SqlWatch& watch) : node_(node), watch_(watch) {}
  ~Streams() { stop(INT64_MAX); }
  Streams(const Streams&) = delete;
  Streams& operator=(const Streams&) = delete;

  // Any thread; never waits. `baton` empty: on a closed stream, as soon as there is one. Errors: kNotFound: there is no stream with this baton any
  // more; kBusy: too many wait; kStopped. `user`: Caller::sharer(); it gets its share of the streams and of the queue (http/share.h).
  base::Status run(const std::string& baton, const Account* user, Work work);
  // Ends what runs, rolls back, closes the connections and joins the threads. Idempotent. False: as for SqlReaders::stop().
  bool stop(base::Micros deadline);

 private:
  enum class Begins : std::uint8_t { kYes, kNo };  // a new client
  struct Place {
    explicit Place(SqlSite site) : stream(site) {}
    std::unique_ptr<base::ThreadLane> lane;
    Stream stream;  // on the lane
    // Under the mutex:
    std::size_t number = 0;
    std::string secret;             // of its next baton; empty: free
    const Account* user = nullptr;  // who has it, or had it last
    std::size_t requests = 0;       // that have not ended
    bool in_transaction = false;    // after the last request
    base::Micros idle_since = 0;
    bool watched = false;  // a timer is set
    [[nodiscard]] bool is_held_by(const Account* who) const { return user == who && (requests > 0 || !secret.empty()); }
  };

  struct Waiting {
    Work work;
    const Account* user;
  };

  [[nodiscard]] bool has_its_share(const Account* user) const REQUIRES(mutex_);
  base::Result<Place*> find(const std::string& baton) REQUIRES(mutex_);
  Place* free_place(const Account* user) REQUIRES(mutex_);
  base::Status give(Place& place, Work work, Begins begins) REQUIRES(mutex_);
  void serve_waiting(Place& place) REQUIRES(mutex_);
  void serve(Place& place, const Work& work, const std::string& baton, Begins begins);
  void ended(Place& place);
  // Whether it has stood idle for too long.
  void look(Place& place);
  [[nodiscard]] bool any_busy() const REQUIRES(mutex_);

  node::Node& node_;
  SqlWatch& watch_;
  std::atomic<bool> stopping_{false};
  base::Mutex mutex_;
  base::CondVar one_ended_;
  std::vector<std::unique_ptr<Place>> places_ GUARDED_BY(mutex_);
  std::deque<Waiting> waiting_ GUARDED_BY(mutex_);
};

}  // namespace http::hrana
