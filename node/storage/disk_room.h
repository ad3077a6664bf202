// DiskRoom: whether the disk of the data directory has room for what the databases write. The log knows that of itself (Driver::full,
// wal::Log::full). Of the databases a write that met a full disk says so, and that is believed until a small file finds room again.
// Loop lane, but for what says otherwise.
#pragma once

#include <atomic>
#include <string>

#include "base/env.h"
#include "base/lane.h"
#include "base/result.h"

namespace node {

// What a write hears on such a node.
base::Error disk_is_full(const std::string& data_dir);

class DiskRoom {
 public:
  // The lanes end before this does. `maintenance`: where the small file is written.
  DiskRoom(base::Env& env, base::Lane& loop, base::Lane& maintenance, const std::string& data_dir);

  // A write met a full disk. Any thread.
  void met_full() { met_full_ = true; }
  [[nodiscard]] bool full() const { return full_ || met_full_; }  // any thread
  [[nodiscard]] base::Status status() const { return full() ? base::Status(disk_is_full(data_dir_)) : base::ok(); }
  void tick();

 private:
  [[nodiscard]] bool has_room();

  base::Env& env_;
  base::Lane& loop_;
  base::Lane& maintenance_;
  const std::string data_dir_;
  const std::string path_;
  std::atomic<bool> met_full_{false};  // since the last tick
  std::atomic<bool> full_{false};
  bool asking_ = false;
  base::Micros ask_at_ = 0;
};

}  // namespace node
