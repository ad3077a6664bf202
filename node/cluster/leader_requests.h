// LeaderRequests: what this node wants from the leader, whoever that is: databases created or dropped, leadership moved, members changed. Each is
// asked again until
// it is seen to have happened, or its deadline has passed. Asking twice does it once. Loop lane.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "node/apply/databases.h"
#include "node/cluster/members.h"
#include "node/cluster/peers.h"
#include "node/hub.h"
#include "node/site.h"
#include "node/write/lease_exchange.h"

namespace node {

class LeaderRequest {
 public:
  // How far it has come, as this node sees it.
  enum class Seen : std::uint8_t {
    kNothing,
    kDecided,  // in the log: it is not asked again
    kDone,     // and here, for who asked
  };
  virtual ~LeaderRequest() = default;
  [[nodiscard]] virtual ControlKind kind() const = 0;
  virtual Seen seen() = 0;
  // This node leads: does it, unless it is on its way.
  virtual base::Status here() = 0;
  // For a leader elsewhere: the body of the control frame.
  virtual base::SharedBytes question() = 0;
  // How long to wait before it is asked again. `here`: of this node itself.
  [[nodiscard]] virtual base::Micros pause(bool here) const = 0;
  // A leader refused it, or none could be asked. True: that is the answer.
  virtual bool refused(const base::Error& why) = 0;
  // Why it was not done in time; nothing: the common text.
  [[nodiscard]] virtual std::optional<base::Error> late() const { return std::nullopt; }
  virtual void answer(const base::Status& how) = 0;
};

class LeaderRequests {
 public:
  LeaderRequests(Site& site, Hub& hub, Driver& driver, Peers& peers, Members& members, Databases& databases,
                 LeaseExchange& leases)
      : site_(site),
        hub_(hub),
        driver_(driver),
        peers_(peers),
        members_(members),
        databases_(databases),
        leases_(leases) {}

  // `create.initial` may be empty: `payload` is the encoded entry. An existing database of the name is success.
  void create(pages::CreateDatabase create, base::SharedBytes payload, base::Micros deadline,
              std::function<void(base::Result<base::DatabaseId>)> done);
  void drop(const std::string& name, base::Micros deadline, std::function<void(base::Status)> done);
  // to = 0: the best one.
  void transfer(base::NodeId to, base::Micros deadline, std::function<void(base::Result<base::NodeId>)> done);

  void member(MemberOrder order, base::Micros deadline, std::function<void(base::Status)> done);

  // This node leads. Moves leadership to `to`, or to the best one, once open transactions have ended. kNotFound: it is no voter, or does not answer.
  base::Status transfer_from_here(base::NodeId to);
  // The leader hands over before it gives up its own vote, so that no election has to wait for its silence.
  base::Status order_here(const MemberOrder& order);

  // Another node asks this one, or has refused.
  void on_control(const Peer& from, const Frame& frame);
  void on_control_reply(const Peer& from, const Frame& frame);

  void settle();
  void tick();
  void abandon(const base::Error& why);

 private:
  struct Asked {
    std::unique_ptr<LeaderRequest> request;
    base::Micros deadline = 0;
    base::Micros at = 0;                 // last; 0: never
    int open = 0;                        // questions that may have been taken up
    std::optional<base::Error> refusal;  // the last one
  };
  // In the order of their kinds, then of asking.
  using Key = std::pair<ControlKind, std::uint64_t>;
  using Map = std::map<Key, Asked>;

  void begin(std::unique_ptr<LeaderRequest> request, base::Micros deadline);
  void ask(Key key);
  // False: no leader can be asked.
  bool ask_leader(Key key, Asked& asked);
  void refused(Key key, const base::Error& why);
  void end(Map::iterator it, const base::Status& how);
  [[nodiscard]] base::Error overdue(const Asked& asked) const;
  // What another node's question wants; an error is the answer. Nothing: malformed.
  std::optional<base::Status> carry_out(const Control& control);

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  Peers& peers_;
  Members& members_;
  Databases& databases_;
  LeaseExchange& leases_;
  Map asked_;
  std::uint64_t last_token_ = 0;
};

}  // namespace node
