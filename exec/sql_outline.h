// What can be said of an SQL text without compiling it. Any text is taken, also one that is no SQL. Any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace exec {

// Its beginning as others may see it, in a status or a log: one short line, without comments, and with "?" for each text and number.
std::string outline_of(std::string_view sql);
// How many statements it has, at least 1. Those in the body of a trigger count too.
std::size_t count_statements(std::string_view sql);
// Whether its first statement begins with that word, which is given in capital letters.
bool begins_with_word(std::string_view sql, std::string_view word);
// The first `count` tokens of its first statement, in capital letters, with one space between them. A long token is cut off.
std::string first_words(std::string_view sql, std::size_t count);
// Whether one of its statements begins with BEGIN, COMMIT, ROLLBACK, SAVEPOINT or RELEASE. END does not count: it also ends a trigger.
bool has_transaction_control(std::string_view sql);
// In small letters: all functions that its CHECK constraints call, and other words. It knows nothing of quotes and comments, so none can hide a call.
std::vector<std::string> calls_in_checks(std::string_view sql);

}  // namespace exec
