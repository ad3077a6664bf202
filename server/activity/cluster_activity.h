// ClusterActivity: hql_activity, hql_slow_log and hql_cancel() for the whole cluster (ARCHITECTURE 14). It asks each connected node
// directly, so it needs no leader, no log and no lock. Messages: docs/internals/formats.md, "Activity".
// The public calls may come from any thread. Their answers come on the loop lane, which owns all state.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/lane.h"
#include "base/result.h"
#include "base/text/json.h"
#include "node/node.h"

namespace server {

class NodeActivity;

class ClusterActivity {
 public:
  // {"activity" or "slow_log": [rows], "missing": [the members that have not answered]}
  using Listed = std::function<void(base::Json)>;
  using Cancelled = std::function<void(base::Result<bool>)>;

  // All of them, and this object, outlive the lane's last task.
  ClusterActivity(node::Node& node, NodeActivity& local, base::Lane& loop) : node_(node), local_(local), loop_(loop) {}

  void start();
  // On the loop lane: ends the open questions, and looks at the node no more.
  void stop();
  [[nodiscard]] NodeActivity& local() const { return local_; }

  void list_activity(Listed done);
  void list_slow(Listed done);
  // False: it has ended, or its commit has begun. kArgument: no id. kTimeout: its node is not connected. kUnknownOutcome: that node
  // has not answered, or the node of the client has not confirmed. kRefused: as NodeActivity::cancel().
  void cancel(const std::string& id, Cancelled done);

 private:
  struct Question;
  struct Heard {
    std::map<std::string, std::string> holders;
    base::Micros at = 0;
  };

  void list(const char* what, base::Json (*check)(const base::Json&), Listed done);
  void ask(const std::set<base::NodeId>& nodes, base::Json message, std::function<void(const Question&)> done);
  void confirm(base::Json refusal, Cancelled done);
  void end(std::int64_t token);
  base::Json answer(const base::Json& question);
  void hear(base::NodeId from, const base::Json& message);
  bool send(base::NodeId to, const base::Json& message);
  [[nodiscard]] std::set<base::NodeId> members() const;
  void tick();
  void look();
  void publish_holders();

  node::Node& node_;
  NodeActivity& local_;
  base::Lane& loop_;
  std::map<std::int64_t, std::shared_ptr<Question>> questions_;  // shared with nobody; the type is not complete here
  std::map<base::NodeId, Heard> heard_;                          // also from this node
  bool stopped_ = false;
};

}  // namespace server
