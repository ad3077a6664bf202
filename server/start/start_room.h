// Keeps some space on the disk for the node's next start. SQLite cannot
// read a database in WAL mode without a `-shm` file, and a clean stop removes that file. If
// another program fills the disk in between, the node could not start, not even to be read.
// Caller's thread, while the data directory is locked.
#pragma once

#include <string>

namespace server {

// Call it after the databases are closed. Writes <data_dir>/reserve, with
// some space for each database. If there is no space, it keeps none.
void keep_start_room(const std::string& data_dir);
// Call it before the databases are opened. Frees that space. If the disk has room, a little stays for the start after a crash.
void use_start_room(const std::string& data_dir);

}  // namespace server
