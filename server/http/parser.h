// Parser: bytes of a connection in, one request after another out. The syntax is read by http_parser (Debian: libhttp-parser-dev); limits
// and the decoding of the target stand here. On the loop of the server. Hostile input ends in kWrong, never in more memory than the limits.
#pragma once

#include <http_parser.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/http/limits.h"
#include "server/http/request.h"

namespace http {

class Parser {
 public:
  explicit Parser(const Limits& limits);
  Parser(const Parser&) = delete;
  Parser& operator=(const Parser&) = delete;

  enum class Event : std::uint8_t {
    kMore,   // all bytes are taken; more are needed
    kHead,   // the headers are there: request() has everything but the body
    kWhole,  // the request is there
    kWrong,  // no HTTP, or over a limit: status() and why(); nothing more can be read from this connection
  };
  // Takes bytes up to the next event and removes them from `data`.
  Event feed(std::string_view& data);

  [[nodiscard]] Request& request() { return request_; }
  // After kWhole, once: the next request begins.
  Request take();
  // Since the last take(): a part of a request has arrived.
  [[nodiscard]] bool begun() const { return begun_; }
  // Bytes of the request line and the headers so far.
  [[nodiscard]] std::size_t head_size() const { return head_size_; }
  // From kHead on. The length of the body that the client has announced; 0 when it is chunked.
  [[nodiscard]] std::uint64_t body_announced() const { return body_announced_; }
  [[nodiscard]] bool has_body() const { return chunked_ || body_announced_ > 0; }
  [[nodiscard]] bool keep_alive() const { return keep_alive_; }
  [[nodiscard]] bool http_1_1() const { return http_1_1_; }

  [[nodiscard]] int status() const { return status_; }
  [[nodiscard]] const std::string& why() const { return why_; }

 private:
  static const http_parser_settings& settings();
  int on_header_part(std::string& part, std::string_view text);
  int on_head();
  int on_body(std::string_view text);
  int wrong(int status, std::string why);
  int finish_header();
  bool read_target();

  const Limits& limits_;
  http_parser parser_{};
  Request request_;
  std::string target_;
  std::string name_;
  std::string value_;
  bool in_value_ = false;
  bool head_done_ = false;
  std::size_t head_size_ = 0;
  std::size_t header_count_ = 0;
  std::uint64_t body_announced_ = 0;
  bool chunked_ = false;
  bool keep_alive_ = false;
  bool http_1_1_ = false;
  bool begun_ = false;
  Event event_ = Event::kMore;
  int status_ = 0;
  std::string why_;
};

}  // namespace http
