// See rows.h.
#include "server/activity/rows.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <span>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/utc_time.h"
#include "exec/sandbox/sql_outline.h"

namespace server {
namespace {

using base::Json;

constexpr std::size_t kIdDigits = 12;
constexpr const char* kActivityColumns[] = {"id",      "node", "database", "state", "pid",
                                            "program", "user", "age_ms",   "sql",   "blocked_by"};
constexpr const char* kSlowColumns[] = {"time",    "node",   "database",       "pid", "program", "user", "total_ms",
                                        "lock_ms", "run_ms", "replication_ms", "sql"};

std::string without_values(std::string_view sql) { return exec::outline_of(sql, vfs::ActivitySlot::kSqlMax); }

// What is not known becomes null. Control characters become spaces, because the texts go to terminals.
Json with_columns(const Json& row, std::span<const char* const> columns) {
  Json checked = Json::object();
  for (const char* const column : columns) {
    const std::string_view name = column;
    if (name.ends_with("_ms") || name == "node" || name == "pid") {
      const std::int64_t number = std::max<std::int64_t>(0, number_member(row, column));
      checked[column] = number != 0 || name.ends_with("_ms") ? Json(number) : Json();
      continue;
    }
    std::string text = text_member(row, column).substr(0, vfs::ActivitySlot::kSqlMax);
    std::replace_if(
        text.begin(), text.end(), [](char letter) { return static_cast<unsigned char>(letter) < ' '; }, ' ');
    checked[column] = text.empty() ? Json() : Json(text);
  }
  return checked;
}

Json common_columns(const std::string& database, const vfs::Client& client, std::string_view sql) {
  return {{"node", client.node.value}, {"database", database}, {"pid", client.pid},
          {"program", client.program}, {"user", client.user},  {"sql", without_values(sql)}};
}

void log_as_asked(const std::string& text) { base::log(std::max(base::level(), base::Level::kInfo), text); }

}  // namespace

std::string to_string(const ActivityId& id) {
  return std::to_string(id.node.value) + "-" + base::hex16(id.number).substr(16 - kIdDigits);
}

// Only what to_string() writes is an id.
std::optional<ActivityId> parse_activity_id(std::string_view text) {
  if (text.size() <= kIdDigits) return std::nullopt;
  ActivityId id;
  std::from_chars(text.begin(), text.end(), id.node.value);
  std::from_chars(text.end() - kIdDigits, text.end(), id.number, 16);
  return to_string(id) == text ? std::optional(id) : std::nullopt;
}

Json activity_json(const ActivityRow& row) {
  Json json = common_columns(row.database, row.client, row.sql);
  json["id"] = to_string(row.id);
  json["state"] = row.state;
  json["age_ms"] = row.age / base::kMillisecond;
  return checked_activity(json);
}

Json slow_json(const vfs::SlowTransaction& slow) {
  const auto in_ms = [](base::Micros time) { return time / base::kMillisecond; };
  Json json = common_columns(slow.database, slow.client, slow.sql);
  json["time"] = base::time_text(base::posix_env().wall_clock() - slow.age);
  json["total_ms"] = in_ms(slow.total());
  json["lock_ms"] = in_ms(slow.lock);
  json["replication_ms"] = in_ms(slow.replication);
  json["run_ms"] = in_ms(slow.total()) - in_ms(slow.lock) - in_ms(slow.replication);  // so the parts add up
  return checked_slow(json);
}

Json checked_activity(const Json& row) { return with_columns(row, kActivityColumns); }
Json checked_slow(const Json& row) { return with_columns(row, kSlowColumns); }

std::string text_member(const Json& object, const char* key) {
  const auto found = object.find(key);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

std::int64_t number_member(const Json& object, const char* key) {
  const auto found = object.find(key);
  return found != object.end() && found->is_number_integer() ? found->get<std::int64_t>() : 0;
}

std::string process_text(const vfs::Client& client) {
  return (client.pid != 0 ? "process " + std::to_string(client.pid) : "a process") +
         (client.program.empty() ? "" : " (" + client.program + ")") + " on node " + std::to_string(client.node.value);
}

void log_slow(const Json& row) {
  std::string text = "slow:";
  for (const auto& [key, value] : row.items())
    if (key != "time" && !value.is_null()) text += " " + key + "=" + base::dump_json(value);
  log_as_asked(text);
}

void log_statement(const std::string& database, std::string_view sql) {
  log_as_asked("statement: " + database + ": " + without_values(sql));
}

}  // namespace server
