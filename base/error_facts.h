// What code may want to know about an Error besides its Code. The message is for people: no decision depends on its words.
// Value types, any thread.
#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"

namespace base {

struct ErrorFacts {
  bool cancelled = false;   // by hql_cancel()
  bool unanswered = false;  // the node is connected, but gave no answer in time
  std::size_t line = 0;     // of the script or the file, from 1; 0: none
};

const ErrorFacts& facts_of(const Error& error);
// Replaces the facts that `error` has.
[[gnu::cold]] Error with_facts(Error error, ErrorFacts facts);

}  // namespace base
