// ImageStatus: a copy of the state of one database (pages/image.h), for the node's status. Any thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "pages/tx.h"

namespace pages {

enum class ImageState : std::uint8_t { kOk, kParked, kInstalling, kDiverged, kForeignWrite, kAheadOfLog, kDropped };
const char* to_string(ImageState state);  // the texts of hql_status()

struct ImageStatus {
  ImageState state = ImageState::kOk;
  std::string path;
  LogId applied;  // last published transaction
  LogId base;     // last sync point
  std::uint64_t digest = 0;
  PageNo page_count = 0;
  std::string writer;  // "", "local connection", "executor", "applier"
  std::string apply_blocked_by;
  // Since when (Env::now()) an attached library that writes the -wal itself holds WRITER with a transaction that is doomed or overdue. 0: none does.
  base::Micros doomed_since = 0;
  std::uint64_t commit_waits = 0;  // how often a transaction has waited for the commit before it (ARCHITECTURE 5.3)
};

}  // namespace pages
