// See standing.h.
#include "node/cluster/standing.h"

#include <algorithm>

namespace node {

bool are_linked(const Standings& standings, base::NodeId one, base::NodeId other) {
  const auto denies = [&standings](base::NodeId from, base::NodeId to) {
    const auto standing = standings.find(from);
    return standing != standings.end() && !standing->second.connected.contains(to);
  };
  return !denies(one, other) && !denies(other, one);
}

std::vector<Link> missing_links(const Standings& standings, const std::set<base::NodeId>& nodes) {
  std::vector<Link> missing;
  for (const base::NodeId one : nodes)
    for (const base::NodeId other : nodes)
      if (one < other && !are_linked(standings, one, other)) missing.emplace_back(one, other);
  return missing;
}

// A greedy vertex cover.
std::size_t nodes_to_discount(std::vector<Link> missing) {
  std::size_t count = 0;
  for (; !missing.empty(); ++count) {
    std::map<base::NodeId, int> degrees;
    for (const auto& [one, other] : missing) {
      ++degrees[one];
      ++degrees[other];
    }
    const base::NodeId worst = std::max_element(degrees.begin(), degrees.end(), [](const auto& one, const auto& other) {
                                 return one.second < other.second;
                               })->first;
    std::erase_if(missing, [worst](const Link& link) { return link.first == worst || link.second == worst; });
  }
  return count;
}

}  // namespace node
