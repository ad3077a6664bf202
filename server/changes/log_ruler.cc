// See log_ruler.h.
#include "server/changes/log_ruler.h"

#include <algorithm>

#include "base/os/posix_env.h"
#include "raft/status.h"
#include "server/changes/log_reading.h"

namespace changes {

using base::Index;

namespace {

constexpr base::Micros kBehind = 600 * base::kSecond;
constexpr std::uint64_t kBehindBytesMax = std::uint64_t{128} << 20;
constexpr std::uint64_t kEntryOverhead = 32;                   // about what the log adds to a payload
constexpr std::uint64_t kMarkBytes = std::uint64_t{64} << 10;  // between two marks, or a second
constexpr std::size_t kMarksMax = 4096;                        // enough for kBehindBytesMax and kBehind

// Half of the log's budget (node/storage/log_budget.h). The other half is for what is written between two moves of a standby.
std::uint64_t bytes_behind_max(node::Node& node) {
  const std::uint64_t most = std::min(kBehindBytesMax, node.config().log_keep / 2);
  const auto free = base::posix_env().free_bytes(node.config().data_dir);
  return free ? std::min(most, (*free + node.status().log_bytes) / 6) : most;
}

}  // namespace

base::Status LogRuler::measure(backup::Source& source, Index oldest) {
  if (!head_.index || head_.index < source.node().raft_status().floor.index) {
    head_ = {oldest, 0, 0};
    marks_.clear();
  }
  for (const Index last = source.node().applied(); head_.index < last;) {
    HQL_TRY(source.may_go_on());
    HQL_ASSIGN(entries, read_log(source, head_.index.next()));
    if (entries.empty()) break;
    for (const base::Entry& entry : entries) {
      head_ = {entry.id.index, entry.time, head_.bytes + kEntryOverhead + (entry.payload ? entry.payload->size() : 0)};
      if (marks_.empty() || head_.bytes >= marks_.back().bytes + kMarkBytes ||
          head_.time >= marks_.back().time + base::kSecond)
        marks_.push_back(head_);
      if (marks_.size() > kMarksMax) marks_.pop_front();
    }
  }
  return {};
}

Index LogRuler::too_old(node::Node& node) const {
  const base::Micros limit = node.replicated_now() - kBehind;
  const auto mark = std::find_if(marks_.rbegin(), marks_.rend(), [&](const Mark& each) { return each.time <= limit; });
  return mark == marks_.rend() ? Index() : mark->index;
}

Index LogRuler::too_far(node::Node& node) const {
  const std::uint64_t most = bytes_behind_max(node);
  const auto mark =
      std::find_if(marks_.rbegin(), marks_.rend(), [&](const Mark& each) { return each.bytes + most <= head_.bytes; });
  return mark == marks_.rend() ? Index() : mark->index;
}

}  // namespace changes
