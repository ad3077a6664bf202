// The answers of requests that have an idempotency key (http.md, "SQL"). The transaction that applies a request keeps its answer too, in the
// shared state, so a leader that has the one has the other. Executor lane.
#pragma once

#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite.h"
#include "node/node.h"

namespace server {

inline constexpr base::Micros kAnswerTime = base::Micros{3600} * base::kSecond;
inline constexpr std::uint64_t kAnswersBytesMax = std::uint64_t{256} << 20;  // of all; more keys are refused

// The answer that was kept under `key`, or nothing. Call it inside the write transaction that would apply the request: nobody else can apply it then.
std::optional<base::Bytes> find_answer(node::Node& node, const std::string& key);
// The same in a process that is attached to the node of this data directory.
std::optional<base::Bytes> find_answer(const std::string& data_dir, const std::string& key);
// Adds the answer to the open transaction of `db`. kFull: too many are kept; and the errors of join() (exec/joining.h).
base::Status keep_answer(node::Node& node, sqlite3* db, const std::string& key, base::Bytes answer);
// Whether there is room for it is not looked at.
base::Status keep_answer(sqlite3* db, const std::string& key, base::Bytes answer);

}  // namespace server
