// SpareRoom: files as a backup, a restore or an upload writes them beside a running node. A write ends with kFull while the writers of the node
// still have room: they must not fail because somebody makes a backup. Any thread.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/env.h"

namespace base {

class SpareRoom final : public Env {
 public:
  // `data_dir`: of the node. What is written to another disk takes nothing from it.
  SpareRoom(Env& env, std::string data_dir) : env_(env), data_dir_(std::move(data_dir)) {}

  // What begins now needs so many bytes in the data directory: kFull if they are not there.
  Status want(std::uint64_t bytes);

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  Result<bool> exists(const std::string& path) override { return env_.exists(path); }
  Status remove(const std::string& path) override { return env_.remove(path); }
  Status rename(const std::string& from, const std::string& to) override { return env_.rename(from, to); }
  Status make_dir(const std::string& path) override { return env_.make_dir(path); }
  Status sync_dir(const std::string& path) override { return env_.sync_dir(path); }
  Result<std::vector<std::string>> list(const std::string& path) override { return env_.list(path); }
  Result<std::uint64_t> free_bytes(const std::string& path) override { return env_.free_bytes(path); }
  Micros now() override { return env_.now(); }
  Micros uptime() override { return env_.uptime(); }
  Micros wall_clock() override { return env_.wall_clock(); }
  std::uint64_t random() override { return env_.random(); }

  // `bytes` are about to be written. Looks at the disk once for each 64 KiB.
  Status take(std::uint64_t bytes);

 private:
  Env& env_;
  const std::string data_dir_;
  std::atomic<std::uint64_t> taken_{0};  // since the last look
};

}  // namespace base
