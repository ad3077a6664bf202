// Whether another process may write to a file, by /proc. It opens no descriptor of the file, because to close one would end this
// process's SQLite locks. Any thread.
#pragma once

#include <string>

namespace base {

// Another process has the file open for writing, or has a lock on it. A process that /proc hides does not count.
bool has_other_writer(const std::string& path);

}  // namespace base
