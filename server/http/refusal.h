// Why a request is not let in. Value type.
#pragma once

#include <map>
#include <string>

namespace http {

// For the header `WWW-Authenticate` of a 401.
inline constexpr char kBasic[] = "Basic realm=\"hiqlite\", charset=\"UTF-8\"";

struct Refusal {
  int status = 400;
  std::string why;  // what was wrong and what to do next
  std::map<std::string, std::string> headers;
};

}  // namespace http
