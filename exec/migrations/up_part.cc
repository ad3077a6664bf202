// See up_part.h. The tools match whole lines, and differ in letter case and spaces. We accept each spelling, because a missed marker
// drops tables. Unlike them, we see no marker inside a string or a block comment of the up part.
#include "exec/migrations/up_part.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/error_facts.h"
#include "base/text/ascii.h"
#include "base/text/sql_token.h"

namespace exec {
namespace {

enum class Directive : std::uint8_t {
  kNone,
  kUp,
  kDown,
  kBareUp,  // names no tool, so it may be an ordinary comment
  kBareDown,
  kNoTransaction,
  kVariablesOn,
  kVariablesOff,
  kUnknown,
};

struct Marker {
  Directive directive;
  std::string options;
};

constexpr std::size_t kMarkerSizeMax = 200;  // of a comment, only this much is read and quoted
constexpr std::string_view kTernDown = "create above / drop below";

// In the form of words_of_comment(). These may have options behind them. The first match counts.
constexpr std::pair<std::string_view, Directive> kToolMarkers[] = {
    {"+goose up", Directive::kUp},
    {"+goose down", Directive::kDown},
    {"+goose statementbegin", Directive::kNone},  // SQLite finds the end of a statement
    {"+goose statementend", Directive::kNone},
    {"+goose no transaction", Directive::kNoTransaction},
    {"+goose envsub on", Directive::kVariablesOn},
    {"+goose envsub off", Directive::kVariablesOff},
    {"+goose", Directive::kUnknown},
    {"+migrate up", Directive::kUp},
    {"+migrate down", Directive::kDown},
    {"+migrate statementbegin", Directive::kNone},
    {"+migrate statementend", Directive::kNone},
    {"+migrate", Directive::kUnknown},
    {"migrate:up", Directive::kUp},
    {"migrate:down", Directive::kDown},
    {"migrate: down", Directive::kUnknown},
    {"migrate: ", Directive::kNone},  // a sentence
    {"migrate:", Directive::kUnknown},
    {kTernDown, Directive::kDown},
    {"tern: disable tx", Directive::kNoTransaction},
    {"//@undo", Directive::kDown},
    {"// @undo", Directive::kDown},
    {"atlas:txmode none", Directive::kNoTransaction},
};

// In small letters, with one space for each run of spaces and dashes between the words.
std::string words_of_comment(std::string_view comment) {
  std::string words;
  while (!comment.empty()) {
    const bool is_no_break_space = comment.starts_with("\xc2\xa0");  // goose trims it too
    const char letter = is_no_break_space ? ' ' : comment.front();
    comment.remove_prefix(is_no_break_space ? 2 : 1);
    if (letter != '-' && static_cast<unsigned char>(letter) > ' ')
      words += base::to_lower(letter);
    else if (!words.empty() && words.back() != ' ' && words != "+")
      words += ' ';
  }
  if (words.ends_with(' ')) words.pop_back();
  return words;
}

Marker marker_of(std::string_view comment) {
  const std::string words = words_of_comment(comment);
  if (words == "up" || words == "up migration" || words == "migrate: up") return {Directive::kBareUp, ""};
  if (words == "down" || words == "down migration") return {Directive::kBareDown, ""};
  if (words == "migrate: down") return {Directive::kDown, ""};
  if (comment == "-- no-transaction") return {Directive::kNoTransaction, ""};  // sqlx
  for (const auto& [start, directive] : kToolMarkers) {
    if (!words.starts_with(start)) continue;
    const std::string rest = words.substr(start.size());
    if (directive == Directive::kNone || directive == Directive::kUnknown || rest.empty()) return {directive, ""};
    if (rest.front() == ' ') return {directive, rest.substr(1)};
  }
  return {Directive::kNone, ""};
}

// Whether `text`, or its end together with `next`, has $NAME or ${NAME}. A JSON path such as '$.a' has none.
bool has_variable(std::string_view text, std::string_view next) {
  for (std::size_t at = text.find('$'); at != std::string_view::npos; at = text.find('$', at + 1)) {
    const std::string_view name = at + 1 < text.size() ? text.substr(at + 1) : next;
    if (!name.empty() && (name[0] == '{' || (base::is_of_word(name[0]) && !base::is_digit(name[0])))) return true;
  }
  return false;
}

class UpPartReader {
 public:
  explicit UpPartReader(std::string_view script) : rest_(script) {}

  base::Result<UpPart> read() {
    while (!rest_.empty()) HQL_TRY(part_ == Part::kDown ? skip_line() : copy_token());
    return std::move(up_);
  }

 private:
  enum class Part : std::uint8_t { kUnmarked, kBareUp, kUp, kDown };

  base::Status copy_token() {
    const base::Token token = base::first_token(rest_);
    rest_.remove_prefix(token.text.size());
    if (token.text.starts_with("--")) HQL_TRY(obey(token.text));
    if (token.kind != base::Token::Kind::kSpace) {
      has_sql_ = true;
      if (wants_variables_ && has_variable(token.text, rest_))
        return refuse("+goose ENVSUB ON", "is in effect, but variables are not substituted",
                      "write the value into the file");
    }
    // The last statement of an up part may lack its semicolon, and another up part may follow.
    up_.sql += part_ == Part::kDown ? ";" : token.text;
    line_ += static_cast<std::size_t>(std::count(token.text.begin(), token.text.end(), '\n'));
    return {};
  }

  // By lines, because a down part need not be valid SQL.
  base::Status skip_line() {
    std::string_view line = rest_.substr(0, rest_.find('\n'));
    rest_.remove_prefix(line.size());
    line.remove_prefix(std::min(line.find_first_not_of(" \t"), line.size()));
    if (line.starts_with("--")) HQL_TRY(obey(line));
    if (rest_.empty()) return {};
    rest_.remove_prefix(1);
    up_.sql += '\n';
    ++line_;
    return {};
  }

  base::Status obey(std::string_view comment) {
    comment = comment.substr(0, std::min(comment.find('\r'), kMarkerSizeMax));
    const Marker marker = marker_of(comment);
    switch (marker.directive) {
      case Directive::kUp:
      case Directive::kDown:
        return begin_part(marker, comment);
      case Directive::kBareUp:
        if (part_ == Part::kUnmarked && !has_sql_) part_ = Part::kBareUp;
        break;
      case Directive::kBareDown:
        if (part_ == Part::kBareUp) part_ = Part::kDown;
        if (part_ == Part::kUnmarked)
          warn(comment, "is only a comment, and the SQL below it runs; a file with a down part begins with \"-- Up\"");
        break;
      case Directive::kNoTransaction:
        warn(comment, kOneTransaction);
        break;
      case Directive::kVariablesOn:
      case Directive::kVariablesOff:
        wants_variables_ = marker.directive == Directive::kVariablesOn;
        break;
      case Directive::kUnknown:
        if (part_ == Part::kUp) return refuse(comment, kUnclear, kCorrect);
        warn(comment, "is no known marker, and is ignored");
        break;
      case Directive::kNone:
        break;
    }
    return {};
  }

  base::Status begin_part(const Marker& marker, std::string_view comment) {
    const bool no_transaction = marker.options == "notransaction" || marker.options == "transaction:false";
    const bool is_exact = marker.options.empty() || no_transaction || marker.options == "transaction:true";
    // With other words it may be a sentence about a marker. So it counts only where that marker is due.
    if (marker.directive == Directive::kDown) {
      if (!is_exact && part_ == Part::kUnmarked) return refuse(comment, kUnclear, kCorrect);
      if (part_ != Part::kDown && comment.find(kTernDown) != std::string_view::npos &&
          up_.sql.find("{{") != std::string::npos)
        warn(comment, "has \"{{\" above it, but the templates of tern are not expanded");
      part_ = Part::kDown;
      return {};
    }
    if (!is_exact && part_ == Part::kDown) return refuse(comment, kUnclear, kCorrect);
    if (!is_exact) warn(comment, "has options that are ignored");
    if (no_transaction) warn(comment, kOneTransaction);
    if (part_ == Part::kUnmarked && has_sql_) warn(comment, "has SQL above it, which runs too");
    part_ = Part::kUp;
    return {};
  }

  [[nodiscard]] std::string describe(std::string_view comment, const char* what) const {
    return "line " + std::to_string(line_) + ": \"" + std::string(comment) + "\" " + what;
  }
  void warn(std::string_view comment, const char* what) { up_.warnings.push_back(describe(comment, what)); }
  [[nodiscard]] base::Error refuse(std::string_view comment, const char* what, const char* advice) const {
    return base::advised_error(base::Code::kArgument, describe(comment, what), advice);
  }

  static constexpr char kOneTransaction[] = "is not obeyed: each migration is one transaction";
  static constexpr char kUnclear[] = "is no known marker, so the down part is unclear";
  static constexpr char kCorrect[] = "correct or remove this line";

  std::string_view rest_;
  std::size_t line_ = 1;
  Part part_ = Part::kUnmarked;
  bool has_sql_ = false;
  bool wants_variables_ = false;
  UpPart up_;
};

}  // namespace

base::Result<UpPart> up_part_of(std::string_view script) { return UpPartReader(script).read(); }

}  // namespace exec
