// Consumer: who gets the changes of a database from a feed (server/changes/feed.h): a client of the HTTP API, or a webhook. The thread of the feed
// makes all calls. None of them may wait.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "node/node.h"
#include "server/changes/event.h"

namespace changes {

// This node cannot serve the position of a consumer.
struct Gap {
  std::string why;
  base::Index from;                         // a position that it can serve
  std::vector<node::MemberStatus> holders;  // other nodes that have reported that they can serve the consumer's
};

class Consumer {
 public:
  virtual ~Consumer() = default;
  // It has everything up to this entry, and wants what comes after it; nothing: what comes from now on.
  [[nodiscard]] virtual std::optional<base::Index> from() const = 0;
  // Once, before anything else: what comes after `position` follows.
  virtual void begin(base::Index position) = 0;
  // Whether it can take an event now.
  [[nodiscard]] virtual bool ready() = 0;
  virtual void take(const Event& event) = 0;
  // Every few seconds: everything up to `position` is told.
  virtual void idle(base::Index position) = 0;
  // The last call. Before begin(): it cannot begin.
  virtual void end(const base::Error& why) = 0;
  // The only call, instead of begin() and end().
  virtual void refuse(const Gap& gap) = 0;
  [[nodiscard]] virtual bool gone() = 0;

  // Counts one more failed attempt to find a feed for it, and returns their number.
  int count_attempt() { return ++attempts_; }

 private:
  int attempts_ = 0;
};

}  // namespace changes
