// See media_type.h.
#include "server/api/sql/media_type.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>

#include "base/text/ascii.h"

namespace http {
namespace {

// In lower case, without white space. "" when it is absent.
std::string plain_header(const Request& request, const std::string& name) {
  std::string plain;
  for (const char letter : request.header(name))
    if (letter != ' ' && letter != '\t') plain += base::to_lower(letter);
  return plain;
}

// All three names are in use.
bool names_msgpack(std::string_view item) {
  const std::string_view type = item.substr(0, item.find(';'));
  return type == kMsgpack || type == "application/x-msgpack" || type == "application/vnd.msgpack";
}

double weight_of(std::string_view item) {
  constexpr std::string_view kName = ";q=";
  double weight = 1;
  if (const std::size_t at = item.find(kName); at != std::string_view::npos)
    std::from_chars(item.data() + at + kName.size(), item.data() + item.size(), weight);
  return weight;
}

}  // namespace

Format format_of_body(const Request& request) {
  return names_msgpack(plain_header(request, "content-type")) ? Format::kMessagePack : Format::kJsonText;
}

Format format_of_answer(const Request& request) {
  const std::string list = plain_header(request, "accept");
  double of_msgpack = 0;
  double of_others = 0;
  for (std::size_t begin = 0; begin < list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    const std::string_view item = std::string_view(list).substr(begin, end - begin);
    double& weight = names_msgpack(item) ? of_msgpack : of_others;
    weight = std::max(weight, weight_of(item));
    begin = end + 1;
  }
  return of_msgpack > 0 && of_msgpack >= of_others ? Format::kMessagePack : Format::kJsonText;
}

}  // namespace http
