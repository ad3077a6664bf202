// See acknowledgements.h.
#include "node/read/acknowledgements.h"

#include <algorithm>
#include <utility>

#include "base/planted_bug.h"
#include "node/read/lease_message.h"

namespace node {

void Acknowledgements::watch() {
  follow_cluster();
  if (!waits_.load() || !driver_.has_core() || site_.life.over() || site_.now() < watch_again_at_) return;
  const base::Member leader = driver_.core().leader();
  if (!leader || leader == site_.self) return;
  const ReadLeaseMessage message{ReadLeaseMessage::Kind::kWatch, term_, 0, {}};
  if (peers_.send(leader.id, base::Channel::kControl, FrameKind::kReadLease, encode(message)))
    watch_again_at_ = site_.now() + kWatchTime / 2;
}

void Acknowledgements::when_visible(base::Index index, base::Task answer) {
  if (is_visible(index) || (PLANTED_BUG("old_member") && site_.self.id == base::NodeId{2})) return answer();
  watch();
  const bool has_timer = answers_.lower_bound(index) != answers_.end();  // an earlier timer covers this index
  answers_.emplace(index, std::move(answer));
  if (has_timer) return;
  base::Micros wait = PLANTED_BUG("no_drift_margin") ? kReadLeaseTime : time_.wait();
  if (PLANTED_BUG("timer_from_proposal")) wait -= std::min(wait, site_.now() + kWatchTime / 2 - watch_again_at_);
  site_.post_after(wait, [this, index] { raise(index); });
}

void Acknowledgements::when_idle(base::Task then) {
  if (answers_.empty()) return then();
  after_answers_.push_back(std::move(then));
}

void Acknowledgements::raise(base::Index visible) {
  if (visible.value > visible_.load()) visible_.store(visible.value);
  // An answer may begin the next write.
  while (!answers_.empty() && answers_.begin()->first <= visible) answers_.extract(answers_.begin()).mapped()();
  if (!answers_.empty()) return;
  for (const base::Task& then : std::exchange(after_answers_, {})) then();
}

// The visible index may name entries that are not committed. The next leader may put others in their place.
void Acknowledgements::follow_cluster() {
  const bool waits = peers_.cluster_format() >= base::kFormatReadLeases;
  if (waits != waits_.load()) waits_.store(waits);
  const base::Term term = driver_.has_core() ? driver_.core().term() : base::Term{};
  if (term && !peers_.reachable(driver_.core().leader())) watch_again_at_ = 0;  // the leader forgets this node then
  if (std::exchange(term_, term) == term) return;
  watch_again_at_ = 0;
  if (!PLANTED_BUG("visible_outlives_term"))
    visible_.store(std::min(visible_.load(), databases_.ledger().at().index.value));
}

}  // namespace node
