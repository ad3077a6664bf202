// The words of a command line of `hiqlite`, to run it again in another way. Main thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/command.h"

namespace cli {

// The texts in /proc/<process>/<file>, such as cmdline. None: the process has ended, or belongs to somebody else.
std::vector<std::string> words_in_proc(const std::string& process, const char* file = "cmdline");
// The arguments in `words`, which begin with the program and `command`, without these options and their values.
std::vector<std::string> arguments_without(const Command& command, const std::vector<std::string>& words,
                                           const std::vector<std::string_view>& options);

}  // namespace cli
