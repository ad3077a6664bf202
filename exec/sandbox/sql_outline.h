// What can be said of an SQL text without compiling it. Any text is taken, also one that is no SQL. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

namespace exec {

// Its beginning as others may see it, in a status or a log: one short line, without comments, and with "?" for each text and number.
// SQLite also takes "text" in double quotes as a value. So such a name becomes "?" too where a value may stand.
std::string outline_of(std::string_view sql, std::size_t size_max = 100);
// How many statements it has, at least 1. Those in the body of a trigger count too.
std::size_t count_statements(std::string_view sql);
// Whether it has only white space, comments and semicolons.
bool is_blank(std::string_view sql);

// `sql` without the white space, comments and semicolons at its beginning.
std::string_view without_blank_beginning(std::string_view sql);
// The size of the first statement with its semicolon, as sqlite3_complete() finds it. npos: it has no end yet.
std::size_t statement_size(std::string_view sql);
// Whether it begins with these words, in any letter case. A name may be in quotes. `rest` gets what follows them.
bool begins_with(std::string_view sql, std::initializer_list<std::string_view> capitals,
                 std::string_view* rest = nullptr);
// The text from the first word VALUES on; "": there is none.
std::string_view values_of(std::string_view sql);

// What the first statement is, by its first words. Only SQLite knows more: a statement that begins with WITH is kOther, and may write.
enum class Verb : std::uint8_t {
  kOther,
  kSelect,
  kChangeRows,  // INSERT, UPDATE, DELETE, REPLACE
  kCreate,
  kAlter,
  kDrop,
  kDescribe,  // EXPLAIN, and the pragmas about tables and indexes: SQLite does not check that their schema is current
  kBegin,
  kBeginWriting,   // IMMEDIATE, EXCLUSIVE
  kBeginReadOnly,  // libSQL has that; SQLite has not
  kCommit,
  kRollback,  // of the whole transaction
  kRollbackTo,
};
Verb verb_of(std::string_view sql);
// Whether what this SQL function does is part of the transaction (exec/joining.h). So it is gone when a batch runs again.
bool is_joining(std::string_view function);
// What the words of all its statements say. The values are ordered: a text has the highest one of its statements.
enum class SqlEffect : std::uint8_t {
  kReads,    // surely: queries and transaction control that call no function that writes. It may run twice
  kCommits,  // the same with COMMIT or RELEASE. That writes only if an earlier text of its transaction has written
  kUnknown,  // only SQLite can tell
  kWrites,   // to the database or to the shared state
};
SqlEffect effect_of(std::string_view sql);
// Whether its words name a pragma or a table of SQLite. Those answer for an empty database too, where other tables are an error.
bool may_read_schema(const std::string& sql);
// Whether the first statement is PRAGMA optimize.
bool is_optimize(std::string_view sql);
// A condition with one parameter, for which SQLite can use the index that this CREATE INDEX defines.
std::string lookup_in_index(std::string_view definition);
// If the first statement is the PRAGMA foreign_keys that a dump has for the shell that reads it, the text behind it; else `sql`.
std::string_view without_dump_pragma(std::string_view sql);
// Whether one of its statements begins with BEGIN, COMMIT, ROLLBACK, SAVEPOINT or RELEASE. END does not count: it also ends a trigger.
bool has_transaction_control(std::string_view sql);
// In small letters: all functions that its CHECK constraints call, and other words. It knows nothing of quotes and comments, so none can hide a call.
std::vector<std::string> calls_in_checks(std::string_view sql);

}  // namespace exec
