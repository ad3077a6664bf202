// Transport: frames between nodes. Real: net/ (libuv, TCP, handshake of R18). Simulated: tests/sim.
// All calls and callbacks happen on the loop lane.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"

namespace base {

// A pair of nodes has two connections, so that small urgent frames never wait behind data (ARCHITECTURE 6.1).
enum class Channel : std::uint8_t {
  kControl = 1,  // heartbeats, votes, read-index, bootstrap; frames of at most kControlFrameMax
  kData = 2,     // appends, forwarded requests, snapshots; frames of at most kDataFrameMax
};
inline constexpr std::size_t kControlFrameMax = std::size_t{64} << 10;
inline constexpr std::size_t kDataFrameMax = std::size_t{72} << 20;

// A node as known before any contact: from the configuration file, or from the cluster's list of members.
struct PeerAddress {
  NodeId id;                 // 0: whoever answers there
  std::string raft_addr{};   // "host:port"
  std::string other_addr{};  // tried in turn with the first, when two sources disagree; may be empty
  bool operator==(const PeerAddress&) const = default;
};

// What the handshake has proved about the peer, and what the peer says about itself.
struct PeerInfo {
  NodeId id;
  Incarnation incarnation;
  std::uint64_t boot_nonce = 0;  // random per start of the process
  Bytes hello;                   // opaque here: the node's own statement (node/cluster/hello.h)
};

class TransportHandler {
 public:
  virtual ~TransportHandler() = default;
  // This node's own statement, for a handshake that begins now.
  virtual Bytes make_hello() = 0;
  // Both channels to `peer.id` are up. A reconnect is on_down, then
  // on_up. Returning an error refuses the peer, which receives its text.
  virtual Status on_up(const PeerInfo& peer) = 0;
  virtual void on_down(NodeId peer) = 0;
  // The address of a peer that is down refuses connections: its node has ended. A lost machine never says so. May be repeated.
  virtual void on_gone(NodeId /*peer*/) {}
  // A complete frame from a peer that is up. The view is valid during the call.
  virtual void on_frame(NodeId peer, Channel channel, ByteView frame) = 0;
};

class Transport {
 public:
  virtual ~Transport() = default;
  // The handler outlives the transport. Once, before the first set_peers.
  virtual void start(TransportHandler& handler) = 0;
  // Connects to peers that are new in the list, disconnects from those that are no longer in it. The list must not
  // contain this node. A node that is not in the list may connect by itself: on_up decides about it.
  virtual void set_peers(const std::vector<PeerAddress>& peers) = 0;
  // Queues a frame. Never blocks. The buffer is shared, so that one payload serves all peers.
  // False: the frame was dropped, because the peer is not up or its queue is full. The protocols above send it again.
  virtual bool send(NodeId peer, Channel channel, SharedBytes frame) = 0;
  // Sends queued frames now, as far as the sockets take them, instead
  // of at the end of this turn of the loop. Call it before slow work.
  virtual void flush() {}
  // Closes the connection to a peer after a protocol error. The
  // transport connects again, each time after a longer wait.
  virtual void disconnect(NodeId peer) = 0;
};

}  // namespace base
