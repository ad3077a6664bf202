// CopyLink: the receiver's requests to the sender of a snapshot, and their replies. Loop lane.
//
// Each second it also reports the progress. The report makes the sender keep its log, and its reply tells a slow sender from a dead one.
// That reply follows all earlier replies on the connection. So requests are repeated only after it, and never because a link is slow.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "node/cluster/peers.h"
#include "node/site.h"
#include "node/snapshot/copy.h"

namespace node {

class CopyLink {
 public:
  using OnReply = std::function<void(base::Result<base::Bytes>)>;

  CopyLink(Site& site, Peers& peers) : site_(site), peers_(peers) {}

  // The sender forgets the plan and the views of the round before.
  void begin_round(base::NodeId source, CopyRound round);
  void ask(CopyRequest request, OnReply on_reply);
  // Ends the sender's views. Open requests get no reply.
  void release();
  // The transfer is over.
  void close();
  void on_reply(const Peer& from, const Frame& frame);
  // kTimeout: the sender does not answer.
  base::Status tick(const CopyStatus& progress);
  // Senders up to release 0.4 answer a report with an error. Known when the plan has come.
  [[nodiscard]] bool sender_is_old() const { return sender_is_old_; }

 private:
  struct Asked {
    CopyRequest request;
    OnReply on_reply;
  };
  void send(CopyRequest request);
  void end_views();
  void restart_timers();

  Site& site_;
  Peers& peers_;
  base::NodeId source_;  // 0: closed
  std::uint64_t copy_ = 0;
  CopyRound round_ = CopyRound::kMoving;
  std::map<std::uint64_t, Asked> asked_;  // by number
  std::uint64_t last_number_ = 0;
  base::Micros waiting_since_ = 0;  // the last reply, or the request that came after all replies
  base::Micros repeat_after_ = 0;   // from `waiting_since_`
  CopyStatus reported_;
  bool sender_is_old_ = false;
  base::Micros report_at_ = 0;
  int silent_reports_ = 0;  // sent since the sender was last heard
};

}  // namespace node
