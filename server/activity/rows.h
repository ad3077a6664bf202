// The rows of hql_activity and hql_slow_log, as the JSON objects that nodes send and routes return (docs/operations/activity.md).
// No row has a value of a statement. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/text/json.h"
#include "vfs/activity/board.h"
#include "vfs/activity/client.h"

namespace server {

// As text: "3-5f0c2a9e71b4". The node is the one that can cancel it.
struct ActivityId {
  base::NodeId node;
  std::uint64_t number = 0;
};
std::string to_string(const ActivityId& id);
std::optional<ActivityId> parse_activity_id(std::string_view text);

struct ActivityRow {
  ActivityId id;
  std::string database;
  std::string_view state;
  vfs::Client client;
  base::Micros age = 0;
  std::string sql = {};  // with values
};
base::Json activity_json(const ActivityRow& row);
base::Json slow_json(const vfs::SlowTransaction& slow);

// Of a row from another node or process (R18): every column, each null or of its type.
base::Json checked_activity(const base::Json& row);
base::Json checked_slow(const base::Json& row);
// "" and 0: `object` has no such member of that type.
std::string text_member(const base::Json& object, const char* key);
std::int64_t number_member(const base::Json& object, const char* key);

// "process 4711 (python3) on node 3"
std::string process_text(const vfs::Client& client);
// Both write to the log whatever log_level says, because a key has asked for it.
void log_slow(const base::Json& row);
void log_statement(const std::string& database, std::string_view sql);

}  // namespace server
