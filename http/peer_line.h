// PeerLine: what nodes tell each other for people (http/vitals.h). It stands between a node and its transport, lets everything else pass, and keeps
// the last word of each connected node. So the node itself has nothing to do with it.
//
//   0             1             2
//   | version u8 1 | kind u8 15 | the word ...      as the other frames between nodes (docs/FORMATS.md, "Envelope"), of no cluster
//
// A word is JSON. A frame of this kind with a zero byte there is the node's own (node/hello.h, kAnnouncement), and passes.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/lane.h"
#include "base/mutex.h"
#include "base/transport.h"

namespace http {

class PeerLine final : public base::Transport, public base::TransportHandler {
 public:
  static constexpr std::size_t kSizeMax = std::size_t{32} << 10;  // of one word

  // `transport` works on `loop`; both outlive this object.
  PeerLine(base::Transport& transport, base::Lane& loop) : transport_(transport), loop_(loop) {}

  // --- any thread ---
  // To all nodes that are connected.
  void tell(const std::string& word);
  [[nodiscard]] std::map<base::NodeId, std::string> heard() const;

  // --- loop lane ---
  void start(base::TransportHandler& handler) override {
    handler_ = &handler;
    transport_.start(*this);
  }
  void set_peers(const std::vector<base::PeerAddress>& peers) override { transport_.set_peers(peers); }
  bool send(base::NodeId peer, base::Channel channel, base::SharedBytes frame) override {
    return transport_.send(peer, channel, std::move(frame));
  }
  void flush() override { transport_.flush(); }
  void disconnect(base::NodeId peer) override { transport_.disconnect(peer); }
  base::Bytes make_hello() override { return handler_->make_hello(); }
  base::Status on_up(const base::PeerInfo& peer) override;
  void on_down(base::NodeId peer) override;
  void on_frame(base::NodeId peer, base::Channel channel, base::ByteView frame) override;

 private:
  base::Transport& transport_;
  base::Lane& loop_;
  base::TransportHandler* handler_ = nullptr;
  mutable base::Mutex mutex_;
  std::map<base::NodeId, std::string> words_ GUARDED_BY(mutex_);  // of each connected node; "": none yet
};

}  // namespace http
