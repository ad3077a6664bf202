// DistantReads: says once that each fresh read takes a slow round trip, and names the remedies. The node measures that
// (node/read/slow_reads.h). It says nothing to a user who has chosen a level. Main thread; `asker` asks the node.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/future.h"
#include "base/lane.h"
#include "cli/command.h"

namespace cli {

class DistantReads {
 public:
  DistantReads(const Parsed& parsed, std::string data_dir);

  // While the program runs. It does not block.
  void tick(base::Lane& asker);
  // The program has ended. Waits a moment for the node.
  void finish();

 private:
  struct Reading {
    std::uint64_t count = 0;
    std::int64_t round_trip_ms = 0;
    std::string lease_reason;
  };
  using Answer = base::Future<base::Result<Reading>>;
  static base::Result<Reading> ask(const std::string& data_dir);
  void take_answer();
  void judge(const base::Result<Reading>& reading);

  const std::string data_dir_;
  bool is_silent_;
  std::shared_ptr<Answer> answer_;  // shared with the asker's thread
  base::Micros began_ = 0;
  base::Micros ask_at_ = 0;
  std::optional<std::uint64_t> count_before_;  // reads of earlier programs
};

}  // namespace cli
