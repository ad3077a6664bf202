// Finds what is to run in a migration that was written for another tool (docs/guides/migrations.md, "Files of other tools"). Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace exec {

struct UpPart {
  std::string sql;                    // the lines of a down part are empty, so each line keeps its number
  std::vector<std::string> warnings;  // of directives that are not obeyed; each begins with its line
};

// A script without markers stays as it is. kArgument, with the line: a marker is unclear, or the script needs variables.
base::Result<UpPart> up_part_of(std::string_view script);

}  // namespace exec
