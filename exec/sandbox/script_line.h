// Names the line of the statement at which a script has failed. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "base/text/line_counter.h"
#include "exec/sandbox/sql_outline.h"

namespace exec {

// `rest`: the end of `script`, from the failed statement or the comments above it. A script of one line keeps its error as it is.
// The line comes last, because programs recognize an error by its beginning.
inline base::Error with_script_line(base::Error error, std::string_view script, std::string_view rest) {
  if (script.find_first_of("\r\n") >= script.find_last_not_of(" \t\r\n")) return error;
  const std::string_view above = script.substr(0, script.size() - without_blank_beginning(rest).size());
  error.message += "; in the statement at line " + std::to_string(base::LineCounter().line_behind(above));
  return error;
}

}  // namespace exec
