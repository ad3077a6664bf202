// Invariants of the shared state (shared_watch.h).
#include "tests/sim/shared/shared_watch.h"

#include <algorithm>
#include <vector>

#include "base/checksum.h"
#include "tests/sim/shared/shared_client.h"

namespace sim {
namespace {

const std::vector<cache::Table::Name> kNames = {{kCache, "key0"}, {kCache, "key1"}, {kCache, "key2"}, {kRows, "row0"},
                                                {kRows, "row1"},  {"", "counter0"}, {"", "counter1"}, {"", "commits"}};

std::string text(base::NodeId node) { return "node " + std::to_string(node.value); }

}  // namespace

std::uint64_t digest_of(const cache::State& state, const std::vector<cache::Table::Name>& names) {
  base::Writer out;
  state.save(out);
  for (const cache::Table::Name& name : names) {
    const cache::SharedEntry entry = state.table().find(name);
    if (!entry) continue;
    out.text(entry->key);
    base::put_value(out, entry->value);
    out.u64(static_cast<std::uint64_t>(entry->expires));
    out.u64(entry->number);
    out.u64(entry->changed.value);
  }
  return base::xxh3(out.view());
}

void SharedWatch::look() {
  for (const base::NodeId id : cluster_.ids()) {
    node::Node* const node = cluster_.node(id);
    const std::shared_ptr<cache::State> state = node != nullptr ? node->shared() : nullptr;
    if (!state) continue;
    Seen& seen = seen_[id];
    if (seen.state == state.get() && seen.changes == state->changes() && seen.time == state->replicated_time())
      continue;
    seen.state = state.get();
    seen.changes = state->changes();
    seen.time = state->replicated_time();
    compare(id, *state, seen);
    check_queues(id, *state);
    check_rows(id, *state, seen.index);
  }
}

void SharedWatch::compare(base::NodeId node, const cache::State& state, Seen& seen) {
  seen.index = state.index();
  const std::uint64_t digest = digest_of(state, kNames);
  const auto [known, first] = digests_.emplace(seen.index, First{digest, node});
  if (first || known->second.node == node) return;
  ++record_.counts.states;
  if (known->second.digest != digest)
    cluster_.invariants().breach("shared state: " + text(node) + " has another one at entry " +
                                 std::to_string(seen.index.value) + " than " + text(known->second.node));
}

void SharedWatch::check_queues(base::NodeId node, const cache::State& state) {
  for (const cache::LockInfo& lock : state.locks().list()) {
    const bool in_line = std::is_sorted(lock.queue.begin(), lock.queue.end());
    if (lock.queue.empty() || (in_line && lock.ticket < lock.queue.front())) continue;
    cluster_.invariants().breach(text(node) + ": " + lock.key + " went to ticket " + std::to_string(lock.ticket) +
                                 ", and ticket " + std::to_string(lock.queue.front()) + " still waits");
  }
}

// A cached row is the one in the database, at every position of the log.
void SharedWatch::check_rows(base::NodeId node, const cache::State& state, base::Index index) {
  // Its database is not there yet; or it was copied from another node, and is ahead of its log.
  if (cluster_.node(node)->applied() != index || cluster_.image(node) == nullptr) return;
  if (!cluster_.image(node)->sound()) return;  // it has stopped, or will when it is read
  if (cluster_.image(node)->status().applied.index > index) return;
  // Files that are whole, but older than the log's floor, are stopped by the node at its start.
  for (const node::DatabaseStatus& each : cluster_.node(node)->status().databases)
    if (each.name == kDatabase && each.image.state != pages::ImageState::kOk) return;
  for (const char* const row : {"row0", "row1"}) {
    const cache::SharedEntry entry = state.table().find({kRows, row});
    if (!entry) continue;
    const auto cached = static_cast<std::uint64_t>(std::get<std::int64_t>(entry->value));
    const std::uint64_t stored = newest_of_row(cluster_, record_, node, row);
    if (cached != stored)
      cluster_.invariants().breach(text(node) + ": the cache has operation " + std::to_string(cached) + " of " + row +
                                   ", the database operation " + std::to_string(stored) + ", at entry " +
                                   std::to_string(index.value));
  }
}

}  // namespace sim
