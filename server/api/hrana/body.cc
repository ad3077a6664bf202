// Reads the body without a tree of it in memory: the parser calls Reader for each part. kWays says which object or array may be where.
#include "server/api/hrana/body.h"

#include <utility>

#include "base/text/base64.h"
#include "base/text/integer.h"
#include "base/text/json_scan.h"
#include "base/text/json_writer.h"
#include "server/api/rqlite/sql_body.h"

namespace http::hrana {
namespace {

using exec::Value;
using Kind = StreamRequest::Kind;

constexpr std::size_t kRequestsMax = 10'000;
constexpr std::size_t kConditionDepthMax = 64;

constexpr std::pair<std::string_view, Kind> kKinds[] = {
    {"close", Kind::kClose},        {"execute", Kind::kExecute},
    {"batch", Kind::kBatch},        {"sequence", Kind::kSequence},
    {"describe", Kind::kDescribe},  {"store_sql", Kind::kStoreSql},
    {"close_sql", Kind::kCloseSql}, {"get_autocommit", Kind::kGetAutocommit}};
constexpr std::pair<std::string_view, Condition::Kind> kConditions[] = {
    {"ok", Condition::Kind::kOk},   {"error", Condition::Kind::kError},
    {"not", Condition::Kind::kNot}, {"and", Condition::Kind::kAnd},
    {"or", Condition::Kind::kOr},   {"is_autocommit", Condition::Kind::kAutocommit}};

// An object or an array that is being read.
enum class Place : std::uint8_t {
  kBody,
  kRequests,
  kRequest,
  kBatch,
  kSteps,
  kStep,
  kCondition,
  kParts,  // of a condition
  kStatement,
  kValues,
  kNamedValues,
  kNamedValue,
  kValue,
};

struct Way {
  Place from;
  std::string_view member;  // "": an element of the array
  char opens;
  Place to;
};
constexpr Way kWays[] = {
    {Place::kBody, "requests", '[', Place::kRequests},
    {Place::kBody, "stmt", '{', Place::kStatement},
    {Place::kBody, "batch", '{', Place::kBatch},
    {Place::kRequests, "", '{', Place::kRequest},
    {Place::kRequest, "stmt", '{', Place::kStatement},
    {Place::kRequest, "batch", '{', Place::kBatch},
    {Place::kBatch, "steps", '[', Place::kSteps},
    {Place::kSteps, "", '{', Place::kStep},
    {Place::kStep, "condition", '{', Place::kCondition},
    {Place::kStep, "stmt", '{', Place::kStatement},
    {Place::kCondition, "cond", '{', Place::kCondition},
    {Place::kCondition, "conds", '[', Place::kParts},
    {Place::kParts, "", '{', Place::kCondition},
    {Place::kStatement, "args", '[', Place::kValues},
    {Place::kStatement, "named_args", '[', Place::kNamedValues},
    {Place::kValues, "", '{', Place::kValue},
    {Place::kNamedValues, "", '{', Place::kNamedValue},
    {Place::kNamedValue, "value", '{', Place::kValue},
};

bool is_array(Place place) {
  return place == Place::kRequests || place == Place::kSteps || place == Place::kParts || place == Place::kValues ||
         place == Place::kNamedValues;
}

template <class Found, std::size_t Count>
std::optional<Found> find(const std::pair<std::string_view, Found> (&names)[Count], std::string_view name) {
  for (const auto& [known, found] : names)
    if (known == name) return found;
  return std::nullopt;
}

// For an error message.
std::string quoted_start(std::string_view text) {
  constexpr std::size_t kQuotedMax = 100;
  return std::string("\"")
      .append(base::whole_characters(text, kQuotedMax))
      .append(text.size() > kQuotedMax ? "...\"" : "\"");
}

// A value as it comes: its members can stand in any order.
struct Written {
  std::string type;
  Value value;
  std::optional<std::string> base64;
};

std::optional<Value> value_of(Written written) {
  if (written.type == "null") return Value(std::monostate{});
  if (written.type == "blob") {
    if (!written.base64) return std::nullopt;
    std::string& text = *written.base64;
    while (text.size() % 4 != 0) text += '=';  // clients leave the padding out
    exec::Blob blob;
    if (!base::decode_base64(text, blob.bytes)) return std::nullopt;
    return Value(std::move(blob));
  }
  const auto* const number = std::get_if<std::int64_t>(&written.value);
  auto* const text = std::get_if<std::string>(&written.value);
  if (written.type == "integer") {
    if (number != nullptr) return written.value;
    const auto read = text == nullptr ? std::nullopt : base::parse_integer<std::int64_t>(*text);
    return read ? std::optional(Value(*read)) : std::nullopt;
  }
  if (written.type == "float") {
    if (number != nullptr) return Value(static_cast<double>(*number));
    return std::holds_alternative<double>(written.value) ? std::optional(written.value) : std::nullopt;
  }
  if (written.type != "text" || text == nullptr) return std::nullopt;
  return Value(std::move(*text));
}

// The functions without a comment are those of base::JsonHandler; false ends the parsing.
class Reader final : public base::JsonHandler {
 public:
  Body body;
  std::string trouble;

  bool null() override {
    if (ignored_ > 0) return count_value();
    return (!places_.empty() && !is_array(places_.back())) || wrong("null");
  }
  bool boolean(bool it) override { return scalar(Value(std::int64_t{it ? 1 : 0})); }
  // Only numbers with a minus sign come here, and Go writes the float -0.0 as -0.
  bool number_integer(std::int64_t it) override { return scalar(it == 0 ? Value(-0.0) : Value(it)); }
  bool number_unsigned(std::uint64_t it) override {
    if (it > INT64_MAX) return scalar(Value(static_cast<double>(it)));
    return scalar(Value(static_cast<std::int64_t>(it)));
  }
  bool number_float(double it) override { return scalar(Value(it)); }
  bool string(std::string& it) override { return scalar(Value(std::move(it))); }
  bool key(std::string& it) override {
    if (ignored_ == 0) key_ = std::move(it);
    return true;
  }
  bool start_object() override { return open('{'); }
  bool start_array() override { return open('['); }
  bool end_object() override { return close(); }
  bool end_array() override { return close(); }

 private:
  struct OpenCondition {
    Condition condition;
    bool has_kind = false;
    bool has_step = false;
  };

  bool wrong(const std::string& what) {
    trouble = "requests[" + std::to_string(body.requests.size()) + "]";
    if (!steps_.empty()) trouble += ", step " + std::to_string(steps_.size());
    trouble += ": " + what + " is not what Hrana has there";
    if (!key_.empty()) trouble += " (" + quoted_start(key_) + ")";
    return false;
  }

  // The content of unknown members counts too.
  bool count_value() {
    return ++value_count_ <= kValuesMax || wrong("one more value or condition than " + std::to_string(kValuesMax));
  }

  bool open(char bracket) {
    if (ignored_ > 0) {
      ++ignored_;
      return count_value();
    }
    if (places_.empty()) {
      if (bracket != '{') return wrong("an array");
      places_.push_back(Place::kBody);
      return true;
    }
    const Place from = places_.back();
    const std::string_view member = is_array(from) ? std::string_view() : std::string_view(key_);
    for (const Way& way : kWays) {
      if (way.from != from || way.member != member) continue;
      return way.opens == bracket ? enter(way.to) : wrong(bracket == '{' ? "an object" : "an array");
    }
    if (is_array(from)) return wrong("an array");
    ignored_ = 1;
    return count_value();
  }

  bool enter(Place place) {
    if (place == Place::kRequest) kind_.reset();
    if (place == Place::kRequest || place == Place::kStep || place == Place::kStatement) {
      // The condition may stand before the statement.
      step_.statement = {};
      has_sql_ = false;
      named_.clear();
    }
    if (place == Place::kStep) step_.condition.reset();
    if (place == Place::kBatch) steps_.clear();
    if (place == Place::kNamedValue) named_.emplace_back();
    // A name counts instead of its value, which may be missing.
    const bool counts = place == Place::kValue ? places_.back() == Place::kValues
                                               : place == Place::kNamedValue || place == Place::kCondition;
    if (counts && !count_value()) return false;
    if (named_.size() > exec::kParameterCountMax) return wrong("so many values");
    if (place == Place::kValue) written_ = {};
    if (place == Place::kCondition) {
      if (conditions_.size() >= kConditionDepthMax) return wrong("a condition that is so deep");
      conditions_.emplace_back();
    }
    places_.push_back(place);
    key_.clear();
    return true;
  }

  bool close() {
    if (ignored_ > 0) {
      --ignored_;
      return true;
    }
    const Place place = places_.back();
    places_.pop_back();
    switch (place) {
      case Place::kValue:
        return end_value();
      case Place::kCondition:
        return end_condition();
      case Place::kStatement:
        return end_statement();
      case Place::kNamedValue:
        return !named_.back().first.empty() || wrong("a value without a name");
      case Place::kStep:
        if (!has_sql_ && !step_.statement.sql_id) return wrong("a step without \"stmt\"");
        if (++step_count_ > exec::kStatementCountMax) return wrong("a batch of so many steps");
        steps_.push_back(std::exchange(step_, {}));
        return true;
      case Place::kBatch:
        return places_.back() != Place::kBody || add({Kind::kBatch, std::exchange(steps_, {})});
      case Place::kRequest:
        return end_request();
      default:
        return true;
    }
  }

  bool scalar(Value it) {
    if (ignored_ > 0) return count_value();
    if (places_.empty() || is_array(places_.back())) return wrong("a plain value");
    auto* const text = std::get_if<std::string>(&it);
    switch (places_.back()) {
      case Place::kBody:
        if (key_ != "baton") return known_elsewhere();
        if (text == nullptr) return wrong("this value");
        body.baton = std::move(*text);
        return true;
      case Place::kRequest:
        if (key_ != "type") return sql_member(it);
        kind_ = text == nullptr ? std::nullopt : find(kKinds, *text);
        return kind_ || wrong(text == nullptr ? "this value" : "the type " + quoted_start(*text));
      case Place::kStatement:
        return sql_member(it);
      case Place::kCondition:
        return condition_member(it);
      case Place::kNamedValue:
        if (key_ != "name") return known_elsewhere();
        if (text == nullptr) return wrong("this value");
        named_.back().first = std::move(*text);
        return true;
      case Place::kValue:
        return value_member(std::move(it));
      default:
        return known_elsewhere();
    }
  }

  // A plain value for a member that is an object or an array.
  bool known_elsewhere() {
    for (const Way& way : kWays)
      if (way.from == places_.back() && way.member == key_) return wrong("a plain value");
    return true;
  }

  bool sql_member(Value& it) {
    Statement& statement = step_.statement;
    const auto* const number = std::get_if<std::int64_t>(&it);
    if (key_ == "sql") {
      auto* const text = std::get_if<std::string>(&it);
      if (text == nullptr) return wrong("this value");
      statement.source.sql = std::move(*text);
      has_sql_ = true;
    } else if (key_ == "sql_id") {
      if (number == nullptr || *number < INT32_MIN || *number > INT32_MAX) return wrong("this value");
      statement.sql_id = static_cast<std::int32_t>(*number);
    } else if (key_ == "want_rows") {
      if (number == nullptr) return wrong("this value");
      statement.wants_rows = *number != 0;
    } else {
      return known_elsewhere();
    }
    return true;
  }

  bool condition_member(const Value& it) {
    OpenCondition& open = conditions_.back();
    if (key_ == "type") {
      const auto* const text = std::get_if<std::string>(&it);
      const auto kind = text == nullptr ? std::nullopt : find(kConditions, *text);
      if (!kind) return wrong("this condition");
      open.condition.kind = *kind;
      open.has_kind = true;
    } else if (key_ == "step") {
      const auto* const number = std::get_if<std::int64_t>(&it);
      if (number == nullptr || *number < 0 || static_cast<std::size_t>(*number) >= steps_.size())
        return wrong("a step that is not an earlier one");
      open.condition.step = static_cast<std::size_t>(*number);
      open.has_step = true;
    } else {
      return known_elsewhere();
    }
    return true;
  }

  bool value_member(Value it) {
    if (key_ == "value") {
      written_.value = std::move(it);
      return true;
    }
    auto* const text = std::get_if<std::string>(&it);
    if (key_ != "type" && key_ != "base64") return true;
    if (text == nullptr) return wrong("this value");
    if (key_ == "type")
      written_.type = std::move(*text);
    else
      written_.base64 = std::move(*text);
    return true;
  }

  bool end_value() {
    auto value = value_of(std::exchange(written_, {}));
    if (!value) return wrong("a value whose type and content do not fit");
    exec::Statement& source = step_.statement.source;
    if (source.params.size() + named_.size() >= exec::kParameterCountMax) return wrong("so many values");
    if (places_.back() == Place::kNamedValue)
      named_.back().second = std::move(*value);
    else
      source.params.push_back(std::move(*value));
    return true;
  }

  bool end_condition() {
    OpenCondition done = std::move(conditions_.back());
    conditions_.pop_back();
    using Of = Condition::Kind;
    const Condition& condition = done.condition;
    const bool needs_step = condition.kind == Of::kOk || condition.kind == Of::kError;
    if (!done.has_kind || needs_step != done.has_step || (condition.kind == Of::kNot && condition.parts.size() != 1))
      return wrong("an incomplete condition");
    if (conditions_.empty())
      step_.condition = std::move(done.condition);
    else
      conditions_.back().condition.parts.push_back(std::move(done.condition));
    return true;
  }

  // Values with names stand behind the others, wherever the client had them.
  bool end_statement() {
    exec::Statement& source = step_.statement.source;
    if (has_sql_ == step_.statement.sql_id.has_value())
      return wrong("a statement without one of \"sql\" and \"sql_id\"");
    if (!named_.empty()) source.names.resize(source.params.size());
    for (auto& [name, value] : named_) {
      source.names.push_back(std::move(name));
      source.params.push_back(std::move(value));
    }
    named_.clear();
    return places_.back() != Place::kBody || add({Kind::kExecute, one_step()});
  }

  std::vector<Step> one_step() {
    std::vector<Step> steps;
    steps.push_back(std::exchange(step_, {}));
    return steps;
  }

  bool end_request() {
    if (!kind_) return wrong("a request without \"type\"");
    const bool has_id = step_.statement.sql_id.has_value();
    switch (*kind_) {
      case Kind::kClose:
      case Kind::kGetAutocommit:
        return add({*kind_, {}});
      case Kind::kBatch:
        return add({*kind_, std::exchange(steps_, {})});
      case Kind::kStoreSql:
        if (!has_sql_ || !has_id) return wrong("store_sql without \"sql\" and \"sql_id\"");
        break;
      case Kind::kCloseSql:
        if (!has_id) return wrong("close_sql without \"sql_id\"");
        break;
      default:
        if (has_sql_ == has_id) return wrong("a request without one of \"sql\" and \"sql_id\"");
    }
    return add({*kind_, one_step()});
  }

  bool add(StreamRequest request) {
    steps_.clear();
    if (body.requests.size() >= kRequestsMax) return wrong("one more request than " + std::to_string(kRequestsMax));
    body.requests.push_back(std::move(request));
    return true;
  }

  std::vector<Place> places_;
  std::size_t ignored_ = 0;     // how deep we are in a member that is not known
  std::size_t step_count_ = 0;  // of all requests
  std::size_t value_count_ = 0;
  std::string key_;
  std::optional<Kind> kind_;               // of the request
  std::vector<Step> steps_;                // of the batch, so far
  Step step_;                              // or the SQL of a request that is no batch
  bool has_sql_ = false;                   // of step_
  std::vector<OpenCondition> conditions_;  // one in the other
  std::vector<std::pair<std::string, Value>> named_;
  Written written_;
};

}  // namespace

std::string_view name_of(StreamRequest::Kind kind) {
  for (const auto& [name, each] : kKinds)
    if (each == kind) return name;
  return "";
}

base::Result<Body> read_body(const std::string& json) {
  Reader reader;
  if (const base::Status parsed = base::scan_json(json, "body", reader); !parsed)
    return base::make_error(base::Code::kArgument, reader.trouble.empty() ? parsed.error().message : reader.trouble);
  if (reader.body.requests.empty())
    return base::make_error(base::Code::kArgument,
                            "the body has no \"requests\"; docs/reference/http.md has an example");
  return std::move(reader.body);
}

}  // namespace http::hrana
