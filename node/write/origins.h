// Origins: the entries of transactions that this node proposed itself and whose outcome is not known yet (R7). The log alone decides: seen and valid,
// seen and void, or provably absent (the first entry of a later term was reached without it). Loop lane.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "base/ids.h"
#include "node/apply/ledger.h"
#include "vfs/gate.h"

namespace node {

class Origins {
 public:
  using Done = std::function<void(vfs::Outcome)>;
  static constexpr std::uint32_t kWhole = UINT32_MAX;
  struct Key {
    std::uint64_t sequence = 0;   // of the transaction's origin
    std::uint32_t part = kWhole;  // of a chain; kWhole: the transaction itself, or the final entry of its chain
    auto operator<=>(const Key&) const = default;
  };
  Origins(base::Incarnation incarnation, std::uint64_t boot) : incarnation_(incarnation), boot_(boot) {}

  // Proposed in `term` by this node, the leader of it.
  void proposed(Key key, base::Term term, base::DatabaseId db, base::Micros deadline, Done done);
  // Before an entry of `term` is decided: everything proposed in an earlier term and not yet seen is absent for ever.
  void reached_term(base::Term term);
  void decided(const Decision& decision);
  // Surely not in the log, by the word of the leader of that term.
  void refused(Key key, vfs::Outcome outcome);
  // Those past their deadline become unknown. But a chain whose parts are late has no final entry yet: it is surely not applied.
  void expire(base::Micros now);
  // Ends every chain that has no final entry yet: surely not applied.
  void refuse_parts(const base::Error& why);
  // The node stops, or lost its log: likewise.
  void abandon(const base::Error& why);
  [[nodiscard]] bool pending(base::DatabaseId db) const { return by_database_.count(db) != 0; }
  [[nodiscard]] bool empty() const { return waiting_.empty(); }

 private:
  struct Waiting {
    base::Term term;
    base::DatabaseId db;
    base::Micros deadline = 0;
    Done done;
  };
  using Iterator = std::map<Key, Waiting>::iterator;
  void finish(Iterator it, vfs::Outcome outcome);
  void give_up(Iterator it, base::Code of_part, const std::string& why);

  base::Incarnation incarnation_;
  std::uint64_t boot_;
  std::map<Key, Waiting> waiting_;
  std::multiset<base::DatabaseId> by_database_;
  std::set<std::pair<base::Micros, Key>> deadlines_;
};

}  // namespace node
