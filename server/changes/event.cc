// See event.h. Values are written as in hql_query() (docs/reference/sql.md).
#include "server/changes/event.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "base/sqlite.h"
#include "base/text/json_writer.h"
#include "base/text/msgpack_writer.h"
#include "base/text/utc_time.h"
#include "server/changes/event_msgpack.h"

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

// `json` is an object that has not ended yet. Values are exact, so only a name can have changed.
void add_item(Event& event, std::vector<EventItem>& items, const std::string& table, base::JsonText& json) {
  if (json.changed_count() > 0)
    json.key("warning").text("a name is not valid UTF-8, and shows U+FFFD; rename the table, column or object");
  json.end_object();
  EventItem item{table, json.take()};
  event.size += item.json.size() + item.table.size() + sizeof item;
  items.push_back(std::move(item));
}

void write_item(base::JsonText& out, const EventItem& item, int) { out.raw(item.json); }

void write_item(base::MsgpackWriter& out, const EventItem& item, int value_depth) {
  write_as_msgpack(out, item.json, value_depth);
}

template <class Writer>
std::string encoded(const Event& event, const std::string& database, const TableNames& tables) {
  Writer out;
  const auto write_items = [&](const char* name, const std::vector<EventItem>& items, int value_depth) {
    out.key(name).begin_array();
    for (const EventItem& item : items)
      if (tables.empty() || tables.count(item.table) != 0) write_item(out, item, value_depth);
    out.end_array();
  };
  out.begin_object().key("index").number(event.index.value);
  out.key("time").text(base::time_text(event.time)).key("db").text(database);
  if (!event.schema.empty()) write_items("schema", event.schema, 1);
  if (!event.rows.empty() || event.schema.empty()) write_items("changes", event.rows, 2);
  if (!event.reset.empty()) out.key("reset").text(event.reset);
  if (event.part > 1 || event.more) out.key("part").number(event.part);
  if (event.more) out.key("more").boolean(true);
  out.end_object();
  return out.take();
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
  add_item(event, event.rows, any.table->name, json);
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
    if (was != nullptr) json.key("before").exact_text(was->sql);
    if (is != nullptr) json.key("after").exact_text(is->sql);
    add_item(event, event.schema, any.table, json);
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
  return encoded<base::JsonText>(event, database, tables);
}

std::string to_msgpack(const Event& event, const std::string& database, const TableNames& tables) {
  return encoded<base::MsgpackWriter>(event, database, tables);
}

}  // namespace changes
