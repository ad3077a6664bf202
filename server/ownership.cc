// See ownership.h.
#include "server/ownership.h"

#include <utility>

namespace server {
namespace {

// A new holder writes its process id a moment after it has the lock, and the refusal names that id.
constexpr base::Micros kNameKnownAfter = 200 * base::kMillisecond;
constexpr base::Micros kOlderEndMax = 60 * base::kSecond;

}  // namespace

Ownership::Step Ownership::next(const OwnershipLook& look) {
  if (claimant_ == Claimant::kReplacement) {
    if (look.service_wants) return Step::kLeave;
    return is_running_ ? Step::kRun : look.holder == Holder::kNobody ? Step::kStart : Step::kLeave;
  }
  if (is_running_) return Step::kRun;
  if (std::exchange(holder_, look.holder) != look.holder) {
    holder_since_ = look.time;
    has_signalled_ = false;
  }
  const base::Micros held_for = look.time - holder_since_;
  switch (look.holder) {
    case Holder::kNobody:
      return Step::kStart;
    case Holder::kTemporary:
      return Step::kWait;
    case Holder::kLasting:
      return held_for < kNameKnownAfter ? Step::kWait : Step::kRefuse;
    case Holder::kOlderReplacement:
      if (!std::exchange(has_signalled_, true)) return Step::kSignal;
      [[fallthrough]];
    case Holder::kUnknown:
      return held_for < kOlderEndMax ? Step::kWait : Step::kRefuse;
  }
  return Step::kRefuse;
}

}  // namespace server
