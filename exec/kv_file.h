// KvFile: the key/value store of a node as a plain SQLite file, for its next start (kv/file.h). It has a thread of its own, which writes each group
// of changes in one transaction. Anybody may read the file meanwhile.
#pragma once

#include <memory>
#include <string>

#include "base/lane.h"
#include "base/sqlite_handle.h"
#include "kv/file.h"

namespace exec {

class KvFile final : public kv::File {
 public:
  // `folder`: made when it is missing. `on_failure` is for the thread (base/lane.h).
  KvFile(std::string folder, base::ThreadLane::FailureHandler on_failure);
  ~KvFile() override { stop(); }

  void load(std::function<void(std::vector<kv::SharedEntry>)> some, std::function<void(base::Status)> done) override;
  void write(kv::Changes changes, std::function<void(base::Status)> done) override;
  // Does what was asked for so far, and closes the file.
  void stop() {
    lane_->stop();
    db_.reset();
  }

 private:
  base::Status open();
  base::Status read(const std::function<void(std::vector<kv::SharedEntry>)>& some);
  base::Status write_group(const kv::Changes& changes);
  base::Status write_rows(const kv::Changes& changes);
  base::Status judged(base::Status result);
  [[nodiscard]] base::Error error() const;

  const std::string folder_;
  base::Connection db_;    // on the lane; null: not open
  bool doubtful_ = false;  // on the lane: the last call has failed
  std::unique_ptr<base::ThreadLane> lane_;
};

}  // namespace exec
