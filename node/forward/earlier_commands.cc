// See earlier_commands.h.
#include "node/forward/earlier_commands.h"

#include <algorithm>

namespace node {
namespace {

std::size_t bytes_of(const CommandAnswer& each) {
  return each.applied.answer ? base::size_of(*each.applied.answer) : 0;
}

}  // namespace

void EarlierCommands::decided(const Decision& decision, std::uint64_t boot) {
  for (const CommandAnswer& answer : decision.answers) {
    if (answer.origin.incarnation != self_ || answer.origin.boot >= boot) continue;
    kept_.push_back({decision.id.index, answer});
    bytes_ += bytes_of(answer);
  }
  while (kept_.size() > kCountMax || bytes_ > kBytesMax) {
    from_ = std::max(from_, kept_.front().index);
    bytes_ -= bytes_of(kept_.front().answer);
    kept_.pop_front();
  }
}

base::Result<std::optional<cache::Applied>> EarlierCommands::find(const base::Origin& origin, base::Index after) const {
  const auto is_it = [&origin](const Kept& each) { return each.answer.origin == origin; };
  if (const auto found = std::find_if(kept_.rbegin(), kept_.rend(), is_it); found != kept_.rend())
    return std::optional(found->answer.applied);
  if (origin.incarnation == self_ && after >= from_) return std::optional<cache::Applied>();
  return base::make_error(
      base::Code::kUnknownOutcome,
      "the owner of the node ended during the command, and the next one has not seen the log of that "
      "time; whether the command was applied is not known");
}

}  // namespace node
