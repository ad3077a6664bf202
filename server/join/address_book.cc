// See address_book.h.
#include "server/join/address_book.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "server/cluster/cluster_entry.h"
#include "server/join/hint.h"
#include "server/join/token.h"
#include "server/start/saved_settings.h"

namespace server {

std::set<std::string> next_addresses(std::set<std::string> known, const MemberAddresses& before,
                                     const MemberAddresses& now, bool was_forced) {
  constexpr std::size_t kOthersOfRegrown = 2;
  if (!was_forced || now.size() >= kOthersOfRegrown) known.clear();
  for (const auto& [id, address] : before)
    if (now.contains(id)) known.erase(address);
  for (const auto& [id, address] : now) known.insert(address);
  return known;
}

AddressBook::AddressBook(const node::Config& config, const std::atomic<bool>& stopping,
                         const base::ThreadLane::FailureHandler& on_failure)
    : config_(config),
      stopping_(stopping),
      known_(config.join.begin(), config.join.end()),
      lane_("hql-hint", on_failure) {}

void AddressBook::save(const node::NodeStatus& status) {
  std::set<std::string> known = known_;
  if (has_caught_up(status)) {
    MemberAddresses now;
    for (const node::MemberStatus& member : status.members)  // the replacement of a member comes behind it
      if (member.id != status.node_id && !member.raft_addr.empty()) now[member.id] = member.raft_addr;
    known = next_addresses(known_, members_, now, status.was_forced);
    members_ = std::move(now);
  }
  known.erase(config_.self()->raft_addr);
  if (std::exchange(known_, known) == known && is_saved_) return;
  is_saved_ = static_cast<bool>(edit_saved_settings(config_.data_dir, [&](base::Json& saved) {
    saved.erase(kSavedJoining);
    saved["join"] = known;
    if (known.empty()) saved.erase("join");
  }));
}

void AddressBook::tick(const node::NodeStatus& status) {
  if (!config_.is_saved("nodes") || status.cluster_id == 0 || status.state == "stopped") return;
  save(status);
  std::set<std::string> missing = known_;
  std::vector<net::Address> present;
  if (const auto own = net::parse_address(config_.self()->raft_addr, "")) present.push_back(*own);
  for (const node::MemberStatus& member : status.members)
    if (member.id != status.node_id && !member.reachable) missing.insert(member.raft_addr);
  for (const node::MemberStatus& member : status.members) {
    const auto address = net::parse_address(member.raft_addr, "");
    if (!member.reachable || member.id == status.node_id || !address) continue;
    missing.erase(member.raft_addr);
    present.push_back(*address);
  }
  // A first start listens on the default port, whichever port the machine had as a member.
  for (const std::string& each : std::set<std::string>(missing)) {
    const auto address = net::parse_address(each, "");
    const auto shares_host = [&address](const net::Address& other) { return other.host == address->host; };
    if (address && std::none_of(present.begin(), present.end(), shares_host))
      missing.insert(net::to_string({address->host, kFirstRaftPort}));
  }
  if (missing.empty() || is_hinting_.exchange(true)) return;
  lane_.post([this, missing, present] {
    for (const std::string& each : missing)
      if (const auto address = net::parse_address(each, ""); address && !stopping_) send_hint(*address, present);
    is_hinting_ = false;
  });
}

}  // namespace server
