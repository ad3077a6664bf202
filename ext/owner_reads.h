// OwnerReads: asks the owner of the node to make a database fresh enough for a read of an attached process (vfs::Owner::freshen()).
// Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "net/local/local_client.h"
#include "server/new_owner.h"
#include "vfs/read_level.h"

namespace ext {

// server::ask_owner(). A missing owner is no misuse of SQLite: as a timeout it gets the connection's busy handler.
base::Result<base::Bytes> ask_for_reader(const server::NodePlace& place, const rpc::Call& call,
                                         std::uint32_t timeout_ms);

class OwnerReads {
 public:
  explicit OwnerReads(server::NodePlace place) : place_(std::move(place)) {}

  // With an owner of an earlier release, `current` runs as `linearizable`.
  base::Result<base::Micros> freshen(const std::string& database, const vfs::ReadLevel& level, base::Micros deadline);

 private:
  struct Question {
    std::unique_ptr<net::LocalClient> line;
    std::uint64_t id = 0;  // 0: it is answered
  };
  // Never fails: reads of the level `local` go on without an owner.
  base::Micros catch_up(const std::string& database);
  base::Result<base::Bytes> ask_briefly(const rpc::Call& call);
  [[nodiscard]] bool owner_is_old() const;
  void note_old_owner();

  const server::NodePlace place_;
  std::atomic<base::Micros> old_until_{0};  // the owner is taken for one without kFreshen until then
  base::Mutex mutex_;
  Question kept_ GUARDED_BY(mutex_);  // an idle line, or the question on which an owner has stalled
};

}  // namespace ext
