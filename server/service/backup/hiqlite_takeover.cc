// See hiqlite_takeover.h.
#include "server/service/backup/hiqlite_takeover.h"

#include <algorithm>
#include <array>

#include "base/os/posix_env.h"
#include "cache/state.h"

namespace server {
namespace {

using base::Result;
using base::Status;

constexpr base::Micros kPatience = 5 * base::kSecond;
// In the order in which they are set: the term makes the others count.
constexpr std::array kFields = {"applied", "written", "quorum", "database", "term"};

}  // namespace

std::vector<std::string> HiqliteTakeover::counters_of(base::NodeId node) {
  std::vector<std::string> names;
  names.reserve(kFields.size());
  for (const char* const field : kFields)
    names.push_back(std::string("hiqlite:restore-old-") + field + ":" + std::to_string(node.value));
  return names;
}

Status HiqliteTakeover::report(const node::NodeStatus& status, const SetCounter& set) {
  HQL_ASSIGN(data, hiqlite_data_of(node_.config()));
  HQL_ASSIGN(position, data.directory.position(data.file));
  const std::array<std::uint64_t, kFields.size()> values = {position.applied, position.written, position.quorum,
                                                            data.file.empty() ? 0U : 1U, status.term.value};
  const std::vector<std::string> names = counters_of(status.node_id);
  for (std::size_t i = 0; i < names.size(); ++i) HQL_TRY(set(names[i], static_cast<std::int64_t>(values[i])));
  data_ = data;
  reported_in_ = status.term;
  reported_at_ = base::posix_env().now();
  return {};
}

std::optional<HiqliteTakeover::Report> HiqliteTakeover::report_of(base::NodeId node) const {
  const std::vector<std::string> names = counters_of(node);
  const auto value = [&](std::size_t field) {
    return static_cast<std::uint64_t>(node_.shared()->counters().get(names[field]).value_or(0));
  };
  if (value(names.size() - 1) != reported_in_.value) return std::nullopt;
  return Report{{value(0), value(1), value(2)}, value(3) != 0};
}

Result<HiqliteTakeover::Turn> HiqliteTakeover::wait(const base::Error& why) const {
  if (base::posix_env().now() < reported_at_ + kPatience) return Turn::kWait;
  return why;
}

Result<HiqliteTakeover::Turn> HiqliteTakeover::turn(const node::NodeStatus& status, const SetCounter& set) {
  if (reported_in_ != status.term) HQL_TRY(report(status, set));
  const std::optional<Report> own = report_of(status.node_id);
  if (!own) return Turn::kWait;
  Report most = *own;
  std::uint64_t of_members = 0;  // reports of directories that were part of the old cluster
  std::string silent;
  for (const node::MemberStatus& member : status.members) {
    const std::optional<Report> each = report_of(member.id);
    if (!each) {
      silent += (silent.empty() ? "" : ", ") + std::to_string(member.id.value);
      continue;
    }
    of_members += each->position.quorum > 0 ? 1U : 0U;
    most = {{std::max(most.position.applied, each->position.applied),
             std::max(most.position.written, each->position.written),
             std::max(most.position.quorum, each->position.quorum)},
            most.has_database || each->has_database};
  }
  const exec::HiqlitePosition& newest = most.position;
  const std::string start = silent.empty() ? "" : "start node " + silent + " on its directory, with this setting";
  const auto lacks = [](const std::string& what) { return base::make_error(base::Code::kRefused, what); };
  if (newest.quorum == 0 ? !silent.empty() : of_members < newest.quorum)
    return wait(lacks("too few nodes have a data directory of Hiqlite to tell which one has all writes; " +
                      (silent.empty() ? "it takes " + std::to_string(newest.quorum) : start) +
                      data_->directory.way_around()));
  if (newest.applied < newest.written) {
    const base::Error behind = data_->directory.is_behind(own->position.applied, newest.written);
    return wait(lacks("no node has all writes so far" + (silent.empty() ? ": " : "; " + start + ". Otherwise: ") +
                      behind.message));
  }
  if (!most.has_database) return Turn::kStartEmpty;
  const auto is_complete = [&newest](const std::optional<Report>& report) {
    return report && report->has_database && report->position.applied == newest.written;
  };
  // A node that restores takes the lead, and every node reports again in the new term. So a leader that can restore keeps it.
  const std::optional<Report> of_leader = report_of(status.leader_id);
  if (!of_leader && base::posix_env().now() < reported_at_ + kPatience) return Turn::kWait;
  const bool leader_can = status.leader_id != status.node_id && is_complete(of_leader);
  return is_complete(own) && !leader_can ? Turn::kRestore : Turn::kWait;
}

}  // namespace server
