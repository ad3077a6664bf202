// See chain_turns.h.
#include "node/write/chain_turns.h"

#include <algorithm>
#include <utility>

namespace node {
namespace {

// Of commit_timeout_ms. A chain that stays open for longer, such as an import, delays the others but does not make them fail.
constexpr int kWaitShare = 5;
constexpr std::uint64_t kOverlapMax = std::uint64_t{16} << 20;  // bytes of the log

}  // namespace

// One long chain holds the log whatever the others do, so nobody waits for it.
bool ChainTurns::pause_is_due() const {
  const Ledger& ledger = databases_.ledger();
  const std::uint64_t bytes_min = std::min(kOverlapMax, site_.config.log_keep / 4);
  return ledger.chain_open() && std::all_of(ledger.chained().begin(), ledger.chained().end(), [&](base::DatabaseId db) {
           const Ledger::Chain& chain = *ledger.chain_of(db);
           return chain.overlapped > std::max(bytes_min, chain.bytes);
         });
}

void ChainTurns::propose(Proposal proposal) {
  auto chain = waiting_.find(proposal.origin);
  if (chain == waiting_.end()) {
    const bool begins = proposal.kind == Proposal::Kind::kPart && proposal.parts_before == 0;
    if (!begins || site_.life.over() || !pause_is_due()) return exchange_.propose(std::move(proposal));
    const base::Micros wait = site_.config.commit_timeout_ms * base::kMillisecond / kWaitShare;
    chain = waiting_.emplace(proposal.origin, Waiting{site_.now() + wait, {}}).first;
  }
  chain->second.proposals.push_back(std::move(proposal));
}

void ChainTurns::go_on() {
  if (waiting_.empty()) return;
  const bool open = databases_.ledger().chain_open();
  for (auto& [origin, chain] : waiting_) {
    if (chain.until == 0 || (open && site_.now() < chain.until)) continue;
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
