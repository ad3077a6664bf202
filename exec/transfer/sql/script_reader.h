// Cuts SQL text of any size into its statements. It holds only the one at hand. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "base/text/text_reader.h"
#include "exec/transfer/supervisor.h"

namespace exec::transfer {

struct ScriptStatement {
  std::string_view sql;  // from its first word on; a zero byte follows
  std::uint64_t line;
  bool has_semicolon;  // only the last one may lack it
};

// Calls `take` for each. Its error, or the reader's, ends the reading. kTooLarge: a statement is longer than piece_size_max().
base::Status read_statements(base::TextReader& text, const Supervisor& supervisor,
                             const std::function<base::Status(const ScriptStatement&)>& take);

}  // namespace exec::transfer
