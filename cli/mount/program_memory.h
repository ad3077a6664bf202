// What the memory of a thread of the program says. Any thread.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace cli::mount {

// It ends where the mapping does. Empty also if the thread may not be inspected.
std::string read_memory(pid_t thread, std::uint64_t address, std::size_t length);
// Nothing: the thread may not be inspected.
std::optional<std::string> path_at(pid_t thread, std::uint64_t address);

// A reader with locking_mode=EXCLUSIVE and no WAL makes the calls of one long transaction. So only the memory tells them apart.
// It has the text of that pragma, which may be meant for another database.
bool asks_for_exclusive_mode(pid_t thread);
// Of the connections that have a lock on `path`. Nothing: the process may not be inspected, or only that text was found.
std::optional<bool> has_exclusive_connection(pid_t process, const std::string& path);

}  // namespace cli::mount
