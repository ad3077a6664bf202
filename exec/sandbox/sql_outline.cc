// See sql_outline.h.
#include "exec/sandbox/sql_outline.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/sql_token.h"

namespace exec {
namespace {

using base::Token;

constexpr std::size_t kOutlinedMax = std::size_t{64} << 10;  // bytes of SQL that are read for it: a loop may ask

bool is_space_or_control(char letter) { return static_cast<unsigned char>(letter) <= ' '; }

// Takes the next token that is no space off `sql`. "": there is none.
std::string_view take_token(std::string_view& sql) {
  while (!sql.empty()) {
    const Token token = base::first_token(sql);
    sql.remove_prefix(token.text.size());
    if (token.kind != Token::Kind::kSpace) return token.text;
  }
  return {};
}

bool is_word(std::string_view token, std::string_view capitals) {
  return std::equal(token.begin(), token.end(), capitals.begin(), capitals.end(),
                    [](char letter, char capital) { return (letter >= 'a' ? letter & ~0x20 : letter) == capital; });
}

bool is_any_word(std::string_view token, std::initializer_list<std::string_view> capitals) {
  return std::any_of(capitals.begin(), capitals.end(), [token](std::string_view word) { return is_word(token, word); });
}

// The first token of the first statement.
std::string_view take_first_token(std::string_view& sql) {
  std::string_view token = take_token(sql);
  while (token == ";") token = take_token(sql);
  return token;
}

enum class Match : std::uint8_t { kWord, kPart };

// Whether one of the next three tokens of this statement is one of these words, or has it as a part.
bool follows(std::string_view sql, Match how, std::initializer_list<std::string_view> capitals) {
  constexpr std::size_t kWordMax = 32;       // longer than every keyword and pragma
  for (int count = 0; count < 3; ++count) {  // ROLLBACK TRANSACTION name TO; PRAGMA main . index_list
    const std::string_view token = take_token(sql).substr(0, kWordMax);
    if (token == ";") break;
    for (const std::string_view word : capitals) {
      if (is_word(token, word)) return true;
      for (std::size_t at = 0; how == Match::kPart && at < token.size(); ++at)
        if (is_word(token.substr(at, word.size()), word)) return true;
    }
  }
  return false;
}

// Where a token in double quotes may be a value: behind an operator, and in the lists of VALUES and IN.
class ValuePlaces {
 public:
  // Takes each token that is no space. `rest` follows it.
  bool has_value(std::string_view token, std::string_view rest) {
    const bool is_value =
        token.front() == '"' && (after_operator_ || depth_ > 0) && !rest.starts_with('.') && !after_dot_;
    if (token == "(" && (before_list_ || depth_ > 0 || after_operand_)) ++depth_;
    const bool ends_list = token == ")" && depth_ > 0 && --depth_ == 0;
    if (is_word(token, "SELECT") || token == ";") depth_ = 0;
    before_list_ = is_word(token, "VALUES") || is_word(token, "IN") || ends_list || (before_list_ && token == ",");
    after_dot_ = token == ".";
    const bool is_operator =
        token == "=" || token == "<" || token == ">" || token == "|" ||
        std::any_of(std::begin(kWords), std::end(kWords), [token](auto word) { return is_word(token, word); });
    after_operand_ = after_operator_ || is_operator;
    // A doubled quote inside the text begins another token.
    after_operator_ = is_operator || (is_value && rest.starts_with('"')) || (in_between_ && is_word(token, "AND"));
    in_between_ = is_word(token, "BETWEEN") || (in_between_ && !is_word(token, "AND"));
    return is_value;
  }

 private:
  static constexpr std::string_view kWords[] = {"LIKE",    "GLOB", "MATCH", "REGEXP", "IS",
                                                "BETWEEN", "THEN", "ELSE",  "DEFAULT"};
  int depth_ = 0;
  bool before_list_ = false;
  bool after_operator_ = false;
  bool after_operand_ =
      false;  // or after its operator: a bracket here begins an expression or the arguments of a function
  bool after_dot_ = false;
  bool in_between_ = false;
};

// optimize() of a full-text table, and our own functions, except those that look something up.
bool is_writing_function(std::string_view name) {
  if (name.size() > 2 && !base::is_of_word(name.front())) name = name.substr(1, name.size() - 2);
  if (!is_word(name.substr(0, 4), "HQL_")) return is_word(name, "OPTIMIZE");
  const std::string_view ending = name.substr(name.size() - 4);
  return !is_word(ending, "_GET") && !is_word(ending, "_TTL");
}

// `first`: the first word of a statement. `rest`: what follows it.
SqlEffect effect_of_verb(std::string_view first, std::string_view rest) {
  if (is_any_word(first, {"INSERT", "ALTER", "DROP", "ANALYZE", "REINDEX", "VACUUM"})) return SqlEffect::kWrites;
  if (is_any_word(first, {"SELECT", "WITH", "VALUES", "EXPLAIN", "BEGIN", "ROLLBACK", "SAVEPOINT", ";"}))
    return SqlEffect::kReads;
  if (is_word(first, "CREATE") && !begins_with(rest, {"TEMP"}) && !begins_with(rest, {"TEMPORARY"}))
    return SqlEffect::kWrites;
  if (is_word(first, "PRAGMA") && follows(rest, Match::kWord, {"INTEGRITY_CHECK", "QUICK_CHECK", "FOREIGN_KEY_CHECK"}))
    return SqlEffect::kReads;
  return is_any_word(first, {"COMMIT", "END", "RELEASE"}) ? SqlEffect::kCommits : SqlEffect::kUnknown;
}

}  // namespace

std::string outline_of(std::string_view sql, std::size_t size_max) {
  std::string out;
  ValuePlaces places;
  sql = sql.substr(0, kOutlinedMax);
  for (auto before = Token::Kind::kSpace; !sql.empty() && out.size() < size_max;) {
    Token token = base::first_token(sql);
    sql.remove_prefix(token.text.size());
    if (token.kind != Token::Kind::kSpace && places.has_value(token.text, sql)) token.kind = Token::Kind::kValue;
    if (token.kind == Token::Kind::kOther)
      out += token.text.substr(0, size_max - out.size());
    else if (token.kind != before)
      out += token.kind == Token::Kind::kValue ? '?' : ' ';
    before = token.kind;
  }
  std::replace_if(out.begin(), out.end(), is_space_or_control, ' ');  // a name may have a line break
  return out;
}

std::size_t count_statements(std::string_view sql) {
  if (sql.find(';') == std::string_view::npos) return 1;
  std::size_t count = 0;
  for (std::string_view before = ";", token; !(token = take_token(sql)).empty(); before = token)
    if (before == ";" && token != ";") ++count;
  return std::max<std::size_t>(count, 1);
}

bool is_blank(std::string_view sql) { return take_first_token(sql).empty(); }

std::string_view without_blank_beginning(std::string_view sql) {
  std::string_view rest = sql;
  const std::string_view first = take_first_token(rest);
  return sql.substr(sql.size() - rest.size() - first.size());
}

std::size_t statement_size(std::string_view sql) {
  std::string_view rest = without_blank_beginning(sql);
  std::string_view made = rest;
  if (!begins_with(made, {"EXPLAIN", "QUERY", "PLAN"}, &made)) begins_with(made, {"EXPLAIN"}, &made);
  const bool is_trigger = begins_with(made, {"CREATE", "TRIGGER"}) ||
                          begins_with(made, {"CREATE", "TEMP", "TRIGGER"}) ||
                          begins_with(made, {"CREATE", "TEMPORARY", "TRIGGER"});
  for (std::string_view second_last, last, token; !(token = take_token(rest)).empty();
       second_last = std::exchange(last, token))
    if (token == ";" && (!is_trigger || (second_last == ";" && is_word(last, "END")))) return sql.size() - rest.size();
  return std::string_view::npos;
}

bool begins_with(std::string_view sql, std::initializer_list<std::string_view> capitals, std::string_view* rest) {
  for (const std::string_view word : capitals) {
    std::string_view token = take_token(sql);
    if (token.size() > 2 && std::string_view("\"'`[").find(token.front()) != std::string_view::npos)
      token = token.substr(1, token.size() - 2);
    if (!is_word(token, word)) return false;
  }
  if (rest != nullptr) *rest = sql;
  return true;
}

std::string_view values_of(std::string_view sql) {
  for (std::string_view token; !(token = take_token(sql)).empty();)
    if (is_word(token, "VALUES")) return {token.data(), token.size() + sql.size()};
  return {};
}

Verb verb_of(std::string_view sql) {
  constexpr std::pair<std::string_view, Verb> kVerbs[] = {
      {"SELECT", Verb::kSelect},     {"INSERT", Verb::kChangeRows},  {"UPDATE", Verb::kChangeRows},
      {"DELETE", Verb::kChangeRows}, {"REPLACE", Verb::kChangeRows}, {"CREATE", Verb::kCreate},
      {"ALTER", Verb::kAlter},       {"DROP", Verb::kDrop},          {"EXPLAIN", Verb::kDescribe},
      {"COMMIT", Verb::kCommit},     {"END", Verb::kCommit}};
  const std::string_view first = take_first_token(sql);
  for (const auto& [word, verb] : kVerbs)
    if (is_word(first, word)) return verb;
  if (is_word(first, "PRAGMA") && follows(sql, Match::kPart, {"TABLE_", "INDEX_", "FOREIGN_KEY_"}))
    return Verb::kDescribe;
  if (is_word(first, "ROLLBACK")) return follows(sql, Match::kWord, {"TO"}) ? Verb::kRollbackTo : Verb::kRollback;
  if (!is_word(first, "BEGIN")) return Verb::kOther;
  if (follows(sql, Match::kWord, {"READONLY"})) return Verb::kBeginReadOnly;
  return follows(sql, Match::kWord, {"IMMEDIATE", "EXCLUSIVE"}) ? Verb::kBeginWriting : Verb::kBegin;
}

bool is_joining(std::string_view function) {
  return is_any_word(function,
                     {"HQL_CACHE_PUT", "HQL_CACHE_DEL", "HQL_CACHE_EXPIRE", "HQL_CACHE_CLEAR", "HQL_COUNTER_ADD",
                      "HQL_COUNTER_SET", "HQL_COUNTER_DEL", "HQL_COUNTER_CLEAR", "HQL_NOTIFY"});
}

SqlEffect effect_of(std::string_view sql) {
  SqlEffect effect = SqlEffect::kReads;
  SqlEffect of_write = SqlEffect::kWrites;  // in the present statement
  for (std::string_view before = ";", token; !(token = take_token(sql)).empty(); before = token) {
    if (before == ";") {
      effect = std::max(effect, effect_of_verb(token, sql));
      of_write = is_word(token, "EXPLAIN") ? SqlEffect::kUnknown : SqlEffect::kWrites;
    }
    // These may stand behind WITH. A parameter may have such a name.
    if (is_any_word(token, {"INTO", "UPDATE", "DELETE"}) && before != ":" && before != "@") effect = of_write;
    if (token == "(" && is_writing_function(before)) effect = is_joining(before) ? of_write : SqlEffect::kUnknown;
    if (effect == SqlEffect::kWrites) break;
  }
  return effect;
}

bool may_read_schema(const std::string& sql) {
  const std::string text = base::lower_case(sql);
  const auto words = {"pragma", "sqlite_master", "sqlite_schema", "dbstat"};
  return std::any_of(words.begin(), words.end(),
                     [&text](const char* word) { return text.find(word) != std::string::npos; });
}

bool is_optimize(std::string_view sql) {
  if (!is_word(take_first_token(sql), "PRAGMA")) return false;
  return begins_with(sql, {"OPTIMIZE"}) || begins_with(sql, {"MAIN", ".", "OPTIMIZE"});
}

// CREATE INDEX name ON table ( first term [ASC | DESC] , ... ) [WHERE condition]
std::string lookup_in_index(std::string_view definition) {
  std::string_view token;
  while (!(token = take_token(definition)).empty() && token != "(") continue;
  std::string_view term = definition.substr(0, 0);
  bool in_first = true;
  for (int depth = 1; depth > 0 && !(token = take_token(definition)).empty();) {
    depth += token == "(" ? 1 : token == ")" ? -1 : 0;
    if (depth == 0 || (depth == 1 && !term.empty() && is_any_word(token, {",", "ASC", "DESC"}))) in_first = false;
    if (in_first) term = {term.data(), definition.data()};
  }
  std::string condition = "(" + std::string(term) + ") = ?";
  if (begins_with(definition, {"WHERE"}, &definition)) condition += " AND (" + std::string(definition) + "\n)";
  return condition;
}

std::string_view without_dump_pragma(std::string_view sql) {
  std::string_view rest = sql;
  if (!is_word(take_first_token(rest), "PRAGMA") || !is_word(take_token(rest), "FOREIGN_KEYS") ||
      take_token(rest) != "=")
    return sql;
  const std::string_view value = take_token(rest);
  return (is_word(value, "OFF") || is_word(value, "ON")) && take_token(rest) == ";" ? rest : sql;
}

bool has_transaction_control(std::string_view sql) {
  for (std::string_view before = ";", token; !(token = take_token(sql)).empty(); before = token) {
    if (before != ";") continue;
    for (const std::string_view word : {"BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE"})
      if (is_word(token, word)) return true;
  }
  return false;
}

std::vector<std::string> calls_in_checks(std::string_view sql) {
  std::string text(sql);
  for (char& letter : text) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
    if (is_space_or_control(letter) || static_cast<unsigned char>(letter) >= 0x80) letter = ' ';
  }
  constexpr char kOfName[] = "abcdefghijklmnopqrstuvwxyz0123456789_";
  std::vector<std::string> names;
  for (std::size_t begin = text.find("check"); begin != std::string::npos;) {
    const std::size_t end = text.find_first_not_of(kOfName, begin);
    const std::size_t next = text.find_first_not_of(" \"`]", end);
    if (next == std::string::npos) break;
    if (text[next] == '(' || text[next] == '/' || text[next] == '-') names.push_back(text.substr(begin, end - begin));
    begin = text.find_first_of(kOfName, next);
  }
  return names;
}

}  // namespace exec
