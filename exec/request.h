// The format of forwarded requests and of their answers:
// node::ExecuteRequest::body and ExecuteReply::body. The local socket uses it too.
// Value types, any thread. docs/internals/formats.md, "Requests", draws the bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/value.h"
#include "cache/joined.h"

namespace exec {

using base::Blob;
using base::Value;

// A parameter whose value is in the first row that an earlier statement of the request returned. All indexes count from 0.
struct Reference {
  using Column = std::variant<std::size_t, std::string>;  // an index or a name
  std::size_t parameter = 0;                              // in Statement::params, which has a NULL there
  std::size_t statement = 0;
  Column column;
  bool operator==(const Reference&) const = default;
};

struct Statement {
  std::string sql;            // one statement; kBatch: a whole script without parameters
  std::vector<Value> params;  // bound to ?1, ?2, ...
  // Empty, or one for each of `params`: bound to :name, @name or $name; "" is bound by its place.
  std::vector<std::string> names = {};
  std::vector<Reference> references = {};  // ordered by parameter
};

enum class RequestKind : std::uint8_t {
  kExecute = 1,      // one statement; answer: rows changed
  kReturning = 2,    // one statement; answer: JSON array of its rows (objects by column name)
  kTransaction = 3,  // all statements or none; answer: JSON array, one object per statement
  kBatch = 4,        // a script of statements, all or none; answer: JSON array, one object per statement
  // For the HTTP API. The answer has the results of exec/results.h. A request of one statement fails as kExecute does.
  kEach = 5,  // several statements; one that fails changes nothing, and the others count
  kAll = 6,   // several statements, all or none; the results end with the one that failed
  kDump = 7,  // /db/load of earlier releases: as kBatch, but PRAGMA foreign_keys has no effect, ROLLBACK is an error
};

// How the columns of results are named: "id", or "product.id". An expression has no table.
enum class ColumnNames : std::uint8_t { kPlain, kWithTable };

struct Request {
  RequestKind kind = RequestKind::kExecute;
  std::uint32_t timeout_ms = 0;   // 0: the leader's statement_timeout_ms
  std::uint8_t foreign_keys = 0;  // 1: enforce them (PRAGMA foreign_keys of the calling connection)
  std::vector<Statement> statements;
  // The request is refused (kFenced) unless each lock is held with its token when the log reaches the request. At most 256.
  std::vector<cache::Fence> fences;
  // Not empty: a request with this key that was applied to this database within the last hour is answered again, and not applied.
  std::string once;
  bool own_database = false;  // the statements see nothing of what all databases share (exec/sandbox/confine.h)
  ColumnNames column_names = ColumnNames::kPlain;  // for kEach and kAll
};

struct Answer {
  std::int64_t rows_changed = 0;
  std::int64_t last_rowid = 0;  // or, from kTransaction on, a mark: node::kRolledBack, node::kPartlyRolledBack
  // For kReturning, kTransaction, kBatch; results for kEach and kAll. Empty when it was too large for the log entry.
  std::string json;
};

inline constexpr std::size_t kStatementCountMax = 100'000;
inline constexpr std::size_t kParameterCountMax = 32'766;  // SQLITE_MAX_VARIABLE_NUMBER

base::Bytes encode(const Request& request);
base::Result<Request> decode_request(base::ByteView bytes);  // kCorrupt, kTooLarge; hostile input (R18)
base::Bytes encode(const Answer& answer);
base::Result<Answer> decode_answer(base::ByteView bytes);

// Nothing unless `statement` is an index, and `column` an index or a name.
std::optional<Reference> make_reference(std::size_t parameter, const Value& statement, const Value& column);
bool has_references(const std::vector<Statement>& statements);
// A node of an earlier release calls a request with references malformed. Returns the real cause for that error, and any other as it is.
base::Error explain_refused_references(base::Error error);

// Whether the encoded request has a fence: its transaction is for it alone. Reads only its beginning; hostile input (R18).
bool wants_own_batch(base::ByteView request);
// Whether one of those fences names this lock.
bool has_fence(base::ByteView request, std::string_view lock);
// The beginning of the first SQL text of an encoded request, without decoding its values. Hostile input (R18).
std::string first_sql(base::ByteView request, std::size_t size_max);
// How long its statements may run together. They end a little earlier than their caller gives up, so that the caller still gets the reason.
base::Micros time_limit(const Request& request, std::int64_t statement_timeout_ms);
// Equal for requests that do the same, whatever time they have.
std::uint64_t fingerprint(const Request& request);
inline constexpr std::size_t kOnceSizeMax = 256;
// The answer to a request with an idempotency key is kept under this key (cache/answers.h), as
//   u64 fingerprint of the request | the answer; without what it returned when that is long
std::string answer_key(base::DatabaseId db, const Request& request);
base::Bytes answer_to_keep(const Request& request, Answer answer);
// The encoded answer, a view of `kept`. Nothing: it is that of another request.
std::optional<base::ByteView> answer_kept_in(base::ByteView kept, const Request& request);
// Whether an answer to the request contains rows.
bool returns_rows(const Request& request);
// The error for a caller who cannot get the results of a request that has run. `why` they are not available, for people.
// kCommitted only when no statement failed or rolled back; kSql when nothing was written; else kUnknownOutcome.
base::Error without_results(RequestKind kind, const Answer& answer, const std::string& why);
// Why an answer has no results. `rows_lost`: as in node::ExecuteReply; else the answer was kept under an idempotency key.
inline std::string why_lost(bool rows_lost) {
  return rows_lost ? "the leader that ran it has gone" : "it was too large to be kept for a repeat";
}

}  // namespace exec
