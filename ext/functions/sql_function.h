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
#include "ext/functions/caller.h"

namespace ext {

class Invocation;

struct SqlFunction {
  const char* name;
  int flags;  // SQLITE_UTF8; also SQLITE_DIRECTONLY for functions that change something: not for views and triggers
  base::Status (*run)(Invocation&);
  int least;                    // arguments
  int most = least;             // -1: any number
  const char* usage = nullptr;  // the arguments, for the error; without it SQLite checks their number
};
inline constexpr int kReads = SQLITE_UTF8;
inline constexpr int kActs = SQLITE_UTF8 | SQLITE_DIRECTONLY;

// The groups, one per file.
std::span<const SqlFunction> node_functions();     // node_functions.cc
std::span<const SqlFunction> member_functions();   // member_functions.cc
std::span<const SqlFunction> config_functions();   // config_functions.cc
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

// One call of a function: its arguments by position, its target, and its result. Errors name the function, the argument and what was given.
class Invocation {
 public:
  Invocation(const Caller::Use& use, sqlite3_context* context, int count, sqlite3_value** values)
      : function_(use.function->name), caller_(*use.caller), context_(context), count_(count), values_(values) {}
  [[nodiscard]] const char* name() const { return function_; }
  [[nodiscard]] Caller& caller() const { return caller_; }
  [[nodiscard]] sqlite3* db() const { return caller_.db(); }
  // Resolved at its first use, because that attaches a forked child.
  const Target& target() { return *(target_ != nullptr ? target_ : target_ = caller_.target()); }

  // Each sets the result, or returns the error of its argument.
  base::Status give(const base::Value& value) const;
  base::Status give_or_fail(const base::Result<base::Value>& value) const {
    return value ? give(*value) : value.error();
  }
  // Asks the target. The result is the number in the reply; 1 if the reply is empty.
  base::Status give_number(rpc::Call request);

  [[nodiscard]] int count() const { return count_; }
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

 private:
  base::Error wrong(int position, const char* name, const std::string& text) const;
  const char* function_;
  Caller& caller_;
  sqlite3_context* context_;
  std::shared_ptr<const Target> target_;
  int count_;
  sqlite3_value** values_;
};

}  // namespace ext
