// Copies one database of a running node into a file, beside its readers and writers: as it is at some moment until the end of the copy.
// One thread, blocking.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "server/backup/full/page_file.h"
#include "server/backup/source.h"

namespace backup {

struct CopyOrder {
  base::DatabaseId id;
  std::string name;  // for messages
  std::uint32_t page_size = 0;
  std::string path;  // of the copy
};
struct DatabaseCopy {
  std::unique_ptr<PageFile> file;
  base::LogId at;  // the last transaction in it
};

// Nothing: this node cannot show the database. Only the log tells whether it was dropped.
// kStopped, kCorrupt (rotten pages here), kFull, kIo.
base::Result<std::optional<DatabaseCopy>> copy_database(Source& source, const CopyOrder& order);

}  // namespace backup
