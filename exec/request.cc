// Codec of requests and answers (docs/internals/formats.md, "Requests").
#include "exec/request.h"

#include <algorithm>

#include "base/checksum.h"
#include "base/error_facts.h"
#include "base/text/json.h"
#include "node/forward/executor.h"

namespace exec {
namespace {

constexpr std::uint8_t kVersion = 1;
constexpr std::size_t kFlagsAt = 6;
constexpr std::uint8_t kForeignKeys = 1;
constexpr std::uint8_t kFenced = 2;
constexpr std::uint8_t kNamed = 4;
constexpr std::uint8_t kOwnDatabase = 8;
constexpr std::uint8_t kOnce = 16;
constexpr std::uint8_t kWithTables = 32;
constexpr std::uint8_t kMoreFences = 64;   // their number comes before the first
constexpr std::uint8_t kReferences = 128;  // the last free bit

// base::restore_facts() knows these words.
base::Error malformed(const char* what) {
  return base::make_error(base::Code::kCorrupt,
                          std::string("a forwarded ") + what + " is malformed; do all nodes run the same version?");
}

bool has_names(const Request& request) {
  for (const Statement& statement : request.statements)
    for (const std::string& name : statement.names)
      if (!name.empty()) return true;
  return false;
}

// One statement. With `named`, each value has a name before it. A statement without names has none but empty ones.
bool get_statement(base::Reader& in, bool named, Statement& statement) {
  statement.sql = in.text();
  const std::uint64_t params = in.varint();
  if (params > kParameterCountMax) return false;
  bool any = false;
  for (std::uint64_t p = 0; p < params && in.ok(); ++p) {
    if (named) {
      statement.names.push_back(in.text());
      any = any || !statement.names.back().empty();
    }
    statement.params.push_back(get_value(in));
  }
  if (!any) statement.names.clear();
  return true;
}

void put_references(base::Writer& out, const Statement& statement) {
  out.varint(statement.references.size());
  for (const Reference& reference : statement.references) {
    out.varint(reference.parameter);
    out.varint(reference.statement);
    if (const auto* const name = std::get_if<std::string>(&reference.column))
      put_value(out, *name);
    else
      put_value(out, static_cast<std::int64_t>(std::get<std::size_t>(reference.column)));
  }
}

bool get_references(base::Reader& in, Statement& statement) {
  for (std::uint64_t left = in.varint(); left > 0 && in.ok(); --left) {
    const std::uint64_t parameter = in.varint();
    const auto earlier = static_cast<std::int64_t>(in.varint());
    auto reference = make_reference(parameter, earlier, get_value(in));
    if (!reference || parameter >= statement.params.size() || !base::is_null(statement.params[parameter])) return false;
    if (!statement.references.empty() && parameter <= statement.references.back().parameter) return false;
    statement.references.push_back(std::move(*reference));
  }
  return true;
}

}  // namespace

std::optional<Reference> make_reference(std::size_t parameter, const Value& statement, const Value& column) {
  const auto* const earlier = std::get_if<std::int64_t>(&statement);
  if (earlier == nullptr || *earlier < 0) return std::nullopt;
  if (const auto* const name = std::get_if<std::string>(&column))
    return Reference{parameter, static_cast<std::size_t>(*earlier), *name};
  const auto* const index = std::get_if<std::int64_t>(&column);
  if (index == nullptr || *index < 0) return std::nullopt;
  return Reference{parameter, static_cast<std::size_t>(*earlier), static_cast<std::size_t>(*index)};
}

bool has_references(const std::vector<Statement>& statements) {
  return std::any_of(statements.begin(), statements.end(),
                     [](const Statement& each) { return !each.references.empty(); });
}

base::Error explain_refused_references(base::Error error) {
  if (!base::facts_of(error).malformed_request) return error;
  return base::make_error(base::Code::kRefused,
                          "the leader or the asked node runs a release that knows no references to earlier statements; "
                          "upgrade it; nothing was changed");
}

base::Bytes encode(const Request& request) {
  const bool refers = has_references(request.statements);
  const bool named = has_names(request);
  base::Writer out;
  out.u8(kVersion);
  out.u8(static_cast<std::uint8_t>(request.kind));
  out.u32(request.timeout_ms);
  out.u8(static_cast<std::uint8_t>(
      (request.foreign_keys != 0 ? kForeignKeys : 0) | (request.fences.empty() ? 0 : kFenced) |
      (request.fences.size() > 1 ? kMoreFences : 0) | (named ? kNamed : 0) | (request.own_database ? kOwnDatabase : 0) |
      (request.once.empty() ? 0 : kOnce) | (request.column_names == ColumnNames::kWithTable ? kWithTables : 0) |
      (refers ? kReferences : 0)));
  if (request.fences.size() > 1) out.u8(static_cast<std::uint8_t>(request.fences.size() - 1));
  for (const cache::Fence& fence : request.fences) {
    out.text(fence.key);
    out.u64(fence.token);
  }
  if (!request.once.empty()) out.text(request.once);
  out.varint(request.statements.size());
  for (const auto& statement : request.statements) {
    out.text(statement.sql);
    out.varint(statement.params.size());
    for (std::size_t i = 0; i < statement.params.size(); ++i) {
      if (named) out.text(i < statement.names.size() ? std::string_view(statement.names[i]) : std::string_view());
      put_value(out, statement.params[i]);
    }
    if (refers) put_references(out, statement);
  }
  return out.take();
}

namespace {

// Reads what comes before the statements, and returns the flags.
base::Result<std::uint8_t> decode_head(base::Reader& in, Request& request) {
  if (in.u8() != kVersion) return malformed("request");
  const std::uint8_t kind = in.u8();
  if (kind < 1 || kind > 7) return malformed("request");
  request.kind = static_cast<RequestKind>(kind);
  request.timeout_ms = in.u32();
  const std::uint8_t flags = in.u8();
  request.foreign_keys = flags & kForeignKeys;
  request.own_database = (flags & kOwnDatabase) != 0;
  if ((flags & kWithTables) != 0) request.column_names = ColumnNames::kWithTable;
  const std::size_t more_fences = (flags & kMoreFences) != 0 ? in.u8() : 0;
  if ((flags & kMoreFences) != 0 && (more_fences == 0 || (flags & kFenced) == 0)) return malformed("request");
  request.fences.resize((flags & kFenced) != 0 ? 1 + more_fences : 0);
  for (cache::Fence& fence : request.fences) fence = {in.text(), in.u64()};
  if ((flags & kOnce) != 0) request.once = in.text();
  if ((flags & kOnce) != 0 && (request.once.empty() || request.once.size() > kOnceSizeMax)) return malformed("request");
  return flags;
}

}  // namespace

bool has_fence(base::ByteView request, std::string_view lock) {
  if (!wants_own_batch(request)) return false;
  base::Reader in(request);
  Request head;
  const auto names_lock = [lock](const cache::Fence& fence) { return fence.key == lock; };
  return decode_head(in, head) && std::any_of(head.fences.begin(), head.fences.end(), names_lock);
}

std::string first_sql(base::ByteView request, std::size_t size_max) {
  base::Reader in(request);
  Request head;
  if (!decode_head(in, head) || in.varint() == 0) return "";
  return std::string(base::text_of(in.blob()).substr(0, size_max));
}

base::Result<Request> decode_request(base::ByteView bytes) {
  base::Reader in(bytes);
  Request request;
  HQL_ASSIGN(flags, decode_head(in, request));
  const std::uint64_t statements = in.varint();
  if (statements > kStatementCountMax)
    return base::make_error(base::Code::kTooLarge,
                            "a request may hold at most " + std::to_string(kStatementCountMax) + " statements");
  std::size_t values = 0;
  for (std::uint64_t i = 0; i < statements && in.ok(); ++i) {
    Statement statement;
    if (!get_statement(in, (flags & kNamed) != 0, statement)) return malformed("request");
    if ((flags & kReferences) != 0 && !get_references(in, statement)) return malformed("request");
    values += statement.params.size() + 2 * statement.references.size();
    if (values > base::kJsonValueCountMax)  // a NULL has one byte here, and 40 in memory
      return base::make_error(base::Code::kTooLarge,
                              "a request may hold at most " + std::to_string(base::kJsonValueCountMax) + " values");
    request.statements.push_back(std::move(statement));
  }
  if (!in.at_end() || request.statements.empty()) return malformed("request");
  if ((flags & kNamed) != 0 && !has_names(request)) return malformed("request");  // one request has one encoding
  if ((flags & kReferences) != 0 && !has_references(request.statements)) return malformed("request");
  return request;
}

base::Bytes encode(const Answer& answer) {
  base::Writer out;
  out.u8(kVersion);
  out.u64(static_cast<std::uint64_t>(answer.rows_changed));
  out.u64(static_cast<std::uint64_t>(answer.last_rowid));
  out.text(answer.json);
  return out.take();
}

base::Result<Answer> decode_answer(base::ByteView bytes) {
  base::Reader in(bytes);
  if (in.u8() != kVersion) return malformed("answer");
  Answer answer;
  answer.rows_changed = static_cast<std::int64_t>(in.u64());
  answer.last_rowid = static_cast<std::int64_t>(in.u64());
  answer.json = in.text();
  if (!in.at_end()) return malformed("answer");
  return answer;
}

bool wants_own_batch(base::ByteView request) {
  return request.size() > kFlagsAt && (std::to_integer<std::uint8_t>(request[kFlagsAt]) & kFenced) != 0;
}

base::Micros time_limit(const Request& request, std::int64_t statement_timeout_ms) {
  return request.timeout_ms != 0 ? base::Micros{request.timeout_ms} * base::kMillisecond / 10 * 9
                                 : statement_timeout_ms * base::kMillisecond;
}

std::uint64_t fingerprint(const Request& request) {
  Request same = request;
  same.timeout_ms = 0;
  same.once.clear();
  same.fences.clear();
  return base::xxh3(encode(same));
}

bool returns_rows(const Request& request) { return request.kind != RequestKind::kExecute; }

std::string answer_key(base::DatabaseId db, const Request& request) {
  return std::to_string(db.value) + " " + request.once;
}

base::Bytes answer_to_keep(const Request& request, Answer answer) {
  constexpr std::size_t kKeptMax = std::size_t{64} << 10;
  if (answer.json.size() > kKeptMax) answer.json.clear();
  base::Writer out;
  out.u64(fingerprint(request));
  out.raw(encode(answer));
  return out.take();
}

std::optional<base::ByteView> answer_kept_in(base::ByteView kept, const Request& request) {
  constexpr std::size_t kFingerprintSize = 8;
  if (kept.size() <= kFingerprintSize || base::load_u64(kept.data()) != fingerprint(request)) return std::nullopt;
  return kept.subspan(kFingerprintSize);
}

base::Error without_results(RequestKind kind, const Answer& answer, const std::string& why) {
  const std::int64_t mark = kind >= RequestKind::kTransaction ? answer.last_rowid : 0;
  if (mark == node::kRolledBack)
    return {base::Code::kSql,
            "a statement failed, so the request was rolled back and nothing was changed; its error is not available: " +
                why,
            base::code_info(base::Code::kSql).sqlite};
  if (mark == node::kPartlyRolledBack)
    return base::make_error(
        base::Code::kUnknownOutcome,
        "the request has run, and some of its statements failed or were rolled back; read the data to "
        "find out which, because its results are not available: " +
            why);
  return base::make_error(base::Code::kCommitted, "committed, but what it returned is not available: " + why);
}

}  // namespace exec
