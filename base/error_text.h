// The only code that reads the words of our own errors. SQLite and the wire format carry a code and a text, but no facts. Any thread.
#pragma once

#include <string>

namespace base {

// The end of the text that names who holds a write lock. "": the text names no holder.
std::string lock_holder_in(const std::string& message);

}  // namespace base
