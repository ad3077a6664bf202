// Which cluster "the latest state" means, in a store that has the backups of several.
//
//   disaster   A ------|  B ---------     B began after A's last sign of life: B succeeds A
//   drill      A -------------------      A ran after B began: A stays the holder, B is a guest
//                    B -----|
//   unclear    A ---------|               a guest has outlived the holder: the caller must name one
//                    B -------------
//
// Backups and log pieces are signs of life. An idle cluster has none, so a leader that sees a newer sign of another cluster
// answers with its own log/<cluster>/cluster.json: {"format":1,"began_us":...,"alive_us":...}. Any thread.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "server/backup/store/catalog.h"

namespace backup {

using Lifetimes = std::map<std::uint64_t, Lifetime>;  // by cluster

std::string lifetime_key(std::uint64_t cluster);
std::string to_json(const Lifetime& lifetime);
// Nothing: the text is damaged. The cluster's other objects tell its lifetime then, and its leader replaces the text.
std::optional<Lifetime> parse_lifetime(const std::string& text);

// Of every cluster that has left a sign of life. Reads the last piece of each log. Errors: those of the store.
base::Result<Lifetimes> lifetimes_of(Catalog& catalog, const Inventory& inventory);
// Those of the clusters that have a backup.
Lifetimes with_backups(Lifetimes lifetimes, const Inventory& inventory);

struct Succession {
  std::uint64_t holder = 0;
  std::uint64_t rival = 0;  // a guest that has outlived it; 0: none
};
// `lifetimes` is not empty.
Succession succession_of(const Lifetimes& lifetimes);

}  // namespace backup
