// DiskUse: how much of its disk a node takes, and how much is left. Measured on a lane that may wait for the disk; read from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/lane.h"

namespace http {

class DiskUse {
 public:
  static constexpr base::Micros kEvery = 10 * base::kSecond;

  // `lane` outlives every call of look().
  DiskUse(std::string folder, base::Lane& lane) : folder_(std::move(folder)), lane_(lane) {}

  // Measures when the last time is long enough ago.
  void look(base::Micros now);
  // Bytes of all files below the folder, as they stand on the disk, and those that the node could still write. 0: not known yet.
  [[nodiscard]] std::uint64_t used() const { return found_->used; }
  [[nodiscard]] std::uint64_t free() const { return found_->free; }

 private:
  struct Found {
    std::atomic<std::uint64_t> used{0};
    std::atomic<std::uint64_t> free{0};
    std::atomic<bool> busy{false};
  };
  const std::string folder_;
  base::Lane& lane_;
  const std::shared_ptr<Found> found_ = std::make_shared<Found>();  // shared with the task on the lane
  base::Micros looked_ = 0;
};

}  // namespace http
