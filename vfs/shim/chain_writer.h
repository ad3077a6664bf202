// ChainWriter: the patches of one transaction on their way to the gate. A small transaction goes as one entry. What is more than
// kPartBytesMax goes ahead in parts (R15), while the rest of the transaction is still being read from the WAL. So the memory for it does not
// depend on its size. SQL thread, with the write lock; the caller is held_commit.cc.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "base/future.h"
#include "pages/tx.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {

inline constexpr std::size_t kPartBytesMax = std::size_t{1} << 20;  // of patches in one entry, but at least one patch
// So many parts may be proposed and not yet committed. More would not be faster, but take
// memory on every node, and the transactions of other databases would wait longer behind them.
inline constexpr std::size_t kPartsUnderWay = 4;

class ChainWriter {
 public:
  explicit ChainWriter(ShimConnection& connection) : connection_(connection) {}
  // Ends the chain unless the transaction was committed.
  ~ChainWriter();
  ChainWriter(const ChainWriter&) = delete;
  ChainWriter& operator=(const ChainWriter&) = delete;

  // Takes the next patch. When there are enough for a part, proposes it, and waits while too many
  // are under way. Errors: why the transaction can no longer commit; it is surely not applied.
  base::Status add(pages::Patch patch);
  // Waits until all parts are committed. Then `tx` gets the rest of the patches, and its header what belongs to the chain.
  base::Status finish(pages::Tx& tx);
  void committed() { parts_ = 0; }

 private:
  using Answer = std::shared_ptr<base::Future<base::Status>>;  // shared with the callback

  // An error when nobody wants the transaction any more: it is doomed or interrupted, or the node stops.
  base::Status may_go_on() const;
  base::Status send_part();
  base::Status wait_for_oldest();

  ShimConnection& connection_;
  std::vector<pages::Patch> patches_;
  std::size_t bytes_ = 0;          // of patches_
  std::uint32_t all_patches_ = 0;  // of the whole transaction
  base::Origin origin_;            // of the chain
  std::uint32_t parts_ = 0;        // proposed
  std::deque<Answer> under_way_;
};

}  // namespace vfs
