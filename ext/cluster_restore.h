// ClusterRestore: a new cluster begins with the databases and caches of a backup (`backup_restore`). Its leader writes them as any client
// would, so every node gets them. Meanwhile clients wait (node/door.h). Counters tell that it was done, so that it is never done twice:
//
//   no counter, no database   the leader restores        hiqlite:restoring = 1
//   it dies, or loses office  the next one begins anew   hiqlite:restoring = 2
//   all is written            the doors open             hiqlite:restored:2 = 1
//
// The doors open when the newest attempt was completed. So a leader that was replaced, and does not know it yet, opens nothing.
// One thread, blocking.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>

#include "backup/keys.h"
#include "backup/restorer.h"
#include "backup/store.h"
#include "node/node.h"

namespace ext {

class ClusterRestore {
 public:
  struct Hooks {
    std::function<base::Result<std::unique_ptr<backup::Store>>(bool local)> store;
    std::function<void(const std::string&)> say;  // how far it is, for people
  };
  ClusterRestore(node::Node& node, const backup::Keys& keys, const std::atomic<bool>& stopping, Hooks hooks)
      : node_(node), keys_(keys), stopping_(stopping), hooks_(std::move(hooks)) {}

  // Before clients come.
  void begin();
  // Looks what is to be done now, and does it. Call it again while it returns false.
  base::Result<bool> go_on();

 private:
  [[nodiscard]] std::int64_t attempts() const;  // that were begun
  [[nodiscard]] bool is_done() const;
  // The value of a counter after this was added, when everything before it was applied.
  base::Result<std::int64_t> add(const std::string& counter, std::int64_t amount);
  base::Result<bool> was_done();
  [[nodiscard]] base::Status is_newest() const;  // kLeaseLost: another leader has begun anew
  base::Status drop(const std::string& database);
  base::Result<cache::Applied> apply(cache::Command command);
  base::Status write_databases();
  base::Status write_shared(const cache::State& shared);

  node::Node& node_;
  const backup::Keys& keys_;
  const std::atomic<bool>& stopping_;
  const Hooks hooks_;
  std::int64_t attempt_ = 0;  // of this node; it goes on with it after an error
};

}  // namespace ext
