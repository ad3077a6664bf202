// Reads the body without a tree of it in memory: the parser calls BodyReader for each part.
#include "server/api/rqlite/sql_body.h"

#include <cstdint>
#include <string_view>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/blob_literal.h"
#include "base/text/json_scan.h"
#include "base/text/msgpack_scan.h"

namespace http {
namespace {

using exec::Value;

// Where it is: outside, in the list of statements, in one statement, in its object of names, in a blob, in a reference.
enum class Place : std::uint8_t { kOutside, kList, kStatement, kNames, kBlob, kReference };

// The functions are those of base::MsgpackHandler; false ends the parsing.
class BodyReader final : public base::MsgpackHandler {
 public:
  explicit BodyReader(Format format) : format_(format) {}

  base::Status read(const std::string& body) {
    return format_ == Format::kJsonText ? base::scan_json(body, "body", *this)
                                        : base::scan_msgpack(body, "body", *this);
  }

  // Blank ones count too.
  [[nodiscard]] bool has_too_many_statements() const { return count_ > exec::kStatementCountMax; }

  std::vector<exec::Statement> statements;
  std::string trouble;

  bool null() override { return value(Value(std::monostate{})); }
  bool boolean(bool it) override {
    return place_ == Place::kReference ? wrong_reference() : value(Value(std::int64_t{it ? 1 : 0}));
  }
  bool number_integer(std::int64_t it) override { return value(Value(it)); }
  bool number_unsigned(std::uint64_t it) override {
    // As in rqlite, a number that no 64-bit integer holds becomes a REAL.
    if (it > INT64_MAX) return value(Value(static_cast<double>(it)));
    return value(Value(static_cast<std::int64_t>(it)));
  }
  bool number_float(double it) override { return value(Value(it)); }
  bool string(std::string& it) override {
    if (place_ == Place::kList) {
      current_ = {std::move(it), {}};
      return keep();
    }
    if (place_ != Place::kStatement || has_sql_) return value(Value(std::move(it)));
    current_.sql = std::move(it);
    has_sql_ = true;
    return true;
  }
  bool binary(std::string_view it) override { return value(Value(exec::Blob{base::copy_of(base::view_of(it))})); }
  bool start_object() override {
    if (place_ == Place::kNames) {
      place_ = Place::kReference;
      return true;
    }
    if (place_ != Place::kStatement || !has_sql_) return wrong("an object");
    place_ = Place::kNames;
    values_before_names_ = values_;
    return true;
  }
  bool key(std::string& it) override {
    (place_ == Place::kReference ? field_ : name_) = std::move(it);
    return true;
  }
  bool end_object() override {
    if (place_ == Place::kReference) return end_reference();
    place_ = Place::kStatement;
    name_.clear();
    return values_ > values_before_names_ || count_value();  // an empty object counts as one
  }
  bool start_array() override {
    switch (place_) {
      case Place::kOutside:
        place_ = Place::kList;
        return true;
      case Place::kList:
        place_ = Place::kStatement;
        has_sql_ = false;
        current_ = {};
        return true;
      case Place::kStatement:
      case Place::kNames:
        if (!has_sql_) return wrong("an array");
        around_ = std::exchange(place_, Place::kBlob);
        blob_.bytes.clear();
        return true;
      case Place::kBlob:
        return wrong("an array in an array");
      case Place::kReference:
        return wrong_reference();
    }
    return false;
  }
  bool end_array() override {
    if (place_ == Place::kBlob) {
      place_ = around_;
      return value(Value(std::move(blob_)));
    }
    if (place_ == Place::kList) {
      place_ = Place::kOutside;
      return true;
    }
    if (!has_sql_) return wrong("an empty array");
    place_ = Place::kList;
    return keep();
  }

 private:
  bool wrong(const std::string& what) {
    trouble = "statement [" + std::to_string(count_) + "] has " + what +
              " where it may not be; expected is [\"sql\", [\"sql\", value, ...], [\"sql\", {\"name\": value}], ...]";
    return false;
  }
  bool wrong_reference() {
    trouble = "statement [" + std::to_string(count_) + "] has an object as a value; " +
              R"(expected is a reference, {"statement": index, "column": index or "name"}; indexes count from 0)";
    return false;
  }
  bool reference_field(Value it) {
    Value* const field = field_ == "statement" ? &statement_ : field_ == "column" ? &column_ : nullptr;
    if (field == nullptr || !base::is_null(*field)) return wrong_reference();
    *field = std::move(it);
    return count_value();
  }
  bool end_reference() {
    auto reference =
        exec::make_reference(current_.params.size(), std::exchange(statement_, {}), std::exchange(column_, {}));
    if (!reference) return wrong_reference();
    if (count_ != statements.size()) {
      trouble = "statement [" + std::to_string(count_) +
                "] has a reference after an empty statement, which has no result to count; remove the empty one";
      return false;
    }
    current_.references.push_back(std::move(*reference));
    place_ = Place::kNames;
    return value({});
  }
  bool count_value() {
    if (++values_ <= kValuesMax) return true;
    trouble = "a request may hold at most " + std::to_string(kValuesMax) + " values; send several";
    return false;
  }
  bool value(Value it) {
    if (place_ == Place::kReference) return reference_field(std::move(it));
    if (place_ == Place::kBlob) {
      const auto* const byte = std::get_if<std::int64_t>(&it);
      if (byte == nullptr || *byte < 0 || *byte > 255) return wrong("an array of other things than bytes");
      blob_.bytes.push_back(static_cast<std::byte>(*byte));
      return true;
    }
    if ((place_ != Place::kStatement && place_ != Place::kNames) || !has_sql_) return wrong("a value");
    if (current_.params.size() >= exec::kParameterCountMax) return wrong("too many parameters");
    if (!count_value()) return false;
    if (place_ == Place::kNames) current_.names.resize(current_.params.size());
    if (place_ == Place::kNames || !current_.names.empty()) current_.names.push_back(name_);
    current_.params.push_back(std::move(it));
    return true;
  }
  bool keep() {
    ++count_;
    if (current_.sql.find_first_not_of(" \t\r\n;") != std::string::npos) statements.push_back(std::move(current_));
    return !has_too_many_statements();
  }

  const Format format_;
  Place place_ = Place::kOutside;
  Place around_ = Place::kOutside;  // where the blob is
  bool has_sql_ = false;
  std::size_t count_ = 0;
  std::size_t values_ = 0;
  std::size_t values_before_names_ = 0;
  std::string name_;
  exec::Statement current_;
  exec::Blob blob_;
  // The reference that is being read.
  std::string field_;
  Value statement_;
  Value column_;
};

std::string_view trimmed(std::string_view text) {
  constexpr char kSpace[] = " \t\n\v\f\r";
  text = text.substr(0, text.find_last_not_of(kSpace) + 1);
  return text.empty() ? text : text.substr(text.find_first_not_of(kSpace));
}

// fetch() and other clients call every string text/plain, also JSON. No SQL begins with a bracket.
bool is_plain_sql(const Request& request) {
  constexpr std::string_view kPlain = "text/plain";
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (!base::starts_with_ignoring_case(request.header("content-type"), kPlain)) return false;
  const std::string_view body = request.body;
  return !trimmed(body.substr(body.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0)).starts_with('[');
}

void decode_blob_literals(exec::Statement& statement) {
  for (Value& value : statement.params)
    if (const auto* const text = std::get_if<std::string>(&value))
      if (exec::Blob blob; base::decode_blob_literal(trimmed(*text), blob.bytes)) value = std::move(blob);
}

}  // namespace

base::Result<std::vector<exec::Statement>> statements_in(const std::string& body, Format format) {
  BodyReader reader(format);
  const base::Status parsed = reader.read(body);
  if (reader.has_too_many_statements())
    return base::make_error(base::Code::kTooLarge,
                            "a request may hold at most " + std::to_string(exec::kStatementCountMax) + " statements");
  if (!parsed)
    return base::make_error(base::Code::kArgument, reader.trouble.empty() ? parsed.error().message : reader.trouble);
  return std::move(reader.statements);
}

base::Result<std::vector<exec::Statement>> statements_of(const Request& request, Format format) {
  std::vector<exec::Statement> statements;
  if (request.method == "GET") {
    statements.push_back({request.parameter("q"), {}});
    if (statements[0].sql.empty())
      return base::make_error(base::Code::kArgument, "the parameter q, the statement, is missing");
  } else if (is_plain_sql(request)) {
    if (!request.body.empty()) statements.push_back({request.body, {}});
  } else {
    HQL_ASSIGN(parsed, statements_in(request.body, format));
    statements = std::move(parsed);
    if (format == Format::kJsonText && !request.has("nohex"))
      for (exec::Statement& statement : statements) decode_blob_literals(statement);
  }
  return statements;
}

}  // namespace http
