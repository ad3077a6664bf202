// See restart.h.
#include "cli/serve/restart.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text/json.h"

namespace cli {
namespace {

// A node begins only early in its turn, so the next one sees that it is away.
constexpr base::Micros kTurn = 4 * base::kSecond;
constexpr base::Micros kEarlyInTurn = 1500 * base::kMillisecond;
constexpr base::Micros kNeededMax = 300 * base::kSecond;  // the node that is missing may never come back

// For how long a restart has been wanted. Negative: it is not.
base::Micros wanted_for(const base::Json& status, base::Micros patience) {
  const auto over = [](const base::Json& statement) {
    return statement.at("over_ms").get<base::Micros>() * base::kMillisecond;
  };
  base::Micros longest = status.at("blocked").is_null() ? -1 : over(status.at("blocked"));
  for (const base::Json& runaway : status.at("runaways")) longest = std::max(longest, over(runaway) - patience);
  return longest;
}

// Others are missing, and without this node there would be no majority.
bool is_needed(const base::Json& quorum) {
  return quorum.at("reachable") < quorum.at("voters") && quorum.at("reachable") == quorum.at("needed");
}

bool has_turn(const base::Json& status, base::Micros wall_clock) {
  const base::Json& members = status.at("members");
  if (members.size() <= 1) return true;
  const auto place = std::count_if(members.begin(), members.end(),
                                   [&](const base::Json& member) { return member.at("id") < status.at("node_id"); });
  return wall_clock / kTurn % std::ssize(members) == place && wall_clock % kTurn < kEarlyInTurn;
}

}  // namespace

bool restart_is_due(const base::Json& status, base::Micros patience, base::Micros wall_clock) {
  if (!status.contains("runaways")) return false;  // no node runs
  return wanted_for(status, patience) >= (is_needed(status.at("quorum")) ? kNeededMax : 0) &&
         has_turn(status, wall_clock);
}

}  // namespace cli
