// See event.h. Values are written as in hql_query() (docs/reference/sql.md).
#include "server/changes/event.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "base/sqlite.h"
#include "base/text/json_writer.h"
#include "base/text/utc_time.h"

namespace changes {
namespace {

void write_values(base::JsonWriter& out, const std::string& name, const Row& row) {
  out.key(name);
  if (row.values.empty()) {  // too large
    out.null().key(name + "_bytes").number(row.size);
    return;
  }
  out.begin_object();
  for (std::size_t i = 0; i < row.values.size(); ++i) out.key(row.table->columns[i].name).value(row.values[i]);
  out.end_object();
}

void add_item(Event& event, std::vector<EventItem>& items, EventItem item) {
  event.size += item.json.size() + item.table.size() + sizeof item;
  items.push_back(std::move(item));
}

void write_items(base::JsonWriter& out, const std::vector<EventItem>& items, const TableNames& tables) {
  out.begin_array();
  for (const EventItem& item : items)
    if (tables.empty() || tables.count(item.table) != 0) out.raw(item.json);
  out.end_array();
}

}  // namespace

void add_row(Event& event, const RowChange& change) {
  constexpr const char* kOps[] = {"insert", "update", "delete"};
  const Row& any = change.after ? *change.after : *change.before;
  base::JsonText json;
  json.begin_object().key("table").text(any.table->name).key("op").text(kOps[static_cast<std::size_t>(change.op)]);
  if (change.rowid) json.key("rowid").number(*change.rowid);
  if (change.before) write_values(json, "before", *change.before);
  if (change.after) write_values(json, "after", *change.after);
  json.end_object();
  add_item(event, event.rows, {any.table->name, json.take()});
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
    base::JsonText json;
    json.begin_object().key("type").text(any.type).key("name").text(any.name).key("table").text(any.table);
    if (was != nullptr) json.key("before").text(was->sql);
    if (is != nullptr) json.key("after").text(is->sql);
    json.end_object();
    add_item(event, event.schema, {any.table, json.take()});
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
  base::JsonText out;
  out.begin_object()
      .key("index")
      .number(event.index.value)
      .key("time")
      .text(base::time_text(event.time))
      .key("db")
      .text(database);
  if (!event.schema.empty()) write_items(out.key("schema"), event.schema, tables);
  if (!event.rows.empty() || event.schema.empty()) write_items(out.key("changes"), event.rows, tables);
  if (!event.reset.empty()) out.key("reset").text(event.reset);
  if (event.part > 1 || event.more) out.key("part").number(event.part);
  if (event.more) out.key("more").boolean(true);
  out.end_object();
  return out.take();
}

}  // namespace changes
