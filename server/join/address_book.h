// AddressBook: for a node whose address comes from a token. It keeps `join` in server.cluster equal to the addresses of the other members,
// so the node finds them also without its log. And it sends hints (hint.h) to those that are missing.
// On the steward's lane; hints have a lane of their own.
#pragma once

#include <atomic>
#include <map>
#include <set>
#include <string>

#include "node/node.h"
#include "server/backup/lazy_lane.h"

namespace server {

using MemberAddresses = std::map<base::NodeId, std::string>;

// Pure. `known` after the members have changed from `before` to `now`; neither has this node.
// A forced reconfiguration drops members without a word. Their machines may come back blank, so their addresses stay until the cluster has regrown.
std::set<std::string> next_addresses(std::set<std::string> known, const MemberAddresses& before,
                                     const MemberAddresses& now, bool was_forced);

class AddressBook {
 public:
  AddressBook(const node::Config& config, const std::atomic<bool>& stopping,
              const base::ThreadLane::FailureHandler& on_failure);

  void tick(const node::NodeStatus& status);
  void stop() { lane_.stop(); }

 private:
  void save(const node::NodeStatus& status);

  const node::Config& config_;
  const std::atomic<bool>& stopping_;
  std::set<std::string> known_;
  MemberAddresses members_;
  bool is_saved_ = false;
  std::atomic<bool> is_hinting_{false};
  backup::LazyLane lane_;
};

}  // namespace server
