// See duty.h.
#include "server/backup/duty.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text/json.h"

namespace backup {
namespace {

bool is_true_in(const base::Json& word, const char* key) { return word.contains(key) && word.at(key) == true; }

}  // namespace

// A node of an earlier release lists nothing. As the leader it does all that its own keys ask for.
bool lists_duty(const std::string& duty, const std::string& word) {
  const base::Json said = base::read_json_or_discard(word);
  if (!said.contains("duties")) return duty != kHeartbeatDuty && is_true_in(said, "has_backup");
  const base::Json& duties = said.at("duties");
  return std::find(duties.begin(), duties.end(), duty) != duties.end();
}

std::optional<bool> has_duty(const std::string& duty, const node::NodeStatus& status,
                             const std::map<base::NodeId, std::string>& words) {
  if (status.role == "leader") return true;
  const auto leader = words.find(status.leader_id);
  if (leader == words.end() || leader->second.empty()) return std::nullopt;
  if (lists_duty(duty, leader->second)) return false;
  for (const node::MemberStatus& member : status.members) {
    const auto word = words.find(member.id);
    if (member.id >= status.node_id || !member.reachable || word == words.end()) continue;
    if (word->second.empty()) return std::nullopt;
    if (is_true_in(base::read_json_or_discard(word->second), "healthy") && lists_duty(duty, word->second)) return false;
  }
  return true;
}

}  // namespace backup
