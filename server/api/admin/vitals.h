// Vitals: what every node of the cluster says of itself, for people: version, disk, lag, warnings, and the numbers of the last hour.
// Each node looks at itself once a second and tells the others (node/cluster/peer_vitals.h), so any of them can show all. On the loop of the server.
//
// The word of a node is JSON. What is missing or of another type is not known; what is not known here is left alone: nodes may be of other versions.
#pragma once

#include <deque>
#include <map>
#include <string>

#include "base/lane.h"
#include "base/text/json.h"
#include "node/node.h"
#include "server/api/admin/disk_use.h"
#include "server/api/admin/history.h"
#include "server/api/admin/warnings.h"
#include "server/http/answer_times.h"
#include "server/http/server.h"

namespace http {

class Vitals {
 public:
  static constexpr base::Micros kEvery = base::kSecond;
  static constexpr base::Micros kSilent = 3 * kEvery;  // a connected node without a word for so long stands still
  static constexpr std::size_t kNodesMax = 32;         // whose last hour is kept

  // All outlive this object, and this object every answer of the node. `disk`: a lane that may wait.
  Vitals(node::Node& node, Server& server, const Warnings& warnings, base::Lane& disk);

  // For a node without an HTTP server, in place of tick(): tells the others its version and its warnings. Any thread.
  static void tell_briefly(node::Node& node, const Warnings& warnings);

  void tick();
  void history(const Request& request, const SharedAnswer& answer) const;
  // Adds to an entry of `members` in /status what that node says of itself.
  void describe(base::NodeId id, base::Json& member) const;

 private:
  struct Told {
    std::string word;
    std::string version;
    std::string build_commit;
    base::Micros heard = 0;  // its last word
    std::uint64_t disk_used = 0;
    std::uint64_t disk_free = 0;
    Moment numbers{};
    std::map<std::string, std::uint64_t> behind;  // by a leader: entries that each member's log lacks
    History history;
    bool here = true;    // it is connected
    bool fresh = false;  // `numbers` are not in `history` yet
  };
  Moment look(const node::NodeStatus& status, base::Micros now);
  std::string own_word(const Readings& readings, base::Micros now);
  void hear(base::NodeId from, const std::string& word);

  node::Node& node_;
  Server& server_;
  const Warnings& warnings_;
  DiskUse disk_;
  struct Before {
    base::Micros time = 0;
    std::uint64_t transactions = 0;
    std::uint64_t entries = 0;
    std::uint64_t requests = 0;
    double processor = 0;
  } before_;
  std::deque<AnswerTimes> answers_;  // of the last seconds
  std::map<base::NodeId, Told> nodes_;
};

}  // namespace http
