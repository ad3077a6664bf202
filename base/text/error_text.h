// The only code that reads the words of our own errors. SQLite and the wire format carry a code and a text, but no facts. Any thread.
#pragma once

#include <string>

#include "base/result.h"

namespace base {

// Adds the facts that the text shows: `cancelled`, `states_outcome` and `malformed_request`. Older releases have the same words.
Error restore_facts(Error error);
// For a kSql error that SQLite has made of one of ours: that one, with its facts. Any other error stays as it is.
Error restore_code(const Error& error);

// The end of the text that names who holds a write lock. "": the text names no holder.
std::string lock_holder_in(const std::string& message);

}  // namespace base
