// ProxyNodes: the nodes behind `hiqlite proxy`, and which of them is the best one now. Each is asked for /ready every second, over a connection that
// is kept. On the loop lane.
#pragma once

#include <netdb.h>
#include <sys/socket.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "cli/proxy/proxy_stream.h"
#include "net/address.h"
#include "net/http_response.h"
#include "net/loop_lane.h"
#include "net/tls/tls_context.h"

namespace cli {

enum class ProxyChoice : std::uint8_t { kLeader, kAny };

struct ProxyNode {
  net::Address address;
  std::optional<sockaddr_storage> found;  // nothing: its name was not looked up yet
  bool ready = false;
  bool leader = false;
  std::string trouble = "it has not answered yet";
  std::size_t connections = 0;  // of clients

  // The question for /ready.
  std::shared_ptr<ProxyStream> line;  // null: dial again
  bool looking = false;               // its name is being looked up
  net::HttpResponse answer;
  base::Micros asked_at = 0;  // 0: nothing is on its way
};

class ProxyNodes {
 public:
  // `tls`: null for plain connections to the nodes. `changed` is called when a node has become ready.
  ProxyNodes(net::LoopLane& lane, const std::vector<net::Address>& addresses, std::shared_ptr<net::TlsContext> tls,
             ProxyChoice choice, std::function<void()> changed);
  // Once a second.
  void ask_all();
  // The leader if it is ready, or else the one with the fewest clients; null: none is ready.
  [[nodiscard]] ProxyNode* best();
  // A connection to it, which tells `owner` when it is there. Null: `node` has no address yet, or the system refuses.
  std::shared_ptr<ProxyStream> dial(ProxyNode& node, ProxyStream::Owner owner);
  // A connection of a client to it has failed: it is not ready until it says so again.
  void doubt(ProxyNode& node, const std::string& why);
  void stop();
  [[nodiscard]] const std::vector<std::unique_ptr<ProxyNode>>& all() const { return nodes_; }

 private:
  struct Lookup;
  void ask(ProxyNode& node);
  void look_up(ProxyNode& node);
  void looked_up(ProxyNode& node, int status, const addrinfo* list);
  void connect(ProxyNode& node);
  void send_question(ProxyNode& node);
  void take_answer(ProxyNode& node, base::ByteView bytes);
  void set_trouble(ProxyNode& node, const std::string& why);

  net::LoopLane& lane_;
  const std::shared_ptr<net::TlsContext> tls_;
  const ProxyChoice choice_;
  const std::function<void()> changed_;
  std::vector<std::unique_ptr<ProxyNode>> nodes_;
  std::shared_ptr<ProxyNodes*> alive_ =
      std::make_shared<ProxyNodes*>(this);  // shared with look-ups, which may end later
  bool stopped_ = false;
};

}  // namespace cli
