// What code may want to know about an Error besides its Code. The message is for people: no decision depends on its words.
// Value types, any thread.
#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"

namespace base {

struct ErrorFacts {
  bool cancelled = false;          // by hql_cancel()
  bool unanswered = false;         // the node is connected, but gave no answer in time
  std::size_t line = 0;            // of the script or the file, from 1; 0: none
  std::size_t byte = 0;            // of a syntax error, from 1; 0: none
  std::string key = {};            // of the configuration; the message begins with it
  std::string cause = {};          // the message without its advice; set by advised_error()
  bool states_outcome = false;     // the message already says that nothing was changed
  bool malformed_request = false;  // another node could not decode a forwarded request
  bool majority_is_full = false;   // so another leader would refuse the transaction too
};

const ErrorFacts& facts_of(const Error& error);
// Replaces the facts that `error` has.
[[gnu::cold]] Error with_facts(Error error, ErrorFacts facts);
// The message is `key` and then `rest`, such as ": it is missing".
[[gnu::cold]] Error key_error(Code code, const std::string& key, const std::string& rest);
// The message is "<cause>; <advice>".
[[gnu::cold]] Error advised_error(Code code, const std::string& cause, const std::string& advice);

}  // namespace base
