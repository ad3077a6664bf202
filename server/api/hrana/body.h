// What a client of libSQL asks for: the JSON body of a request of Hrana over HTTP (docs/reference/http.md, "libSQL"). Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "exec/request.h"

namespace http::hrana {

// Whether a step of a batch runs, as the steps before it went.
struct Condition {
  enum class Kind : std::uint8_t { kOk, kError, kNot, kAnd, kOr, kAutocommit };
  Kind kind = Kind::kOk;
  std::size_t step = 0;          // kOk, kError: an earlier step, from 0
  std::vector<Condition> parts;  // kNot: one; kAnd, kOr: any number
};

struct Statement {
  exec::Statement source;              // its SQL, unless `sql_id` is given, and its values
  std::optional<std::int32_t> sql_id;  // the stream has the SQL under this number
  bool wants_rows = true;
};

struct Step {
  std::optional<Condition> condition;
  Statement statement;
};

struct StreamRequest {
  enum class Kind : std::uint8_t {
    kClose,
    kExecute,
    kBatch,
    kSequence,  // a script; its rows are not wanted
    kDescribe,
    kStoreSql,  // both the SQL and its number
    kCloseSql,
    kGetAutocommit,
  };
  Kind kind = Kind::kClose;
  std::vector<Step> steps;  // kBatch: any number. The others that have SQL: one, without a condition
};

struct Body {
  std::string baton;  // "": a new stream
  std::vector<StreamRequest> requests;
};

// As the clients write it: "execute", "get_autocommit", ...
std::string_view name_of(StreamRequest::Kind kind);

// A body has `requests`; or one `stmt` or `batch`, which is read as one request of that kind. Members that are not known are ignored.
// kArgument: says what is wrong, and in which request and step. kTooLarge.
base::Result<Body> read_body(const std::string& json);

}  // namespace http::hrana
