// Unpacks an imported file that is compressed with gzip (RFC 1952). An import reads its file several times, and a SQLite
// file at any offset, so the content goes to the disk first. SQL threads.
#pragma once

#include <string>

#include "base/result.h"
#include "exec/transfer/options.h"
#include "exec/transfer/supervisor.h"
#include "exec/transfer/text_file.h"

namespace exec::transfer {

// Returns the path of the content: `path` if that is "" or no gzip file, else the path of `unpacked`. Only for
// Preview::kPartial may the file end early. kArgument: the file is damaged or cut off. kTooLarge, kFull, kIo, and the supervisor's errors.
base::Result<std::string> gunzip(const std::string& path, TextFile&& unpacked, Preview preview,
                                 const Supervisor& supervisor);

}  // namespace exec::transfer
