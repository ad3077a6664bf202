// WalLock: WRITER of one database (R4). Its holder owns the -wal and the wal-index. Connections do not take it: they have private
// WALs, and need only the write lock of the pipeline. Pure; DatabaseImpl uses it under its mutex.
//
// When WRITER is released, a parked transaction comes first, then maintenance. But after the applier maintenance comes first, so
// that it never waits for ever.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "pages/image.h"

namespace vfs {

class WalLock {
 public:
  enum class Holder : std::uint8_t { kNone, kApplier, kStager, kMaintenance, kOldLibrary };
  // Work for the applier.
  struct Parked {
    pages::PublishJob job;
    std::function<void(base::Status)> done;
    std::shared_ptr<const pages::Replacement> state = nullptr;  // instead of a transaction; shared with the lane's task
    bool own = false;                                           // the pipeline's entry
  };

  [[nodiscard]] Holder holder() const { return holder_; }
  [[nodiscard]] bool is_free() const { return holder_ == Holder::kNone; }
  void take(Holder holder) {
    CHECK(is_free());
    holder_ = holder;
  }
  // Maintenance gets WRITER only when the pipeline is idle, because snapshots of writers would keep the WAL from being restarted.
  // Returns the work for which the applier has WRITER now.
  [[nodiscard]] std::optional<Parked> release(bool pipeline_is_idle) {
    const bool applier_had_it = std::exchange(holder_, Holder::kNone) == Holder::kApplier;
    taken_by_sqlite_ = false;
    if (maintenance_waiting_ > 0 && !maintenance_granted_ && pipeline_is_idle && (applier_had_it || !parked_)) {
      holder_ = Holder::kMaintenance;
      maintenance_granted_ = true;
      return std::nullopt;
    }
    if (parked_) holder_ = Holder::kApplier;
    return unpark();
  }

  // --- the applier waits ---
  [[nodiscard]] const std::optional<Parked>& parked() const { return parked_; }
  void park(Parked parked) {
    CHECK(!is_free());
    CHECK(!parked_);
    parked_ = std::move(parked);
  }
  std::optional<Parked> unpark() { return std::exchange(parked_, std::nullopt); }

  // --- maintenance waits ---
  [[nodiscard]] bool is_wanted() const { return maintenance_waiting_ > 0; }
  [[nodiscard]] bool is_granted() const { return maintenance_granted_; }
  void begin_wait() { ++maintenance_waiting_; }
  // True: maintenance has WRITER.
  bool end_wait() {
    CHECK(maintenance_waiting_ > 0);
    --maintenance_waiting_;
    return std::exchange(maintenance_granted_, false);
  }

  // --- the node's own SQLite connection asks for it, outside of a checkpoint that has it already ---
  void take_for_sqlite() {
    take(Holder::kMaintenance);
    taken_by_sqlite_ = true;
  }
  [[nodiscard]] bool is_taken_by_sqlite() const { return taken_by_sqlite_; }

 private:
  Holder holder_ = Holder::kNone;
  std::optional<Parked> parked_;
  int maintenance_waiting_ = 0;
  bool maintenance_granted_ = false;
  bool taken_by_sqlite_ = false;
};

}  // namespace vfs
