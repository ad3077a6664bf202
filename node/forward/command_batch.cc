// Commands into the log.
#include "node/forward/command_batch.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace node {

using base::Code;

namespace {

cache::Limits limits_of(const Config& config) {
  return {config.cache_size_max, config.cache_size_each_max, config.cache_full == "evict"};
}

}  // namespace

void CommandBatch::take(const base::Origin& origin, base::ByteView bytes, base::Micros deadline, Refuse refuse) {
  auto command = cache::decode_command(bytes);
  if (!command) return refuse(command.error());
  waiting_.push_back({{origin, std::move(*command)}, bytes.size(), deadline, std::move(refuse)});
  if (origin.incarnation == site_.self.incarnation) gathering_.arrived(site_.now());
  schedule();
}

void CommandBatch::decided(const Decision& decision) {
  if (in_flight_.empty() || decision.id.index < in_flight_.front().index) return;
  const auto is_local = [this](const CommandAnswer& answer) {
    return answer.origin.incarnation == site_.self.incarnation;
  };
  const auto callers = std::count_if(decision.answers.begin(), decision.answers.end(), is_local);
  decided_at_ = site_.now();
  round_ = decided_at_ - in_flight_.front().proposed_at;
  gathering_.answered(static_cast<std::size_t>(callers), round_, decided_at_);
  in_flight_.pop_front();
  if (!waiting_.empty()) schedule();
}

base::Micros CommandBatch::due() const {
  const base::Micros gathered = waiting_.size() < cache::kBatchCountMax ? gathering_.due(decided_at_) : 0;
  return in_flight_.empty() ? gathered : std::max(gathered, overlap_at_);
}

void CommandBatch::schedule() {
  if (awaits_decision()) return;
  const base::Micros time = due();
  const base::Micros now = site_.now();
  if (time <= now) {
    if (std::exchange(posted_, true)) return;
    site_.post([this] {
      posted_ = false;
      propose();
    });
  } else if (timer_at_ == 0 || time < timer_at_) {
    timer_at_ = time;
    site_.post_after(time - now, [this, time] {
      if (timer_at_ != time) return;
      timer_at_ = 0;
      propose();
    });
  }
}

// What the core refuses (leadership is on its way elsewhere, too much is uncommitted) waits for the next tick, or for the next leader.
void CommandBatch::propose() {
  if (waiting_.empty() || awaits_decision()) return;
  // If the disk makes the round slow, an overlapping entry only waits for the running sync.
  if (!in_flight_.empty() && driver_.in_flight_since() != 0) overlap_at_ = site_.now() + kDistance;
  if (due() > site_.now()) return schedule();
  while (databases_.active_term() && !waiting_.empty() && databases_.may_propose()) {
    std::vector<cache::Request> batch;
    std::size_t bytes = 0;
    for (Waiting& next : waiting_) {
      if (batch.size() == cache::kBatchCountMax || bytes >= cache::kBatchBytesMax) break;
      bytes += next.bytes;
      batch.push_back(std::move(next.request));
    }
    const auto id = driver_.propose(base::share(cache::encode(batch)));
    if (!id) {
      for (std::size_t i = 0; i < batch.size(); ++i) waiting_[i].request = std::move(batch[i]);
      break;
    }
    in_flight_.push_back({id->index, site_.now()});
    overlap_at_ = site_.now() + kDistance;
    waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(batch.size()));
  }
  driver_.pump();
}

void CommandBatch::tick() {
  if (!databases_.active_term()) return;
  refuse_late();
  propose();
  if (!databases_.active_term() || !databases_.may_propose()) return;
  propose_limits();
  time_.tick(renewals_.due());
}

void CommandBatch::refuse_late() {
  std::deque<Waiting> late;
  for (auto it = waiting_.begin(); it != waiting_.end();) {
    if (it->deadline > site_.now()) {
      ++it;
      continue;
    }
    late.push_back(std::move(*it));
    it = waiting_.erase(it);
  }
  if (late.empty()) return;
  const base::Status may = databases_.may_propose();
  const base::Error why =
      may ? base::make_error(Code::kTimeout, "the leader could not write in time; not applied") : may.error();
  for (const Waiting& each : late) each.refuse(why);
}

// The limits stand in the log, so that every node evicts the same entries.
void CommandBatch::propose_limits() {
  const cache::Limits wanted = limits_of(site_.config);
  if (limits_set_in_ == databases_.active_term() || databases_.shared()->caches().limits() == wanted) return;
  if (!driver_.propose(base::share(cache::encode({{site_.next_origin(), wanted}})))) return;
  limits_set_in_ = databases_.active_term();
  driver_.pump();
}

// The next leader may not have what was proposed here last.
std::vector<base::Origin> CommandBatch::clear() {
  std::vector<base::Origin> not_proposed;
  not_proposed.reserve(waiting_.size());
  for (const Waiting& each : waiting_) not_proposed.push_back(each.request.origin);
  waiting_.clear();
  in_flight_.clear();
  renewals_.clear();
  gathering_ = {};
  return not_proposed;
}

}  // namespace node
