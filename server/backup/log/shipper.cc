// See shipper.h.
#include "server/backup/log/shipper.h"

#include <algorithm>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "raft/status.h"
#include "server/backup/log/own_history.h"

namespace backup {

using base::Code;
using base::Entry;
using base::Index;
using base::Result;
using base::Status;

namespace {

constexpr std::uint64_t kPieceBytesMax = std::uint64_t{8} << 20;  // unpacked; a backlog goes in several

}  // namespace

void Shipper::sample_clock(const node::NodeStatus& status) {
  if (status.state == "healthy") marks_.sample({status.term, status.commit_index}, source_.clock());
}

base::Micros Shipper::clock_of(const Entry& entry, base::Micros fallback) const {
  return marks_.clock_of(entry.id).value_or(fallback);
}

void Shipper::forget() {
  position_.reset();
  coverage_.shipping_after({});
}

// Goes on where the store ends. If the log does not reach back to that, at the next entry: older ones are of no use without a backup.
Result<Index> Shipper::resume(Index floor) {
  const node::NodeStatus status = source_.node().status();
  Index after;
  const Status resumed =
      catalog_.with_inventory([&, began = base::posix_env().now()](const Inventory& inventory) -> Status {
        const History& history = inventory.of(status.cluster_id);
        HQL_TRY(check_own_history(source_, catalog_, history));
        HQL_ASSIGN(survey, survey_of(catalog_, inventory, status.cluster_id));
        after = resume_after(history, floor).value_or(std::max(status.commit_index, floor));
        for (const LogObject& piece : history.log) {
          if (piece.last != after) continue;
          HQL_ASSIGN(end, catalog_.end_of(piece));
          marks_.stored(end.term, end.clock);
        }
        survey.began = began;
        coverage_.surveyed(survey);
        coverage_.shipping_after(after);
        if (history.log_end() && history.log_end() < after)
          base::log_warn("backup: " + catalog_.store().name() + " lacks entries " +
                         std::to_string(history.log_end().value + 1) + " to " + std::to_string(after.value) +
                         ": the log holds them no longer; a larger log_keep bridges longer outages");
        return {};
      });
  if (!resumed) return resumed.error();
  position_ = after;
  return after;
}

Result<std::vector<Entry>> Shipper::read_next() {
  Index floor = source_.node().raft_status().floor.index;
  if (position_) {
    auto entries = source_.entries(position_->next());
    if (entries || entries.error().code != Code::kNotFound) return entries;
    floor = std::max(floor, position_->next());
  }
  HQL_ASSIGN(after, resume(floor));
  return source_.entries(after.next());
}

Result<bool> Shipper::ship() {
  Index goal = source_.node().status().commit_index;  // what is committed later waits for the next call
  for (bool first = true;; first = false) {
    HQL_ASSIGN(entries, read_next());
    if (entries.empty()) return !first;
    if (first) goal = std::max(goal, entries.back().id.index);
    HQL_TRY(store(std::move(entries), goal));
    if (position_ >= goal) return true;
  }
}

// One piece: it ends at `goal`, when it is large, or where the clock changes.
Status Shipper::store(std::vector<Entry> entries, Index goal) {
  base::Env& env = base::posix_env();
  const std::string path = folder_ + "/.piece.zst";
  const base::Micros now = source_.clock();
  const EntriesHead head{source_.node().status().cluster_id, clock_of(entries.front(), now)};
  HQL_TRY(env.make_dir(folder_));
  HQL_ASSIGN(out, EntriesWriter::create(env, path, catalog_.keys(), head));
  LogObject piece{"", entries.front().id.index, {}, 0};
  base::Micros time = 0;
  for (std::size_t i = 0; i < entries.size() && clock_of(entries[i], now) == head.clock;) {
    HQL_TRY(out->add(entries[i]));
    piece.last = entries[i].id.index;
    piece.bytes += entries[i].size();
    time = entries[i].time + head.clock;
    if (++i < entries.size() || piece.last >= goal || piece.bytes >= kPieceBytesMax) continue;
    auto more = source_.entries(piece.last.next());
    if (!more) break;  // the next piece meets the error again
    entries = std::move(*more);
    i = 0;
  }
  entries.clear();
  HQL_TRY(out->finish());
  piece.key = log_key(head.cluster, piece.first, piece.last);
  HQL_TRY(catalog_.store().put(piece.key, path));
  position_ = piece.last;
  coverage_.shipped(piece, time, env.now());
  return {};
}

}  // namespace backup
