// See lease_holders.h.
#include "node/read/lease_holders.h"

#include <algorithm>
#include <utility>

#include "base/planted_bug.h"

namespace node {

using base::Index;
using base::Member;
using base::Micros;
using Kind = ReadLeaseMessage::Kind;

LeaseHolders::LeaseHolders(Site& site, Driver& driver, const MetaStore& meta, Peers& peers, const Databases& databases,
                           Reads& reads, Acknowledgements& acknowledgements, LeaseTime& time)
    : site_(site),
      driver_(driver),
      meta_(meta),
      peers_(peers),
      databases_(databases),
      reads_(reads),
      acknowledgements_(acknowledgements),
      time_(time) {}

bool LeaseHolders::follow_term() {
  const bool leads = driver_.has_core() && driver_.core().is_leader() && !site_.life.over();
  const base::Term term = leads ? driver_.core().term() : base::Term{};
  if (std::exchange(term_, term) == term) return leads;
  holders_.clear();
  watchers_.clear();
  // A node that has always been alone has no predecessor but itself, whose readers use the same files.
  const bool waits = meta_.get().others && !PLANTED_BUG("new_leader_no_wait") &&
                     !(PLANTED_BUG("transfer_no_wait") && peers_.quorum().missing.empty());
  silent_since_ = waits ? std::optional(site_.now()) : std::nullopt;
  return leads;
}

// A new leader knows the agreed time once it has decided all entries of earlier terms.
bool LeaseHolders::earlier_leases_have_ended() {
  if (!silent_since_) return true;
  if (databases_.ledger().at().term != term_) return false;
  const Micros end = *silent_since_ + (PLANTED_BUG("new_leader_waits_default") ? kReadLeaseWait : time_.wait());
  if (site_.now() < end) {
    update_at(end);
    return false;
  }
  silent_since_.reset();
  return true;
}

void LeaseHolders::on_message(Member from, const ReadLeaseMessage& message) {
  if (!follow_term()) return;
  if (message.kind == Kind::kAsk) {
    grant(from, message.index, [this, from, request = message.request](Index index, Micros time) {
      send(from, Kind::kGrant, request, index, time);
    });
  } else if (message.kind == Kind::kWatch) {
    watchers_[from] = {site_.now() + kWatchTime, {}};
  } else if (const auto holder = holders_.find(from); holder != holders_.end()) {
    holder->second.published = std::max(holder->second.published, message.index);
  }
  update();
}

// The holder is noted before its index is chosen. So every entry is either below that index, or waits for the holder.
void LeaseHolders::grant(Member holder, Index published, Granted granted) {
  if (!follow_term()) return;
  const Micros time = time_.grant_for(holder);
  if (!PLANTED_BUG("holder_noted_at_answer")) note_holder(holder, published, time);
  reads_.index_for(holder, [=, this, granted = std::move(granted)](const base::Result<Index>& index) {
    if (PLANTED_BUG("holder_noted_at_answer")) note_holder(holder, published, time);
    // A member of an earlier release may have connected meanwhile, and confirmed this read.
    if (index) granted(*index, std::min(time, time_.grant_for(holder)));
  });
}

void LeaseHolders::note_holder(Member member, Index published, Micros time) {
  if (member == site_.self && PLANTED_BUG("leader_is_no_holder")) return;
  Holder& holder = holders_[member];
  holder.until = std::max(holder.until, site_.now() + (PLANTED_BUG("no_drift_margin") ? time : wait_for_lease(time)));
  holder.published = std::max(holder.published, published);
}

bool LeaseHolders::others_write() const { return !watchers_.empty(); }

void LeaseHolders::appended(Index last) {
  if (!follow_term()) return;
  for (const auto& [member, holder] : holders_) peers_.waits_for(member, last);
}

void LeaseHolders::peer_down(Member member) {
  watchers_.erase(member);
  if (PLANTED_BUG("disconnect_ends_lease")) holders_.erase(member);
}

void LeaseHolders::update() {
  if (!follow_term() || !earlier_leases_have_ended()) return;
  const Micros now = site_.now();
  std::erase_if(holders_, [&](const auto& each) {
    return each.second.until <= now ||
           (PLANTED_BUG("removal_ends_lease") && !driver_.core().status().configuration.is_voter(each.first));
  });
  std::erase_if(watchers_, [now](const auto& each) { return each.second.until <= now; });
  if (const auto own = holders_.find(site_.self); own != holders_.end()) own->second.published = databases_.published();
  for (auto& [member, watcher] : watchers_) {
    const Index visible = visible_for(member);
    if (visible <= watcher.told) continue;
    watcher.told = visible;
    send(member, Kind::kVisible, 0, visible);
  }
  acknowledgements_.follow_cluster();
  acknowledgements_.raise(visible_for(site_.self));
}

// The origin has published its write itself. Later leases cover what may be committed now.
Index LeaseHolders::visible_for(Member origin) {
  const raft::Core& core = driver_.core();
  const Index committed = PLANTED_BUG("visible_to_log_end") ? core.status().last.index : core.maybe_committed();
  Index visible = committed;
  for (const auto& [member, holder] : holders_) {
    if (member == origin || holder.published >= committed) continue;
    visible = std::min(visible, holder.published);
    update_at(holder.until);
  }
  return visible;
}

void LeaseHolders::update_at(Micros time) {
  if (timer_at_ != 0 && timer_at_ <= time) return;
  timer_at_ = time;
  site_.parts.loop->post_at(time, [this, time] {
    if (timer_at_ == time) timer_at_ = 0;
    update();
  });
}

void LeaseHolders::send(Member to, Kind kind, std::uint64_t request, Index index, Micros time) {
  if (!peers_.reachable(to)) return;
  peers_.send(to.id, base::Channel::kControl, FrameKind::kReadLease,
              encode(ReadLeaseMessage{kind, term_, request, index, time}));
}

}  // namespace node
