// Followed: the databases whose changes somebody in the cluster wants to know. Who listens to one node may come to another one next, and go on there.
// So each node keeps a standby (server/changes/standby.h) of each of them. That a database is followed is in the shared state (cache/answers.h),
// for a day after the last stream has ended. So is the oldest position that each node can serve.
// Thread of Feeds, but for the static functions.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/node.h"
#include "server/backup/source.h"
#include "server/changes/log_ruler.h"
#include "server/changes/standby.h"
#include "server/changes/webhook_place.h"

namespace changes {

class Followed {
 public:
  // `folder`: for all standbys.
  Followed(node::Node& node, std::string folder, const std::atomic<bool>& stopping)
      : node_(node), folder_(std::move(folder)), source_(node, stopping) {}

  // Any thread. Whether this node has to keep standbys.
  static bool any(node::Node& node);
  // Any thread. Tells the cluster that this database is followed, unless that is known.
  static void note(node::Node& node, const std::string& database);

  // About once a second: makes standbys, moves them on, and removes them.
  void tick();
  // A standby that the log continues. It is made now if there is none, and the database counts as followed then. kBusy: it cannot be had now.
  base::Result<const Standby*> get(const std::string& database);
  // Any thread. The standbys need the log after this entry; 0: not known yet. Without standbys: UINT64_MAX.
  [[nodiscard]] base::Index log_read() const { return base::Index(any(node_) ? log_read_.load() : UINT64_MAX); }
  // The other connected nodes that have reported that they can serve this position.
  [[nodiscard]] std::vector<node::MemberStatus> holders(const std::string& database, base::Index position) const;
  // Any thread. Whether all nodes that are connected have a standby: then any of them can go on from here.
  static bool everywhere(node::Node& node, const std::string& database);

 private:
  struct Kept {
    std::unique_ptr<Standby> standby;  // null: it could not be made
    base::Micros again = 0;            // after an error: not before this time
    base::Micros asked_until = 0;      // it stays so long, also when the cluster has not noted that it is followed
    base::Micros moved = 0;            // when it last moved because of its age
    base::Micros reported = 0;         // when its oldest position last went to the shared state
  };
  [[nodiscard]] std::set<std::string> wanted() const;
  void remove_others(const std::set<std::string>& names);
  [[nodiscard]] base::Index unposted(const std::string& database, const Standby& standby) const;
  void make_usable(const std::string& database, Kept& kept);
  void move(const std::string& database, Kept& kept, base::Index too_old, base::Index too_far);
  void report(const std::string& database, Kept& kept);
  void give_up(const std::string& database, Kept& kept, const base::Error& why);

  node::Node& node_;
  const std::string folder_;
  backup::Source source_;
  std::map<std::string, Kept> kept_;
  LogRuler ruler_;
  std::atomic<std::uint64_t> log_read_{0};
};

}  // namespace changes
