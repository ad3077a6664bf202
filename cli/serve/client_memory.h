// How much memory `hiqlite serve` gives to a statement of its clients: a quarter of what the process may use, at most 1 GiB. All statements
// together get half. One that wants more fails, and the process goes on.
// Only the host of a SQLite can say that: a node in another program has no such limit (ARCHITECTURE 5.4).
#pragma once

namespace cli {

// Once, before the first other call of SQLite.
void limit_client_memory();

}  // namespace cli
