// See json_key.h.
#include "exec/transfer/json/json_key.h"

#include <nlohmann/json.hpp>

#include "base/text/json.h"
#include "exec/transfer/report.h"

namespace exec::transfer {

base::Result<std::string> JsonKey::add(std::string_view text) {
  constexpr std::size_t kWrittenKeyMax = 8192;  // bytes; a longer string is a value
  std::string out;
  for (const char letter : text) {
    lines_.add(letter);
    const bool was_in_value = in_value_;
    if (in_string_) {
      in_string_ = is_escaped_ || letter != '"';
      is_escaped_ = !is_escaped_ && letter == '\\';
      if (depth_ == 0 && string_.size() < kWrittenKeyMax) string_ += letter;
    } else {
      HQL_TRY(add_syntax(letter));
    }
    if (was_in_value || in_value_ || letter == '\r' || letter == '\n')
      out += letter;
    else if (follows_cr_)
      out += ' ';  // keeps the CR apart from a later LF
    follows_cr_ = letter == '\r';
  }
  return out;
}

base::Status JsonKey::add_syntax(char letter) {
  if (letter == ' ' || letter == '\n' || letter == '\r' || letter == '\t') return {};
  if (letter == '{' || letter == '[') return open(letter);
  if (levels_.empty())
    return wrong_line(lines_.line(),
                      cited({&letter, 1}) + " is not expected here; the option `key` needs a JSON object or list");
  if (letter == '}' || letter == ']') return close();
  in_string_ = letter == '"';
  if (depth_ == 0 && in_string_) string_ = "\"";
  if (depth_ == 0 && letter == ',') ++levels_.back().place;
  return {};
}

base::Status JsonKey::open(char bracket) {
  constexpr std::size_t kOthersMax = 300;  // bytes
  if (levels_.empty()) {
    levels_.push_back({.is_list = bracket == '['});
    others_.clear();
    is_found_ = false;
    return {};
  }
  if (depth_++ > 0) return {};
  const Level& level = levels_.back();
  std::string path = path_.substr(0, level.matched);
  if (level.is_list) {
    path += std::to_string(level.place);
  } else {
    const auto name = base::read_json(string_, "the key");
    if (!name || !name->is_string()) return wrong_line(lines_.line(), cited(string_) + " is no valid key of JSON");
    path += name->get<std::string>();
  }
  if (path == path_) {
    in_value_ = is_found_ = true;
  } else if (path_.starts_with(path + ".")) {
    levels_.push_back({path.size() + 1, bracket == '['});
    depth_ = 0;
  } else if (others_.size() < kOthersMax) {
    others_.append(others_.empty() ? "" : ", ").append(cited(path));
  }
  return {};
}

base::Status JsonKey::close() {
  if (depth_ > 0) {
    if (--depth_ == 0) in_value_ = false;
    return {};
  }
  levels_.pop_back();
  if (!levels_.empty() || is_found_) return {};
  return wrong_line(lines_.line(), "the option `key` is " + cited(path_) +
                                       ", and the JSON that ends here has no rows there" +
                                       (others_.empty() ? "" : "; it has " + others_));
}

base::Status JsonKey::end() const {
  if (!levels_.empty()) return wrong_line(lines_.line(), "the file ends inside its JSON: it is cut off");
  return is_found_ ? base::ok()
                   : base::make_error(base::Code::kArgument, "the file is empty: it has no key " + cited(path_));
}

}  // namespace exec::transfer
