// The one virtual table module behind all table-valued functions, such as hql_members, hql_kv_scan and hql_query. They are read-only and
// have no side effects, so SQLite may call them several times. SQL threads.
#pragma once

#include <array>
#include <memory>
#include <string>

#include "base/result.h"
#include "base/sqlite.h"

namespace ext {

class Caller;

// One call of such a function. It lives as long as its rows.
struct TableCall {
  static constexpr int kArgumentsMax = 3;
  struct Free {
    void operator()(sqlite3_value* value) const { sqlite3_value_free(value); }
  };

  // Null: it was not given.
  [[nodiscard]] sqlite3_value* argument(int position) const {
    return arguments.at(static_cast<std::size_t>(position)).get();
  }
  // "": it was not given, or is NULL.
  [[nodiscard]] std::string text(int position) const;

  sqlite3* db = nullptr;
  Caller* caller = nullptr;
  const void* table = nullptr;  // the same for all calls of this function on this connection
  std::array<std::unique_ptr<sqlite3_value, Free>, kArgumentsMax> arguments;
};

class TableRows {
 public:
  virtual ~TableRows() = default;
  // Goes to the next row, at first to the first one. False: there is none.
  virtual base::Result<bool> next() = 0;
  // Makes a value of that row the result of `context`. The arguments are the last columns.
  virtual void give(sqlite3_context* context, int column) const = 0;
};

struct TableFunction {
  const char* name;
  const char* schema;  // CREATE TABLE x(...), with the arguments last and HIDDEN
  int columns;         // without the arguments
  int arguments;
  base::Result<std::unique_ptr<TableRows>> (*open)(const TableFunction&, const TableCall&);
  const void* details = nullptr;                         // for `open`
  bool sorted = false;                                   // the rows come in the order of their first column
  bool direct_only = false;                              // not for views and triggers
  void (*forget)(const void* table) noexcept = nullptr;  // that TableCall::table ends
};

// `function` must live as long as the process.
base::Status register_table_function(Caller& caller, const TableFunction& function);

}  // namespace ext
