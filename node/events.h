// Events: what happened on this node lately, for people (hql_events), and its last error. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/log.h"
#include "base/mutex.h"
#include "node/node.h"

namespace node {

struct LastError {
  std::string text;
  base::Micros at = 0;  // wall clock, when it last happened; 0: there is none
};

class Events {
 public:
  static constexpr std::size_t kKeptMax = 1000;  // older ones are dropped
  explicit Events(base::Env& env) : env_(env) {}

  void add(std::string kind, std::string text) {
    if (base::log_enabled(base::Level::kInfo) && kind != "error") base::log_info(kind + ": " + text);
    base::MutexLock lock(mutex_);
    events_.push_back({++sequence_, env_.wall_clock(), std::move(kind), std::move(text)});
    if (events_.size() > kKeptMax) events_.pop_front();
  }
  // What the log entry `at` does. Nothing while the node replays what happened before it started or joined.
  void add_from_log(base::Index at, std::string kind, std::string text) {
    if (at.value > history_end_.load()) add(std::move(kind), std::move(text));
  }
  // Up to here the log was committed when the node first asked.
  void history_ends(base::Index at) { history_end_ = at.value; }
  // An event that is also shown as the last error, and written to the log for people.
  void error(const std::string& text) {
    set_last_error(text);
    add("error", text);
    base::log_error("node: " + text);
  }
  void set_last_error(const std::string& text) {
    base::MutexLock lock(mutex_);
    last_error_ = {text, env_.wall_clock()};
  }
  // The cause of that error is gone, and its advice would mislead. A later error stays.
  void withdraw_error(const std::string& text) {
    base::MutexLock lock(mutex_);
    if (last_error_.text == text) last_error_ = {};
  }
  LastError last_error() const {
    base::MutexLock lock(mutex_);
    return last_error_;
  }
  std::vector<Event> since(std::uint64_t sequence) const {
    base::MutexLock lock(mutex_);
    std::vector<Event> out;
    for (const Event& event : events_)
      if (event.sequence > sequence) out.push_back(event);
    return out;
  }

 private:
  base::Env& env_;
  std::atomic<std::uint64_t> history_end_{UINT64_MAX};
  mutable base::Mutex mutex_;
  std::uint64_t sequence_ GUARDED_BY(mutex_) = 0;
  std::deque<Event> events_ GUARDED_BY(mutex_);
  LastError last_error_ GUARDED_BY(mutex_);
};

}  // namespace node
