// Staging: gives the committed parts of each open chain to the image of its database, which writes their frames ahead (R15).
// That only saves time. Whatever is not staged when the final entry comes, the publication writes. Loop lane.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "node/apply/databases.h"
#include "node/site.h"
#include "node/write/chain_room.h"

namespace node {

class Staging {
 public:
  // This node works on the open chain of that database, and has staged so many of its parts. UINT32_MAX: it has given up.
  using Progress = std::function<void(base::DatabaseId, std::uint32_t parts)>;
  Staging(Site& site, const Driver& driver, const Databases& databases, const ChainRoom& room, Progress progress)
      : site_(site), driver_(driver), databases_(databases), room_(room), progress_(std::move(progress)) {}

  // After each decided or published entry, and at each tick.
  void go_on();

 private:
  struct Work {
    base::LogId chain;  // its first part
    std::uint32_t staged = 0;
    std::vector<base::SharedBytes> read = {};  // the parts after those, the next one last
    bool busy = false;
    bool given_up = false;
  };
  // The chain of that work, or null if it is decided.
  [[nodiscard]] const Ledger::Chain* open_chain(base::DatabaseId db, const Work& work) const;
  // False: the work is over.
  bool step(base::DatabaseId db, Work& work);
  void staged(base::DatabaseId db, const base::Result<std::uint32_t>& count);
  void give_up(base::DatabaseId db, const base::Error& why);
  void resume(base::DatabaseId db, base::Micros after = 0);

  Site& site_;
  const Driver& driver_;
  const Databases& databases_;
  const ChainRoom& room_;
  const Progress progress_;
  std::map<base::DatabaseId, Work> work_;  // an entry stays while it is busy
};

}  // namespace node
