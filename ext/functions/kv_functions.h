// What the tables of the key/value store (ext/functions/kv_set.cc) share with its functions. SQL threads.
#pragma once

#include <string>

#include "base/sqlite.h"
#include "client/rpc/kv_call.h"

namespace ext {

// Asks the node of a connection for the keys behind `after` that begin with `prefix`; empty: from the first one on.
base::Result<rpc::KvRows> kv_scan(sqlite3* db, const std::string& prefix, const std::string& after);

}  // namespace ext
