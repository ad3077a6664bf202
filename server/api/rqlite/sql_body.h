// The statements in the body of a request: an array, in JSON or MessagePack, of "sql" and ["sql", parameter, ...]. A parameter is a value, or
// an object with values by name; an array of numbers from 0 to 255 is a blob. A value by name can also be an exec::Reference:
// {"statement": 0, "column": "id"}. Any thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "exec/request.h"
#include "server/api/sql/media_type.h"
#include "server/http/request.h"

namespace http {

// Of all statements of one request. Two bytes of JSON become some forty in memory.
inline constexpr std::size_t kValuesMax = 1'000'000;
// About what a parsed statement takes beside its texts, in bytes.
inline std::size_t parsed_size(const exec::Statement& statement) {
  return sizeof statement + statement.params.capacity() * sizeof(exec::Value) +
         statement.references.capacity() * sizeof(exec::Reference);
}

// Texts without SQL are left out, so there may be none. kArgument: says which statement is wrong, or where the syntax is.
base::Result<std::vector<exec::Statement>> statements_in(const std::string& body, Format format = Format::kJsonText);
// The same for a request, with what its address and headers add. GET has its text in `q`. A text/plain body is one text, unless it is a JSON array.
// In JSON, the parameter "x'00ff'" is a blob, unless the address has `nohex`.
base::Result<std::vector<exec::Statement>> statements_of(const Request& request, Format format);

}  // namespace http
