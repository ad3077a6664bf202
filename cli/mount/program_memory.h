// What the memory of a thread of the program says. Without the right to trace that thread, the memory seems empty. Any thread.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <string>

namespace cli::mount {

// It ends where the mapping does.
std::string read_memory(pid_t thread, std::uint64_t address, std::size_t length);
// A reader with locking_mode=EXCLUSIVE and no WAL makes the calls of one long transaction. So the text of that pragma decides.
bool asks_for_exclusive_mode(pid_t thread);

}  // namespace cli::mount
