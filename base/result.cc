// How an Error reads to a user (base/result.h). Any thread.
#include "base/result.h"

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

void detail::construct_error(Error* place, const Error& error) { ::new (place) Error(error); }
void detail::construct_error(Error* place, Error&& error) noexcept { ::new (place) Error(std::move(error)); }
void detail::destroy_error(Error* error) noexcept { error->~Error(); }

}  // namespace base
