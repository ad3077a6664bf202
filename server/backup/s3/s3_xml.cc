// See s3_xml.h.
#include "server/backup/s3/s3_xml.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/text/integer.h"
#include "base/text/utf8.h"

namespace backup {
namespace {

constexpr std::size_t kNone = std::string_view::npos;
constexpr char kXmlSpaces[] = " \t\r\n";
constexpr std::size_t kEntitySizeMax = 12;
constexpr std::pair<std::string_view, char> kEntities[] = {
    {"lt", '<'}, {"gt", '>'}, {"amp", '&'}, {"quot", '"'}, {"apos", '\''}};

// `entity` stands between '&' and ';'. False: it is not known.
bool append_entity(std::string_view entity, std::string& out) {
  for (const auto& [name, letter] : kEntities) {
    if (entity != name) continue;
    out += letter;
    return true;
  }
  if (!entity.starts_with('#')) return false;
  const bool is_hex = entity.starts_with("#x");
  entity.remove_prefix(is_hex ? 2 : 1);
  const auto point = base::parse_integer<std::uint32_t>(entity, is_hex ? 16 : 10);
  if (!point || *point > 0x10FFFF) return false;
  base::append_utf8(out, *point);
  return true;
}

// An unknown entity stays as it is: one odd key of another program must not make a whole listing unreadable.
void append_text(std::string_view text, std::string& out) {
  for (std::size_t at = text.find('&'); at != kNone; at = text.find('&')) {
    out += text.substr(0, at);
    text.remove_prefix(at + 1);
    const std::size_t end = text.substr(0, kEntitySizeMax).find(';');
    if (end != kNone && append_entity(text.substr(0, end), out)) {
      text.remove_prefix(end + 1);
    } else {
      out += '&';
    }
  }
  out += text;
}

class XmlParser {
 public:
  explicit XmlParser(std::string_view text) : rest_(text) {}

  std::optional<Xml> parse() {
    skip("\xEF\xBB\xBF");  // byte order mark
    while (!rest_.empty())
      if (!step()) return std::nullopt;
    return std::move(root_);
  }

 private:
  bool step() {
    if (skip("<?")) return take_until("?>").has_value();
    if (skip("<!--")) return take_until("-->").has_value();
    if (skip("<![CDATA[")) return read_cdata();
    if (skip("<!")) return take_until(">").has_value();
    if (skip("</")) return read_end_tag();
    if (skip("<")) return read_start_tag();
    const std::string_view text = rest_.substr(0, rest_.find('<'));
    rest_.remove_prefix(text.size());
    if (open_.empty()) return text.find_first_not_of(kXmlSpaces) == kNone;
    append_text(text, open_.back().text);
    return true;
  }

  bool read_cdata() {
    const auto text = take_until("]]>");
    if (!text || open_.empty()) return false;
    open_.back().text += *text;
    return true;
  }

  bool read_start_tag() {
    // A '>' in the value of an attribute does not end the tag.
    std::size_t end = rest_.find_first_of("\"'>");
    while (end != kNone && rest_[end] != '>') {
      end = rest_.find(rest_[end], end + 1);
      if (end != kNone) end = rest_.find_first_of("\"'>", end + 1);
    }
    if (end == kNone || root_ || open_.size() == kXmlDepthMax || ++count_ > kXmlElementCountMax) return false;
    const std::string_view tag = rest_.substr(0, end);
    const std::string_view name = tag.substr(0, tag.find_first_of(" \t\r\n/"));
    if (name.empty() || name.find_first_of("<\"'") != kNone) return false;
    rest_.remove_prefix(end + 1);
    open_.emplace_back().name = name;
    if (tag.ends_with('/')) close();
    return true;
  }

  bool read_end_tag() {
    const auto tag = take_until(">");
    if (!tag || open_.empty() || tag->substr(0, tag->find_last_not_of(kXmlSpaces) + 1) != open_.back().name)
      return false;
    close();
    return true;
  }

  void close() {
    Xml element = std::move(open_.back());
    open_.pop_back();
    if (open_.empty()) {
      root_ = std::move(element);
    } else {
      open_.back().children.push_back(std::move(element));
    }
  }

  bool skip(std::string_view start) {
    if (!rest_.starts_with(start)) return false;
    rest_.remove_prefix(start.size());
    return true;
  }

  std::optional<std::string_view> take_until(std::string_view end) {
    const std::size_t at = rest_.find(end);
    if (at == kNone) return std::nullopt;
    const std::string_view before = rest_.substr(0, at);
    rest_.remove_prefix(at + end.size());
    return before;
  }

  std::string_view rest_;
  std::vector<Xml> open_;  // the outermost first
  std::optional<Xml> root_;
  std::size_t count_ = 0;
};

}  // namespace

const Xml& Xml::operator[](std::string_view child) const {
  static const Xml* const none = new Xml();  // never destroyed: a lane may run while the process exits
  const auto found =
      std::find_if(children.begin(), children.end(), [&](const Xml& each) { return each.name == child; });
  return found == children.end() ? *none : *found;
}

std::optional<Xml> parse_xml(std::string_view text) { return XmlParser(text).parse(); }

std::string xml_escape(std::string_view text) {
  std::string out;
  for (const char letter : text) {
    if (letter == '<') {
      out += "&lt;";
    } else if (letter == '>') {
      out += "&gt;";
    } else if (letter == '&') {
      out += "&amp;";
    } else {
      out += letter;
    }
  }
  return out;
}

}  // namespace backup
