// See event.h. Values are written as in hql_query() (docs/SQL.md).
#include "changes/event.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "base/sqlite.h"
#include "base/utc_time.h"
#include "exec/json.h"

namespace changes {
namespace {

void append_row_values(std::string& out, const char* name, const Row& row) {
  out += ",\"";
  out += name;
  out += "\":";
  if (row.values.empty()) {  // too large
    out += "null,\"";
    out += name;
    out += "_bytes\":" + std::to_string(row.size);
    return;
  }
  out += '{';
  for (std::size_t i = 0; i < row.values.size(); ++i) {
    if (i > 0) out += ',';
    exec::append_text(out, row.table->columns[i].name);
    out += ':';
    exec::append_value(out, row.values[i]);
  }
  out += '}';
}

void add_item(Event& event, std::vector<EventItem>& items, EventItem item) {
  event.size += item.json.size() + item.table.size() + sizeof item;
  items.push_back(std::move(item));
}

void append_items(std::string& out, const char* name, const std::vector<EventItem>& items, const TableNames& tables) {
  out += ",\"";
  out += name;
  out += "\":[";
  bool first = true;
  for (const EventItem& item : items) {
    if (!tables.empty() && tables.count(item.table) == 0) continue;
    if (!std::exchange(first, false)) out += ',';
    out += item.json;
  }
  out += ']';
}

}  // namespace

void add_row(Event& event, const RowChange& change) {
  constexpr const char* kOps[] = {"insert", "update", "delete"};
  const Row& any = change.after ? *change.after : *change.before;
  EventItem item{any.table->name, "{\"table\":"};
  exec::append_text(item.json, any.table->name);
  item.json += std::string(",\"op\":\"") + kOps[static_cast<std::size_t>(change.op)] + '"';
  if (change.rowid) item.json += ",\"rowid\":" + std::to_string(*change.rowid);
  if (change.before) append_row_values(item.json, "before", *change.before);
  if (change.after) append_row_values(item.json, "after", *change.after);
  item.json += '}';
  add_item(event, event.rows, std::move(item));
}

void add_schema(Event& event, const std::vector<SchemaObject>& before, const std::vector<SchemaObject>& after) {
  std::map<std::pair<std::string, std::string>, std::pair<const SchemaObject*, const SchemaObject*>> all;
  // Both lists are sorted, and most commits change few objects: the equal beginning and end need no map.
  const auto [was_first, is_first] = std::mismatch(before.begin(), before.end(), after.begin(), after.end());
  const auto [was_last, is_last] = std::mismatch(before.rbegin(), std::make_reverse_iterator(was_first), after.rbegin(),
                                                 std::make_reverse_iterator(is_first));
  for (auto each = was_first; each != was_last.base(); ++each) all[{each->type, each->name}].first = &*each;
  for (auto each = is_first; each != is_last.base(); ++each) all[{each->type, each->name}].second = &*each;
  for (const auto& [key, versions] : all) {
    const auto& [was, is] = versions;
    if (was != nullptr && is != nullptr && *was == *is) continue;
    const SchemaObject& any = is != nullptr ? *is : *was;
    EventItem item{any.table, "{\"type\":"};
    exec::append_text(item.json, any.type);
    item.json += ",\"name\":";
    exec::append_text(item.json, any.name);
    item.json += ",\"table\":";
    exec::append_text(item.json, any.table);
    if (was != nullptr) {
      item.json += ",\"before\":";
      exec::append_text(item.json, was->sql);
    }
    if (is != nullptr) {
      item.json += ",\"after\":";
      exec::append_text(item.json, is->sql);
    }
    item.json += '}';
    add_item(event, event.schema, std::move(item));
  }
}

bool TableOrder::operator()(const std::string& one, const std::string& other) const {
  return sqlite3_stricmp(one.c_str(), other.c_str()) < 0;
}

bool concerns(const Event& event, const TableNames& tables) {
  const auto wanted = [&](const EventItem& item) { return tables.count(item.table) != 0; };
  return tables.empty() || !event.reset.empty() || std::any_of(event.schema.begin(), event.schema.end(), wanted) ||
         std::any_of(event.rows.begin(), event.rows.end(), wanted);
}

std::string to_json(const Event& event, const std::string& database, const TableNames& tables) {
  std::string out =
      "{\"index\":" + std::to_string(event.index.value) + ",\"time\":\"" + base::time_text(event.time) + "\",\"db\":";
  out.reserve(event.size + 200);
  exec::append_text(out, database);
  if (!event.schema.empty()) append_items(out, "schema", event.schema, tables);
  if (!event.rows.empty() || event.schema.empty()) append_items(out, "changes", event.rows, tables);
  if (!event.reset.empty()) {
    out += ",\"reset\":";
    exec::append_text(out, event.reset);
  }
  if (event.part > 1 || event.more) out += ",\"part\":" + std::to_string(event.part);
  if (event.more) out += ",\"more\":true";
  out += '}';
  return out;
}

}  // namespace changes
