// Coverage: up to which entry one store can restore this cluster. It has two sources, and both are answers of the store: the last survey,
// and the pieces that the store has acknowledged since that survey began. Any thread.
#pragma once

#include <deque>
#include <optional>
#include <set>
#include <string>

#include "base/mutex.h"
#include "server/backup/store/catalog.h"

namespace backup {

struct Restorable {
  base::Index index;
  base::Micros time = 0;  // wall clock, rounded up to milliseconds
};

// What a listing shows about one cluster.
struct Survey {
  base::Micros began = 0;  // Env::now() before the listing
  std::optional<Restorable> restorable;
  base::Index last_known;         // the last entry of any piece or backup, usable or not
  base::Micros newest_taken = 0;  // of its newest usable backup
  base::Index newest_index;       // of that backup
  std::string defect;             // of a newer backup; "": there is none
  // Of the newest backup, if it is partial and the stored log has no gap after it.
  std::set<std::string> partial_lacks;  // databases
  base::Micros partial_taken = 0;
};
// Errors: those of Catalog::end_of().
base::Result<Survey> survey_of(Catalog& catalog, const Inventory& inventory, std::uint64_t cluster);

class Coverage {
 public:
  void surveyed(const Survey& survey);
  // A survey that began then has failed: nothing is known until the next one.
  void survey_failed(base::Micros began);
  // The store has acknowledged the piece at `now`. `time`: of its last entry.
  void shipped(const LogObject& piece, base::Micros time, base::Micros now);
  // The next piece will begin after this entry; {}: this node stores no log.
  void shipping_after(base::Index index);
  // The last survey, with what was stored since. Nothing: there is none, or it has failed.
  [[nodiscard]] std::optional<Survey> current() const;

 private:
  struct Shipped {
    base::Index first;
    Restorable last;
    base::Micros at = 0;
  };
  bool begin(base::Micros began) REQUIRES(mutex_);

  mutable base::Mutex mutex_;
  base::Micros began_ GUARDED_BY(mutex_) = 0;
  std::optional<Survey> survey_ GUARDED_BY(mutex_);
  std::deque<Shipped> shipped_ GUARDED_BY(mutex_);
  base::Index position_ GUARDED_BY(mutex_);
};

}  // namespace backup
