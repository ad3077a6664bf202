// ProxyClient: one client of `hiqlite proxy`, and the connection to a node that carries its bytes. A node is chosen when the first bytes are there,
// and kept until either side ends the connection. On the loop lane.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "base/ids.h"
#include "cli/proxy/proxy_nodes.h"
#include "cli/proxy/proxy_stream.h"

namespace cli {

class ProxyClient;

// What all clients share.
struct ProxyHall {
  net::LoopLane& lane;
  ProxyNodes& nodes;
  std::function<std::string()> status;     // JSON, for /proxy/status
  std::shared_ptr<net::TlsContext> tls{};  // for clients; null: plain
  std::set<std::shared_ptr<ProxyClient>> clients{};
};

class ProxyClient final : public std::enable_shared_from_this<ProxyClient> {
 public:
  explicit ProxyClient(ProxyHall& hall) : hall_(hall) {}
  ProxyClient(const ProxyClient&) = delete;
  ProxyClient& operator=(const ProxyClient&) = delete;

  void accept(int fd);
  // Looks at its time limits, and for a node if it waits for one. About once a second, and when a node has become ready.
  void look(base::Micros now);
  [[nodiscard]] bool waits() const { return state_ == State::kWaiting; }
  void close();

 private:
  enum class State : std::uint8_t {
    kBeginning,  // the first bytes are not there yet
    kWaiting,    // no node is ready
    kDialling,
    kForwarding,
    kEnding,  // what is left is sent, then the connection ends
    kClosed,
  };
  void from_client(base::ByteView bytes);
  void from_node(base::ByteView bytes);
  void judge();
  void choose();
  void dial_failed(const std::string& why);
  void forward();
  void refuse(int status, const std::string& why);
  void answer(const std::string& status, const std::string& body);
  void leave_node();
  void end();

  ProxyHall& hall_;
  std::shared_ptr<ProxyStream> client_;
  std::shared_ptr<ProxyStream> node_stream_;
  ProxyNode* node_ = nullptr;
  State state_ = State::kBeginning;
  base::Micros since_ = 0;  // when `state_` began
  base::Micros dialled_at_ = 0;
  std::string first_;  // the bytes that came before there was a node
};

}  // namespace cli
