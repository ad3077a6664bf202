// Feeds: the streams of changes of one node: which databases are followed, and who hears of them.
// server/api_server.cc starts and stops it. The rest comes from the loop of the HTTP server.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>

#include "base/lane.h"
#include "base/mutex.h"
#include "node/node.h"
#include "server/changes/feed.h"
#include "server/changes/followed.h"

namespace changes {

class Feeds {
 public:
  // `node` must outlive this object.
  explicit Feeds(node::Node& node);
  ~Feeds() { stop(); }
  Feeds(const Feeds&) = delete;
  Feeds& operator=(const Feeds&) = delete;

  // Once. Looks about once a second whether the cluster follows databases, and keeps standbys of them then (server/changes/followed.h). `lane` must
  // have stopped before this object goes.
  void watch(base::Lane& lane);
  // Ends all streams. Then nothing begins any more. Idempotent.
  void stop();
  // Any thread. The consumer is begun or ended later, on the thread of a feed.
  void listen(const std::string& database, const SharedConsumer& consumer);
  // The same for a position that a client has named: it may be one that this node has not reached yet.
  void listen_from(const std::string& database, const SharedConsumer& stream);
  // Any thread. As Followed::log_read().
  [[nodiscard]] base::Index log_read() const { return followed_.log_read(); }

 private:
  void place(const std::string& database, const SharedConsumer& consumer);
  void start_feed(const std::string& database, const SharedConsumer& consumer);
  void place_later(const std::string& database, const SharedConsumer& consumer, const base::Error& why);
  void refuse(const std::string& database, const SharedConsumer& consumer, std::string why);
  // False: it is stopping.
  bool post(base::Task task, base::Micros delay = 0);

  node::Node& node_;
  const std::string folder_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> ticking_{false};
  Followed followed_;
  base::Mutex mutex_;
  std::unique_ptr<base::ThreadLane> lane_ GUARDED_BY(mutex_);  // starts feeds
  // Of lane_, and of stop() after it.
  std::multimap<std::string, std::unique_ptr<Feed>> feeds_;
  std::uint64_t started_ = 0;
};

}  // namespace changes
