// Feed: follows one database, and tells all its consumers which rows each commit has changed. It has a thread and a copy of the database of its own
// (server/changes/shadow.h), and reads the log when commits are over: no writer waits for it.
//
//   log --> shadow --> differ --> the last events, in memory --> each consumer at its own place
//
// A consumer that is slow keeps the feed back for a while, and is then cut off; so the memory stays the same whatever happens.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "node/node.h"
#include "server/backup/source.h"
#include "server/changes/consumer.h"
#include "server/changes/differ.h"
#include "server/changes/shadow.h"

namespace changes {

using SharedConsumer = std::shared_ptr<Consumer>;  // shared with who made it

class Feed {
 public:
  // A copy of a standby that is in the feed's folder already.
  struct Start {
    node::Catalogue catalogue;
    base::Index oldest;  // commits up to this entry are only replayed; they make no events
  };
  // Gets a consumer that the feed has taken and cannot begin; another feed may. Thread of the feed.
  using HandBack = std::function<void(const SharedConsumer&, const base::Error& why)>;

  // `folder` is the feed's own. Without `start` it begins with the present state.
  Feed(node::Node& node, std::string database, std::string folder, std::optional<Start> start, HandBack hand_back);
  ~Feed() { stop(); }
  Feed(const Feed&) = delete;
  Feed& operator=(const Feed&) = delete;

  void start();
  // Ends all consumers soon.
  void begin_stop();
  // The same, and joins the thread. Idempotent.
  void stop();
  // Any thread. False: the feed has ended, or has nothing so old; the consumer was not taken.
  bool add(const SharedConsumer& consumer);
  [[nodiscard]] bool ended() const;

 private:
  struct Place {
    SharedConsumer consumer;
    std::uint64_t next = 0;      // number of the next event
    base::Index after;           // earlier commits are not for it
    base::Micros held_back = 0;  // so long the feed has waited for it since it had everything
    base::Micros heard = 0;      // when it was last told its position by idle()
  };

  base::Status work();
  base::Status begin();
  base::Status begin_differ();
  base::Status follow(const base::Entry& entry, base::Micros clock);
  base::Status put(Event event);
  void admit_waiting();
  void deliver();
  void end_when_cut_off();
  base::Status end_when_unused();
  void wait_for_news();
  void end_all(const base::Error& why);
  [[nodiscard]] std::uint64_t end_number() const { return first_number_ + events_.size(); }

  node::Node& node_;
  const std::string database_;
  const std::string folder_;
  const std::optional<Start> start_;
  const HandBack hand_back_;
  std::atomic<bool> stopping_{false};
  backup::Source source_;
  std::unique_ptr<base::ThreadLane> lane_;

  // The thread's own.
  std::unique_ptr<Shadow> shadow_;
  std::unique_ptr<Differ> differ_;  // null until the first entry that may make an event
  base::Index told_;                // all events up to this entry were made
  std::deque<Event> events_;
  std::uint64_t first_number_ = 0;  // of events_.front()
  std::size_t events_size_ = 0;     // bytes
  std::vector<Place> places_;
  base::Micros unused_since_ = 0;
  base::Micros leader_seen_ = 0;

  struct News {  // shared with the callbacks that are given to the node
    base::Mutex mutex;
    base::CondVar changed;
    bool there GUARDED_BY(mutex) = false;
    void tell();
  };
  const std::shared_ptr<News> news_ = std::make_shared<News>();
  bool asked_ = false;  // the node will tell when something was committed

  mutable base::Mutex mutex_;
  bool ended_ GUARDED_BY(mutex_) = false;
  std::optional<base::Index> oldest_
      GUARDED_BY(mutex_);  // what comes after this entry can be had; nothing: it is not known yet
  std::vector<SharedConsumer> waiting_ GUARDED_BY(mutex_);
};

}  // namespace changes
