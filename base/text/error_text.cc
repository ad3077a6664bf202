// See error_text.h.
#include "base/text/error_text.h"

#include <utility>

#include "base/error_facts.h"

namespace base {

Error restore_facts(Error error) {
  if (error.message.empty()) return error;  // replies carry an empty error when all went well
  const auto says = [&error](const char* words) { return error.message.find(words) != std::string::npos; };
  ErrorFacts facts = facts_of(error);
  facts.cancelled |= error.code == Code::kInterrupted && says("hql_cancel()");
  facts.states_outcome |= says("nothing was") || says("not applied");
  facts.malformed_request |=
      error.code == Code::kCorrupt && error.message.starts_with("a forwarded request is malformed");
  return with_facts(std::move(error), std::move(facts));
}

Error restore_code(const Error& error) {
  for (int i = 0; error.code == Code::kSql && i < code_count(); ++i) {
    const std::string start = to_string(make_error(code_at(i), ""));
    if (extended_code(code_at(i)) == error.sqlite_code && error.message.starts_with(start))
      return restore_facts(make_error(code_at(i), error.message.substr(start.size())));
  }
  return error;
}

std::string lock_holder_in(const std::string& message) {
  const std::size_t at = message.find("; the write lock is held by ");
  return at != std::string::npos ? message.substr(at) : "";
}

}  // namespace base
