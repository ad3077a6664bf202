// See chain_turns.h.
#include "node/write/chain_turns.h"

#include <utility>

namespace node {
namespace {

// Of commit_timeout_ms. A chain that stays open for longer, such as an import, delays the others but does not make them fail.
constexpr int kWaitShare = 5;
constexpr int kSharesOverBudget = 4;  // the log must shrink, or parts will be refused

}  // namespace

void ChainTurns::propose(Proposal proposal) {
  auto chain = waiting_.find(proposal.origin);
  if (chain == waiting_.end()) {
    const bool begins = proposal.kind == Proposal::Kind::kPart && proposal.parts_before == 0;
    if (!begins || site_.life.over() || !databases_.ledger().chains_should_pause())
      return exchange_.propose(std::move(proposal));
    const base::Micros share = site_.config.commit_timeout_ms * base::kMillisecond / kWaitShare;
    const base::Micros wait = room_.is_over_budget() ? kSharesOverBudget * share : share;
    chain = waiting_.emplace(proposal.origin, Waiting{site_.now() + wait, {}}).first;
  }
  chain->second.proposals.push_back(std::move(proposal));
}

void ChainTurns::go_on() {
  if (waiting_.empty()) return;
  const bool pauses = databases_.ledger().chains_should_pause();
  for (auto& [origin, chain] : waiting_) {
    if (chain.until == 0 || (pauses && site_.now() < chain.until)) continue;
    chain.until = 0;
    site_.post([this, key = origin] {  // not from inside the driver's turn
      auto due = waiting_.extract(key);
      if (!due) return;
      for (Proposal& proposal : due.mapped().proposals) exchange_.propose(std::move(proposal));
    });
  }
}

void ChainTurns::abandon(const base::Error& why) {
  for (const auto& [origin, chain] : std::exchange(waiting_, {}))
    for (const Proposal& proposal : chain.proposals)
      if (proposal.done) proposal.done({vfs::OutcomeKind::kNotApplied, {}, why});
}

}  // namespace node
