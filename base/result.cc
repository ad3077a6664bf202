// How an Error reads to a user (base/result.h). Any thread.
#include "base/result.h"

#include <memory>

#include "base/error_facts.h"

namespace base {

std::string to_string(const Error& error) {
  if (error.code == Code::kSql) return error.message;
  std::string text = "hiqlite: HQL_";
  text += code_info(error.code).name;
  text += ": ";
  text += error.message;
  return text;
}

Error make_error(Code code, std::string message) { return Error{code, std::move(message), 0}; }
Error make_error(Code code, const char* message) { return Error{code, message, 0}; }

const ErrorFacts& facts_of(const Error& error) {
  static const auto* const none = new ErrorFacts;  // never destroyed (R2)
  return error.facts ? *error.facts : *none;
}

Error with_facts(Error error, ErrorFacts facts) {
  error.facts = std::make_shared<const ErrorFacts>(std::move(facts));
  return error;
}

Error key_error(Code code, const std::string& key, const std::string& rest) {
  return with_facts(make_error(code, key + rest), {.key = key});
}

Error advised_error(Code code, const std::string& cause, const std::string& advice) {
  return with_facts(make_error(code, cause + "; " + advice), {.cause = cause});
}

void detail::construct_error(Error* place, const Error& error) { ::new (place) Error(error); }
void detail::construct_error(Error* place, Error&& error) noexcept { ::new (place) Error(std::move(error)); }
void detail::destroy_error(Error* error) noexcept { error->~Error(); }

}  // namespace base
