// Listeners: HTTP clients that hear the messages of a topic (http.md, "Messages"). A client asks again and again; between two requests the
// messages wait here, up to a limit. Of a client that is too slow the oldest ones go, and it is told how many. Any thread.
//
//   GET /topics/<topic>                 begins: {"listener": "<id>", "last": 41, "messages": []}
//   GET /topics/<topic>?listener=<id>   waits for the next ones: {"messages": [{"number": 42, "time_ms": ..., "payload": ...}], "lost": 0}
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "node/node.h"
#include "server/http/request.h"

namespace http {

class Listeners {
 public:
  static constexpr std::size_t kCountMax = 64;                    // 503 for more
  static constexpr std::size_t kMessagesMax = 1000;               // that wait for one client
  static constexpr std::size_t kBytesMax = std::size_t{1} << 20;  // of them
  static constexpr std::size_t kPayloadMax = std::size_t{4}
                                             << 10;  // a longer text or blob is cut; `bytes` says how long it is
  static constexpr base::Micros kWait = 20 * base::kSecond;       // for a message: then the answer has none
  static constexpr base::Micros kForgotten = 30 * base::kSecond;  // without a request: closed

  // `node` outlives this object, and this object every answer of the node.
  explicit Listeners(node::Node& node) : node_(node) {}
  void take(const Request& request, const SharedAnswer& answer);
  // Now and then: ends what waits too long.
  void tick();
  // Answers those that wait: the node is about to stop. Later requests are refused.
  void stop();

 private:
  struct Listener {
    const std::uint64_t connection;  // as the node knows it
    const std::string topic;
    const std::string user;
    bool closed = false;
    std::deque<std::string> messages;  // as JSON
    std::size_t bytes = 0;
    std::uint64_t lost = 0;
    std::shared_ptr<Answer> waiting;  // shared with the server
    base::Micros since = 0;           // its last request
  };
  using Shared = std::shared_ptr<Listener>;  // shared with the node's answer on its way

  void begin(const std::string& topic, const std::string& user, const std::shared_ptr<Answer>& answer);
  void next(const std::string& id, const std::string& topic, const std::string& user,
            const std::shared_ptr<Answer>& answer);
  void fetch(const Shared& listener);
  void deliver(Listener& listener) REQUIRES(mutex_);
  void close(const Shared& listener, const std::string& why) REQUIRES(mutex_);

  node::Node& node_;
  base::Mutex mutex_;
  bool stopped_ GUARDED_BY(mutex_) = false;
  std::map<std::string, Shared> all_ GUARDED_BY(mutex_);  // by the id that the client has
};

}  // namespace http
