// What a user of `api_users_file` may do. Each operation and each HTTP route names one. Value type.
#pragma once

#include <cstdint>

namespace base {

// As rqlite names them. kReady and kUi are known, and what they are for needs no login here.
enum class Permission : std::uint8_t {
  kAll,
  kExecute,
  kQuery,
  kLoad,
  kBackup,
  kSnapshot,
  kStatus,
  kReady,
  kJoin,
  kJoinReadOnly,
  kRemove,
  kLeaderOps,
  kUi,
  kJoinReadReplica,
};

}  // namespace base
