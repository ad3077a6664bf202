// The XML of S3 and STS answers, as a tree. It keeps elements and their text; it skips attributes, comments and declarations. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace backup {

inline constexpr std::size_t kXmlDepthMax = 16;  // S3 nests five deep; it bounds the stack of the destructor
inline constexpr std::size_t kXmlElementCountMax = 250'000;  // a page of 1000 objects has about 10,000

struct Xml {
  std::string name;
  std::string text;  // with entities resolved
  std::vector<Xml> children;

  // The first child of that name; an empty element when there is none.
  [[nodiscard]] const Xml& operator[](std::string_view child) const;
};

// The root element. Nothing: `text` is not XML, breaks off, or is over a limit.
std::optional<Xml> parse_xml(std::string_view text);
// `text` as the content of an element.
std::string xml_escape(std::string_view text);

}  // namespace backup
