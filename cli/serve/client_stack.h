// The stacks of the threads that run statements of clients in `hiqlite serve`. SQLite calls itself once for each level of some inputs (a JSON path, a
// full-text query, a chain of views), without a limit. So 73 bytes of SQL could end the process. Two things prevent that (ARCHITECTURE 5.4):
// - A thread that is deep in its stack gets no more memory from SQLite's allocator. Most such statements fail by that.
// - One that reaches the end all the same stays there. To the node it is a statement that never ends, and the node knows what to do with those.
#pragma once

namespace cli {

// Once, before any thread starts.
void guard_client_stacks();
// Once on each such thread.
void guard_own_stack();
// Whether this thread is a guarded one, and has used half of its stack. To be asked before malloc() and free(): if the rest is too small for these,
// the thread stays here, where it holds none of their locks.
bool own_stack_is_deep();
// Each second, while the process works. A thread that stays may hold another lock; if all stands still for a minute, it ends the process.
void note_sign_of_life();

}  // namespace cli
