// Finds lines in the file of a PathRecord (path_record.h), which only grows. Any thread, also in the child of a fork.
#pragma once

#include <string>
#include <vector>

namespace vfs {

// The rest of each whole line that begins with these two words, in order. Nothing if the file cannot be read.
// The process keeps the file that it has read last, and reads only its new end.
std::vector<std::string> find_record_lines(const std::string& file, const std::string& kind,
                                           const std::string& database);

// Whether `line`, which has its newline, is among the last few. Reads only those.
bool has_recent_record_line(const std::string& file, const std::string& line);

}  // namespace vfs
