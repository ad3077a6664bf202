// CallFinder: the functions and collations that a write can call, with its triggers, foreign keys, defaults, checks and indexes.
//
// It compiles the statement on a connection of its own. SQLite's authorizer names the tables, views and triggers that the statement
// uses, and their texts name the rest. The answer can have too many names, which costs only speed. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/sqlite_handle.h"

namespace vfs {

// Hashes of names in lower case, ascending. A collision adds a name.
using NameSet = std::vector<std::size_t>;
NameSet name_set(const std::vector<std::string_view>& names);
bool have_common_name(const NameSet& few, const NameSet& many);

// Whether the text begins as an INSERT, UPDATE or DELETE can.
bool changes_rows(const char* sql);

class CallFinder {
 public:
  enum class ForeignKeys : std::uint8_t { kOff, kOn };

  // `db` only reads. But on a read-only connection SQLite would load no CHECK constraints, and new versions no triggers.
  explicit CallFinder(base::Connection db) : db_(std::move(db)) {}

  // False: the database has another schema version, or cannot be read.
  bool load_schema(std::uint32_t cookie);
  // Nothing: `sql` is not one INSERT, UPDATE or DELETE, uses a virtual table, or does not compile without the program's own code.
  std::optional<NameSet> calls_of(const char* sql, ForeignKeys foreign_keys);

 private:
  // A table with its indexes, a view, or a trigger. The names are not sorted.
  struct Object {
    NameSet calls;
    NameSet words;  // that may name other objects
  };

  base::Connection db_;
  std::optional<std::uint32_t> cookie_;
  std::unordered_map<std::size_t, Object> objects_;  // by name
};

}  // namespace vfs
