// See lease_watch.h.
#include "tests/sim/lease_watch.h"

#include <algorithm>
#include <utility>

#include "node/invariants.h"
#include "node/read/lease_message.h"
#include "tests/sim/cluster.h"

namespace sim {

using base::DatabaseId;
using base::Index;
using base::Micros;
using base::NodeId;

void LeaseWatch::allow(Micros time) { longest_ = std::max(longest_, time); }

void LeaseWatch::acknowledged(DatabaseId db, Index index) { require(db, index); }

void LeaseWatch::published(DatabaseId db, Index index) {
  if (index <= published_[db]) return;
  published_[db] = index;
  recent_.push_back({cluster_.scheduler().now(), db, index});
}

void LeaseWatch::require(DatabaseId db, Index index) {
  if (index <= required_[db]) return;
  required_[db] = index;
  bool any = false;
  for (const NodeId node : cluster_.hosts()) any = check(node) || any;
  under_leases_ += any ? 1 : 0;
}

void LeaseWatch::lend(NodeId node, Micros until) {
  Reader& reader = readers_[node];
  reader.until = std::max(reader.until, until);
  if (cluster_.up(node)) reader.files.clear();
  check(node);
}

void LeaseWatch::owner_ends(NodeId node) {
  Reader& reader = readers_[node];
  if (reader.files.empty() && cluster_.up(node)) reader.files = positions_of(node);
}

LeaseWatch::Positions LeaseWatch::positions_of(NodeId node) const {
  Positions files;
  for (const char* const name : kDatabases)
    if (SimImage* const image = cluster_.image(node, name)) files[image->id()] = image->status().applied.index;
  files[DatabaseId{}] = {};  // never empty
  return files;
}

std::string LeaseWatch::lack(NodeId node, const Positions& required) const {
  return lack(positions_of(node), required);
}

std::string LeaseWatch::lack(const Positions& files, const Positions& required) {
  for (const auto& [db, index] : required) {
    const Index has = files.contains(db) ? files.at(db) : Index{};
    if (has < index)
      return "database " + std::to_string(db.value) + " has entry " + std::to_string(has.value) + ", and not " +
             std::to_string(index.value);
  }
  return "";
}

bool LeaseWatch::check(NodeId node) {
  if (cluster_.clock_is_frozen(node)) return false;  // so are its readers
  const std::string who = " of node " + std::to_string(node.value) + " has a read lease, but ";
  const bool owner_reads = cluster_.up(node) && node::read_lease_left(*cluster_.node(node)) > 0;
  if (const std::string wrong = owner_reads ? lack(node, required_) : ""; !wrong.empty())
    cluster_.invariants().breach("stale read: the owner" + who + wrong);
  const auto reader = readers_.find(node);
  if (reader == readers_.end() || cluster_.scheduler().clock(node).now() >= reader->second.until) return owner_reads;
  // The next owner goes on in the same files.
  Positions files = reader->second.files;
  if (cluster_.up(node))
    for (const auto& [db, index] : positions_of(node)) files[db] = std::max(files[db], index);
  if (const std::string wrong = lack(files, required_); !wrong.empty())
    cluster_.invariants().breach("stale read: an attached process" + who + wrong);
  return true;
}

void LeaseWatch::check() {
  const Micros now = cluster_.scheduler().now();
  for (; !recent_.empty() && now - recent_.front().at > node::wait_for_lease(longest_); recent_.pop_front()) {
    const std::uint64_t counted = under_leases_;
    require(recent_.front().db, recent_.front().index);
    under_leases_ = counted;
  }
  for (const NodeId node : cluster_.hosts()) {
    if (!cluster_.up(node) || cluster_.clock_is_frozen(node)) continue;
    const Micros left = node::read_lease_left(*cluster_.node(node));
    const Micros until = left > 0 ? cluster_.node(node)->now() + left : 0;
    if (std::exchange(checked_until_[node], until) != until) check(node);
  }
}

}  // namespace sim
