// EarlierCommands: the answers to the commands that this node forwarded before its last restart, as far as this run has decided their
// entries. An attached process whose owner ended asks the next one for them (R16). Recovery fills it first, then the loop lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "node/apply/ledger.h"

namespace node {

class EarlierCommands {
 public:
  // Only the last commands of a run can be unanswered. Older ones are forgotten beyond these limits.
  static constexpr std::size_t kCountMax = 16'384;
  static constexpr std::size_t kBytesMax = std::size_t{16} << 20;

  EarlierCommands() = default;
  // It gets every decision behind index `from`.
  EarlierCommands(base::Incarnation self, base::Index from) : self_(self), from_(from) {}

  // `boot`: the present run, whose own commands are not kept.
  void decided(const Decision& decision, std::uint64_t boot);
  // The entries up to `index` were skipped.
  void jumped(base::Index index) { from_ = index; }
  // `after`: the command is in no entry up to this index. Nothing: it is in no entry that was decided so far.
  // kUnknownOutcome: it is of another incarnation, or it may be in an entry that this run has not seen.
  [[nodiscard]] base::Result<std::optional<cache::Applied>> find(const base::Origin& origin, base::Index after) const;

 private:
  struct Kept {
    base::Index index;
    CommandAnswer answer;
  };

  base::Incarnation self_;
  base::Index from_;  // the answers in all later entries are kept
  std::deque<Kept> kept_;
  std::size_t bytes_ = 0;
};

}  // namespace node
