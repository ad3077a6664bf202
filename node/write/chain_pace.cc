// See chain_pace.h.
#include "node/write/chain_pace.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/write/lease_frames.h"

namespace node {
namespace {

// So many parts may be committed and not staged. That covers the round trip of a report.
constexpr std::size_t kPartsAhead = 4;
constexpr base::Micros kReportAgeMax = 2 * base::kSecond;
// The time that a chain waits for other nodes alone: kIdleFree, and kIdleFactor times the rest of its time.
constexpr base::Micros kIdleFree = 2 * base::kSecond;
constexpr int kIdleFactor = 2;

}  // namespace

ChainPace::Pace* ChainPace::pace_of(base::DatabaseId db) {
  const Ledger::Chain* const chain = databases_.ledger().chain_of(db);
  if (chain == nullptr || chain->origin.incarnation != site_.self.incarnation) return nullptr;
  release();  // forgets an earlier chain
  return &paces_.try_emplace(db, Pace{chain->origin, site_.now()}).first->second;
}

void ChainPace::hold(base::DatabaseId db, base::Micros deadline, base::Task answer) {
  Pace* const pace = pace_of(db);
  if (pace == nullptr) return answer();
  const std::vector<PartRef>& parts = databases_.ledger().chain_of(db)->parts;
  const base::Index needs = parts.size() > kPartsAhead ? parts[parts.size() - 1 - kPartsAhead].id.index : base::Index();
  pace->held.push_back({needs, site_.now() + (deadline - site_.now()) / 2, std::move(answer)});
  release();
}

void ChainPace::report(base::DatabaseId db, std::uint32_t parts) {
  const Ledger::Chain& chain = *databases_.ledger().chain_of(db);
  base::LogId last{chain.term, base::Index(parts == 0 ? 0 : UINT64_MAX)};
  if (parts > 0 && parts <= chain.parts.size()) last = chain.parts[parts - 1].id;
  if (chain.origin.incarnation == site_.self.incarnation) return heard(site_.self.id, db, last.index);
  const base::Member origin = peers_.find(chain.origin.incarnation);
  if (peers_.level_of(origin) < Level::kStaging || !driver_.has_core()) return;
  if (!driver_.core().status().configuration.is_voter(site_.self)) return;  // no commit waits for a learner
  peers_.send(origin.id, base::Channel::kControl, FrameKind::kLease,
              encode(LeaseWord{LeaseWord::Kind::kStaged, chain.term, db, chain.lease, last, false}));
}

void ChainPace::heard(base::NodeId from, base::DatabaseId db, base::Index staged) {
  if (Pace* const pace = pace_of(db)) pace->reports[from] = {staged, site_.now()};
  release();
}

bool ChainPace::must_wait(const Pace& pace) const {
  const base::Micros now = site_.now();
  const Held& next = pace.held.front();
  const bool others_count = pace.idle < kIdleFree + kIdleFactor * (now - pace.began - pace.idle);
  return now < next.until && std::any_of(pace.reports.begin(), pace.reports.end(), [&](const auto& each) {
           const auto& [id, report] = each;
           const bool counts = id == site_.self.id || (others_count && peers_.connected(id));
           return counts && report.staged < next.needs && now - report.at < kReportAgeMax;
         });
}

void ChainPace::release() {
  for (auto it = paces_.begin(); it != paces_.end();) {
    Pace& pace = it->second;
    const Ledger::Chain* const chain = databases_.ledger().chain_of(it->first);
    const bool is_open = chain != nullptr && chain->origin == pace.origin && !site_.life.end();
    if (pace.is_idle) pace.idle += site_.now() - pace.looked_at;
    pace.looked_at = site_.now();
    for (; !pace.held.empty() && !(is_open && must_wait(pace)); pace.held.pop_front())
      site_.post(std::move(pace.held.front().answer));
    const Report own = pace.reports[site_.self.id];
    pace.is_idle = !pace.held.empty() && !chain->parts.empty() &&
                   (own.staged >= chain->parts.back().id.index || site_.now() - own.at >= kReportAgeMax);
    it = is_open ? std::next(it) : paces_.erase(it);
  }
}

}  // namespace node
