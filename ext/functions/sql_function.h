// What the files with SQL functions share: a row of the function
// table, checked arguments with names, results and errors.
// SQL threads, inside sqlite3_step().
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite.h"
#include "base/value.h"

namespace ext {

class Caller;

struct SqlFunction {
  const char* name;
  int arguments;  // -1: any number
  int flags;      // SQLITE_UTF8; also SQLITE_DIRECTONLY for functions that change something: not for views and triggers
  void (*call)(sqlite3_context*, int, sqlite3_value**) noexcept;
};
inline constexpr int kReads = SQLITE_UTF8;
inline constexpr int kActs = SQLITE_UTF8 | SQLITE_DIRECTONLY;

// The groups, one per file.
std::span<const SqlFunction> node_functions();     // node_functions.cc
std::span<const SqlFunction> member_functions();   // member_functions.cc
std::span<const SqlFunction> write_functions();    // write_functions.cc
std::span<const SqlFunction> file_functions();     // file_functions.cc
std::span<const SqlFunction> backup_functions();   // backup_functions.cc
std::span<const SqlFunction> cache_functions();    // cache_functions.cc
std::span<const SqlFunction> lock_functions();     // lock_functions.cc
std::span<const SqlFunction> message_functions();  // message_functions.cc
std::span<const SqlFunction> kv_functions();       // kv_functions.cc
base::Status register_sets(Caller& caller);        // sets.cc: the eponymous tables
base::Status register_kv_sets(Caller& caller);     // kv_set.cc: hql_kv_scan, hql_kv_siblings
base::Status register_query(Caller& caller);       // query_set.cc: hql_query

// Makes `error` the error of the statement: "hiqlite: HQL_X:
// text" and the extended code. hql_last_error() shows it too.
void fail(sqlite3_context* context, const base::Error& error);
// SQLITE_NOMEM: SQLite had no memory for a value that we asked for.
base::Error no_memory();
void give_text(sqlite3_context* context, const std::string& text);
void give_value(sqlite3_context* context, const base::Value& value);

// kRefused if a running statement contains `spelling`, which is how SQLite's full-text modules write `name` into statements of their own.
// They take such names from the schema, and SQLite does not apply DIRECTONLY there (docs/internals/sqlite.md).
base::Status refuse_full_text(sqlite3* db, const std::string& name, const std::string& spelling);

// The arguments of a function, by position. Errors name the function, the argument and what was given.
class Arguments {
 public:
  Arguments(const char* function, int count, sqlite3_value** values)
      : function_(function), count_(count), values_(values) {}
  [[nodiscard]] int count() const { return count_; }
  [[nodiscard]] sqlite3_value* raw(int position) const { return values_[position]; }
  [[nodiscard]] bool has(int position) const {
    return position < count_ && sqlite3_value_type(values_[position]) != SQLITE_NULL;
  }
  base::Result<base::Value> value(int position) const;
  // kArgument when it is missing or NULL.
  base::Result<std::string> text(int position, const char* name) const;
  base::Result<std::int64_t> integer(int position, const char* name, std::int64_t low, std::int64_t high) const;
  // Milliseconds, 0 to 24 h. `fallback` when it is missing or NULL.
  base::Result<std::uint32_t> milliseconds(int position, const char* name, std::uint32_t fallback) const;
  // The same for a time to live, which may be long. 0 when it is missing or NULL.
  base::Result<base::Micros> time_to_live(int position) const;
  // Checks that there are `least` to `most` arguments.
  base::Status expect(int least, int most, const char* usage) const;

 private:
  base::Error wrong(int position, const char* name, const std::string& text) const;
  const char* function_;
  int count_;
  sqlite3_value** values_;
};

// Runs `body`, which returns a Status. Its error, or an exception
// of the standard library (memory), becomes the statement's error.
template <class Body>
void guarded(sqlite3_context* context, Body&& body) noexcept {
  try {
    const base::Status status = body();
    if (!status) fail(context, status.error());
  } catch (...) {
    sqlite3_result_error_nomem(context);
  }
}

}  // namespace ext
