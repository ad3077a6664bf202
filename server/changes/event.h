// Event: what consumers get of one commit, or of a part of it when it has changed many rows (docs/guides/cdc.md). Value types, any thread.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "server/changes/row_changes.h"
#include "server/changes/schema.h"

namespace changes {

struct EventItem {
  std::string table;
  std::string json;
};

struct Event {
  base::Index index;      // of the commit's entry in the log
  base::Micros time = 0;  // when it was committed, since 1970
  std::vector<EventItem> schema;
  std::vector<EventItem> rows;
  std::string reset;  // not empty: what this commit has changed is not known, and why
  int part = 1;
  bool more = false;     // another part of the same commit follows
  std::size_t size = 0;  // about, in bytes
};

inline constexpr std::size_t kEventSizeMax = std::size_t{1} << 20;  // a part ends above this

// Adds to `event`.
void add_row(Event& event, const RowChange& change);
// What users have created, altered and dropped.
void add_schema(Event& event, const std::vector<SchemaObject>& before, const std::vector<SchemaObject>& after);

// For SQLite, "Orders" and "orders" are one table.
struct TableOrder {
  bool operator()(const std::string& one, const std::string& other) const;
};
using TableNames = std::set<std::string, TableOrder>;  // empty: all
bool concerns(const Event& event, const TableNames& tables);
// One line of JSON, with what concerns these tables.
std::string to_json(const Event& event, const std::string& database, const TableNames& tables);
// The same as one object of MessagePack.
std::string to_msgpack(const Event& event, const std::string& database, const TableNames& tables);

}  // namespace changes
