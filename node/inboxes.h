// Inboxes: the messages that connections of this node listen for, from the log to whoever fetches them. A message waits until the databases of this
// node have everything up to its entry: who hears of a row can read it. Loop lane.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/apply/databases.h"
#include "node/node.h"
#include "node/site.h"

namespace node {

class Inboxes {
 public:
  using Done = std::function<void(base::Result<std::optional<Delivery>>)>;
  static constexpr std::size_t kTopicsMax = 10'000;                // of one connection
  static constexpr std::size_t kCountMax = 100'000;                // of messages that wait for one connection
  static constexpr std::size_t kBytesMax = std::size_t{64} << 20;  // of their payloads
  Inboxes(Site& site, const Databases& databases) : site_(site), databases_(databases) {}

  // `last`: the number of the topic's last message so far. Those after it are heard, or counted as lost.
  base::Status listen(std::uint64_t connection, const std::string& topic, std::uint64_t last);
  void unlisten(std::uint64_t connection, const std::string& topic);
  void close(std::uint64_t connection);
  // The poll() that waits, if any, is answered now: no message.
  void stop_waiting(std::uint64_t connection);
  // As Node::poll(); one at a time for each connection.
  void poll(std::uint64_t connection, base::Micros deadline, Done done);

  // In the order of the log.
  void take(std::vector<cache::SharedMessage> messages);
  void applied(base::Index index);
  // The log begins anew: messages up to these positions were never seen here.
  void jumped(const std::map<std::string, std::uint64_t>& positions);
  void tick();
  void abandon(const base::Error& why);

 private:
  struct Inbox {
    std::map<std::string, std::uint64_t> topics;  // with the position of the last message that was put into it
    std::deque<Delivery> deliveries;              // messages, and the gaps between them
    std::size_t bytes = 0;
    std::map<std::string, std::uint64_t> lost;  // by topic: dropped before the first of `deliveries`
    Done waiting;
    base::Micros deadline = 0;
    base::Index due;  // `waiting` outlasts its deadline until this index is applied
  };
  void put(Inbox& inbox, Delivery delivery);
  static std::optional<Delivery> next(Inbox& inbox);

  // Rows up to this index may be readable while their messages for this inbox are not delivered yet.
  [[nodiscard]] base::Index due(const Inbox& inbox) const;
  [[nodiscard]] bool is_over(const Inbox& inbox) const;

  Site& site_;
  const Databases& databases_;
  std::map<std::uint64_t, Inbox> inboxes_;        // by connection
  std::deque<cache::SharedMessage> undelivered_;  // committed, and not applied here
};

}  // namespace node
