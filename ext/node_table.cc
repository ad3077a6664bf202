// See node_table.h.
#include "ext/node_table.h"

#include <stdlib.h>

#include <algorithm>

#include "ext/lifecycle.h"

namespace ext {
namespace {

std::atomic<std::uint64_t> g_targets{1};  // see targets_known()

// A forked child has a new one, since the objects in that of its parent have threads and mutexes that nobody serves there.
std::atomic<NodeTable*>& place_of_table() {
  static std::atomic<NodeTable*> place{new NodeTable};
  return place;
}

void before_fork() NO_THREAD_SAFETY_ANALYSIS { node_table().mutex.lock(); }
void after_fork_in_parent() NO_THREAD_SAFETY_ANALYSIS { node_table().mutex.unlock(); }
// The parent's table is whole, because its mutex was held.
bool after_fork_in_child() NO_THREAD_SAFETY_ANALYSIS {
  targets_changed();
  NodeTable& parents = node_table();
  auto* const own = new NodeTable;
  own->parents = parents.homes.empty() ? parents.parents : parents.homes;
  if (parents.started) own->parents.push_back(*parents.started);
  own->joins = !own->parents.empty();
  if (parents.remote != nullptr)
    own->remote = std::make_shared<client::Remote>(parents.remote->settings(), parents.remote.get());
  own->hooked = parents.hooked;
  own->watches_forks = true;
  own->inherited = &parents;
  place_of_table().store(own, std::memory_order_release);
  return parents.present.load() != 0;
}

}  // namespace

NodeTable& node_table() { return *place_of_table().load(std::memory_order_acquire); }

std::uint64_t targets_known() { return g_targets.load(std::memory_order_acquire); }

void targets_changed() { ++g_targets; }

void watch_forks() {
  NodeTable& all = node_table();
  {
    const base::MutexLock lock(all.mutex);
    if (all.watches_forks) return;
    all.watches_forks = true;
  }
  register_fork({before_fork, after_fork_in_parent, after_fork_in_child});
}

void forget(std::vector<Home>& homes, base::NodeId id) {
  homes.erase(std::remove_if(homes.begin(), homes.end(), [id](const Home& home) { return home.id == id; }),
              homes.end());
}

bool same_directory(const std::string& a, const std::string& b) {
  char* left = ::realpath(a.c_str(), nullptr);
  char* right = ::realpath(b.c_str(), nullptr);
  const bool same = left != nullptr && right != nullptr && std::string(left) == right;
  ::free(left);
  ::free(right);
  return same;
}

}  // namespace ext
