// HttpResponse: reads the answers of a node to the two small requests that we make without libcurl: the upgrade of a process without a node, and
// the proxy's /ready. The syntax is read by http_parser. One thread at a time.
#pragma once

#include <http_parser.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace net {

class HttpResponse {
 public:
  enum class State : std::uint8_t { kMore, kWhole, kWrong };  // kWrong: no HTTP, or longer than 16 KiB

  HttpResponse() { http_parser_init(&parser_, HTTP_RESPONSE); }
  // Takes bytes of one response. What follows its end is dropped. An answer 101 ends with its headers.
  State feed(std::string_view bytes);
  // 0: its first line has not come.
  [[nodiscard]] int status() const { return static_cast<int>(parser_.status_code); }
  [[nodiscard]] const std::string& body() const { return body_; }

 private:
  http_parser parser_{};
  State state_ = State::kMore;
  std::size_t size_ = 0;
  std::string body_;
};

}  // namespace net
