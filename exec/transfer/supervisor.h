// What an import or export needs from whoever asks for it: the HTTP API (server/api/files/file_api.h) or the command line. All its
// functions may be empty. They are called on the thread of the work.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite.h"
#include "exec/sandbox/confine.h"

namespace exec::transfer {

// A database of the cluster.
struct Place {
  std::string database;
  std::optional<base::NodeId> node;  // which of the nodes of this process; nothing: the only one
  bool exists = false;               // when the work began
};

struct TimeLimit {
  base::Micros time = 0;  // 0: none
  std::string setting;    // for its error, such as "`db_timeout`"
};

// Within its life a statement is watched from another thread.
class Watch {
 public:
  virtual ~Watch() = default;
  // False: it was given up, and its client was told that nothing is applied.
  [[nodiscard]] virtual bool end() = 0;
};
struct Watched {
  sqlite3* db;
  const char* sql;
  base::Micros deadline;
  bool writes;
};

// For an idempotency key (server/service/answers.h). Both are called inside the write transaction.
struct Answers {
  std::function<std::optional<base::Bytes>()> find;
  std::function<base::Status(sqlite3*, base::Bytes)> keep;
};

struct Supervisor {
  Sees sees = Sees::kNode;
  TimeLimit each;  // statement
  // Nobody has chosen `each` for this work. So it counts once more for every 64 MiB of data, and not for our own statements.
  bool each_is_default = false;
  TimeLimit all;                   // from `began` on
  base::Micros began = 0;          // Env::now()
  TimeLimit lock;                  // to wait for other writers
  std::uint64_t unpacked_max = 0;  // `bytes` of the user, for the content of a gzip file; 0: no limit
  // False: its SQL may be hostile and has no end, so its work counts for idle_transaction_timeout_ms.
  bool may_keep_lock = true;
  // An error ends the work, and is its error. Another thread may call this one too (exec/sandbox/interrupter.h).
  std::function<base::Status()> may_go_on;
  // `done` of `total` bytes; a `total` of 0 is not known. Called often.
  std::function<void(const char* step, std::uint64_t done, std::uint64_t total)> progress;
  // One statement or row takes so many bytes of memory now. An error ends the work.
  std::function<base::Status(std::size_t bytes)> hold;
  std::function<std::unique_ptr<Watch>(const Watched&)> watch;
  // Gives an error of the VFS its own code and text, in a program that has loaded the extension and cannot see them.
  std::function<base::Error(const base::Error&)> explain;
};

}  // namespace exec::transfer
