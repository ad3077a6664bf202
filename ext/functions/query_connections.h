// The connections on which hql_query() runs its statements. A new connection parses the whole schema, so each caller keeps one between its calls.
// Callers never share one: nothing that a statement leaves on it reaches another caller. Any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/result.h"
#include "exec/sandbox/sandbox.h"
#include "exec/sandbox/statistics.h"

namespace ext {

struct QueryConnection {
  std::unique_ptr<exec::Sandbox> sandbox;
  std::string uri;
  std::uint64_t stops = 0;  // calls of close_query_connections() before it was opened
  exec::Statistics statistics = {};
};

// Once per process, before the other calls: registers the fork handlers.
void watch_query_connections();
// A read-only connection to `uri` that reads at `level` (vfs/read_level.h) and has the current schema. It is the one that `caller` has kept, if
// that still works. Errors: those of opening and reading the database.
base::Result<QueryConnection> take_query_connection(const void* caller, const std::string& uri,
                                                    const std::string& level);
// Keeps it for the next call. It must have no statement. A connection that the caller has kept before is closed.
void keep_query_connection(const void* caller, QueryConnection connection);
// The caller ends.
void close_query_connection(const void* caller) noexcept;
// Before a node stops, and after a drop: no file stays open because of a finished hql_query().
void close_query_connections();

}  // namespace ext
