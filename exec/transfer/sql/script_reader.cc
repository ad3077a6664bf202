// See script_reader.h.
#include "exec/transfer/sql/script_reader.h"

#include <algorithm>
#include <string>
#include <utility>

#include "exec/sandbox/sql_outline.h"
#include "exec/transfer/report.h"
#include "exec/transfer/row_memory.h"

namespace exec::transfer {
namespace {

// `blank`: the end of a file of one line.
bool hides_statements(std::string_view blank) {
  return blank.find('\n') == std::string_view::npos && blank.find(';', blank.find("--")) != std::string_view::npos;
}

}  // namespace

base::Status read_statements(base::TextReader& text, const Supervisor& supervisor,
                             const std::function<base::Status(const ScriptStatement&)>& take) {
  std::string buffer;
  std::uint64_t line = 1;
  for (bool more = true; more;) {
    // Twice as much as was not enough: a long statement is scanned only a few times.
    for (const std::size_t wanted = std::min(2 * buffer.size(), piece_size_max()); more && buffer.size() <= wanted;) {
      HQL_ASSIGN(has_read, text.read(buffer));
      more = has_read;
    }
    if (supervisor.hold) HQL_TRY(supervisor.hold(buffer.size()));
    std::string_view rest = buffer;
    for (;;) {
      // find() is much faster than the tokenizer, for a long file that is not SQL.
      const std::size_t size = rest.find(';') == std::string_view::npos ? std::string_view::npos : statement_size(rest);
      const bool has_semicolon = size != std::string_view::npos;
      const std::string_view piece = rest.substr(0, size);
      const std::string_view sql = without_blank_beginning(piece);
      if (!has_semicolon && !more && sql.empty() && line == 1 && hides_statements(piece))
        return wrong_line(line,
                          std::string("the rest of the file is a comment with statements in it") + kLineEndsAdvice);
      if (!has_semicolon && (more || sql.empty())) break;
      line += base::lines_in(piece.substr(0, piece.size() - sql.size()));
      rest.remove_prefix(piece.size());
      char& behind = buffer[buffer.size() - rest.size()];
      const char kept = std::exchange(behind, '\0');
      HQL_TRY(take({sql, line, has_semicolon}));
      behind = kept;
      line += base::lines_in(sql);
    }
    buffer.erase(0, buffer.size() - rest.size());
    if (buffer.size() > piece_size_max()) return too_long(line, "a statement", "a quote is not closed");
  }
  return {};
}

}  // namespace exec::transfer
