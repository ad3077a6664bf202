// See json_objects.h.
#include "exec/transfer/json/json_objects.h"

#include "exec/transfer/report.h"
#include "exec/transfer/row_memory.h"

namespace exec::transfer {
namespace {

constexpr std::size_t kMembersMax = 32'767;

bool is_space(char letter) { return letter == ' ' || letter == '\n' || letter == '\r' || letter == '\t'; }
bool is_of_value(char letter) { return std::string_view("{}[],:\"").find(letter) == std::string_view::npos; }

}  // namespace

base::Status JsonObjects::add(std::string_view text) {
  while (!text.empty()) {
    std::size_t taken = 1;
    if (in_string_)
      taken = in_string(text);
    else
      HQL_TRY(depth_ == 0 ? between_objects(text.front()) : in_object(text.front()));
    if (!after_space_) size_ = depth_ == 0 ? 0 : size_ + taken;  // white space is not kept
    text.remove_prefix(taken);
  }
  return size_ <= piece_size_max() ? base::ok() : too_long(object_.line, "an object", "is not closed");
}

base::Status JsonObjects::between_objects(char letter) {
  lines_.add(letter);
  if (is_space(letter)) return {};
  const bool in_list = place_ == Place::kListBegun || place_ == Place::kAfterComma;
  if (letter == '{' && (in_list || place_ == Place::kBeginning || place_ == Place::kInLines)) {
    place_ = in_list ? Place::kAfterObject : Place::kInLines;
    object_.text.assign(1, letter);
    object_.nested.clear();
    object_.line = lines_.line();
    depth_ = 1;
  } else if (letter == '[' && (place_ == Place::kBeginning || place_ == Place::kAfterList)) {
    place_ = Place::kListBegun;
  } else if (letter == ',' && place_ == Place::kAfterObject) {
    place_ = Place::kAfterComma;
  } else if (letter == ']' && (in_list || place_ == Place::kAfterObject)) {
    place_ = Place::kAfterList;
  } else {
    return wrong_line(lines_.line(),
                      cited({&letter, 1}) +
                          R"( is not expected here; JSON must be [{"name": "lamp"}, ...], or one object on each line)");
  }
  return {};
}

std::size_t JsonObjects::in_string(std::string_view text) {
  std::size_t size = 0;
  while (size < text.size() && in_string_) {
    const char letter = text[size++];
    in_string_ = is_escaped_ || letter != '"';
    is_escaped_ = !is_escaped_ && letter == '\\';
  }
  out() += text.substr(0, size);
  return size;
}

base::Status JsonObjects::in_object(char letter) {
  lines_.add(letter);
  const bool follows_space = std::exchange(after_space_, is_space(letter));
  if (after_space_) return {};
  if (follows_space && is_of_value(letter) && is_of_value(out().back())) out() += ' ';  // 1 2 must not become 12
  if ((letter == '{' || letter == '[') && ++depth_ == 2) {
    if (object_.nested.size() >= kMembersMax)
      return wrong_line(object_.line, "an object has more members than a table has columns");
    object_.text += "[]";
    object_.nested.emplace_back();
  }
  out() += letter;
  in_string_ = letter == '"';
  return (letter == '}' || letter == ']') && --depth_ == 0 ? take_(object_) : base::ok();
}

base::Status JsonObjects::end() const {
  if (depth_ > 0)
    return wrong_line(object_.line,
                      "the file ends inside this object: it is cut off, or a quote or bracket is not closed");
  if (place_ == Place::kBeginning || place_ == Place::kInLines || place_ == Place::kAfterList) return {};
  return wrong_line(lines_.line(), "the file ends inside its list: it is cut off");
}

}  // namespace exec::transfer
