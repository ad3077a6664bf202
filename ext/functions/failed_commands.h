// Tells hql_last_error() of commands that failed at the commit of forwarded SQL. The leader's answer does not carry
// them, but every node reports them as an event. So a thread remembers its last commit, and reads the events only
// when it is asked for its last error. SQL threads.
#pragma once

#include "base/bytes.h"
#include "ext/functions/caller.h"

namespace ext {

// Call it with the reply (Executed) to a request that may have joined commands.
void remember_commit(base::ByteView reply);
// Sets the last error of this thread if a command of that commit has failed, unless an error or a write has come since.
void look_for_failed_commands(Caller& caller);

}  // namespace ext
