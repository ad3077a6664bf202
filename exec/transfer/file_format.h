// What kind of file somebody has sent, by its beginning. Any thread.
#pragma once

#include <optional>
#include <string_view>

#include "base/result.h"
#include "exec/transfer/options.h"

namespace exec::transfer {

// `head`: its first bytes. True: a SQLite file. kArgument: it is compressed, a spreadsheet or the like; says what to do.
base::Result<bool> is_sqlite_file(std::string_view head);
// `head`: its first text. Nothing: it is CSV, or SQL that begins in another way than a dump or a schema does.
std::optional<Format> format_of_text(std::string_view head);

}  // namespace exec::transfer
