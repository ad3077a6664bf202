// Reads requests with http_parser; see server/http/parser.h.
#include "server/http/parser.h"

#include <algorithm>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/percent.h"

namespace http {
namespace {

Parser& parser_of(http_parser* raw) { return *static_cast<Parser*>(raw->data); }

}  // namespace

Parser::Parser(const Limits& limits) : limits_(limits) {
  http_parser_init(&parser_, HTTP_REQUEST);
  parser_.data = this;
}

// The library calls these with the parts of a request. A result other than 0 stops it.
const http_parser_settings& Parser::settings() {
  static const http_parser_settings all = [] {
    http_parser_settings out{};
    http_parser_settings_init(&out);
    out.on_message_begin = [](http_parser* raw) {
      parser_of(raw).begun_ = true;
      return 0;
    };
    out.on_url = [](http_parser* raw, const char* at, std::size_t size) {
      Parser& parser = parser_of(raw);
      return parser.on_header_part(parser.target_, {at, size});
    };
    out.on_header_field = [](http_parser* raw, const char* at, std::size_t size) {
      Parser& parser = parser_of(raw);
      if (parser.in_value_ && parser.finish_header() != 0) return -1;
      return parser.on_header_part(parser.name_, {at, size});
    };
    out.on_header_value = [](http_parser* raw, const char* at, std::size_t size) {
      Parser& parser = parser_of(raw);
      parser.in_value_ = true;
      return parser.on_header_part(parser.value_, {at, size});
    };
    out.on_headers_complete = [](http_parser* raw) { return parser_of(raw).on_head(); };
    out.on_body = [](http_parser* raw, const char* at, std::size_t size) { return parser_of(raw).on_body({at, size}); };
    out.on_message_complete = [](http_parser* raw) {
      parser_of(raw).event_ = Event::kWhole;
      http_parser_pause(raw, 1);
      return 0;
    };
    return out;
  }();
  return all;
}

int Parser::wrong(int status, std::string why) {
  event_ = Event::kWrong;
  status_ = status;
  why_ = std::move(why);
  return -1;
}

int Parser::on_header_part(std::string& part, std::string_view text) {
  if (head_done_) return 0;  // headers behind a chunked body are dropped; the library limits their size
  head_size_ += text.size();
  if (head_size_ > limits_.head_max)
    return wrong(431,
                 "the request line and the headers are longer than " + std::to_string(limits_.head_max) + " bytes");
  part += text;
  return 0;
}

int Parser::finish_header() {
  if (head_done_) return 0;
  if (++header_count_ > limits_.headers_max)
    return wrong(431, "the request has more than " + std::to_string(limits_.headers_max) + " headers");
  name_ = base::lower_case(std::move(name_));
  // The library allows spaces. A proxy may read "Content-Length : 5" otherwise than we do.
  if (name_.find(' ') != std::string::npos) return wrong(400, "the name of a header has a space");
  value_.erase(value_.find_last_not_of(" \t") + 1);
  const auto [at, added] = request_.headers.emplace(std::move(name_), value_);
  if (!added) at->second += ", " + value_;  // RFC 9110, 5.3
  name_.clear();
  value_.clear();
  in_value_ = false;
  return 0;
}

// The target is "/path?query", or has the scheme and host before it, or is "*".
bool Parser::read_target() {
  http_parser_url url{};
  http_parser_url_init(&url);
  if (target_ == "*") {
    request_.path = target_;
    return true;
  }
  if (http_parser_parse_url(target_.data(), target_.size(), 0, &url) != 0) return false;
  const auto part = [&](unsigned field) {
    const bool there = (url.field_set & (1U << field)) != 0;
    return there ? std::string_view(target_).substr(url.field_data[field].off, url.field_data[field].len)
                 : std::string_view();
  };
  if (!base::decode_percent(part(UF_PATH), false, request_.path)) return false;
  if (request_.path.empty()) request_.path = "/";
  std::string_view rest = part(UF_QUERY);
  while (!rest.empty()) {
    const std::string_view pair = rest.substr(0, rest.find('&'));
    rest.remove_prefix(std::min(rest.size(), pair.size() + 1));
    if (pair.empty()) continue;
    const std::size_t equals = std::min(pair.find('='), pair.size());
    std::string name;
    std::string value;
    if (!base::decode_percent(pair.substr(0, equals), true, name)) return false;
    if (!base::decode_percent(pair.substr(std::min(equals + 1, pair.size())), true, value)) return false;
    const auto first = request_.query.find(name);
    if (first == request_.query.end())
      request_.query.emplace(std::move(name), std::move(value));
    else if (first->second != value)
      request_.contradicted.insert(first->first);
  }
  return true;
}

int Parser::on_head() {
  if (in_value_ && finish_header() != 0) return -1;
  head_done_ = true;
  request_.method = http_method_str(static_cast<http_method>(parser_.method));
  if (request_.method == "CONNECT") return wrong(405, "this is no proxy");
  if (!read_target()) return wrong(400, "the request's target is not a path with an optional query");
  http_1_1_ = parser_.http_major == 1 && parser_.http_minor >= 1;
  if (parser_.http_major != 1) return wrong(505, "this server speaks HTTP/1.1");
  // http_parser refuses a length that is no number, two lengths, and a last coding other than chunked.
  chunked_ = request_.headers.contains("transfer-encoding");
  body_announced_ = chunked_ ? 0 : std::strtoull(std::string(request_.header("content-length")).c_str(), nullptr, 10);
  keep_alive_ = http_should_keep_alive(&parser_) != 0;
  event_ = Event::kHead;
  http_parser_pause(&parser_, 1);
  return 0;
}

int Parser::on_body(std::string_view text) {
  if (!request_.upload && request_.body.size() + text.size() > limits_.body_max)
    return wrong(413, "the body is longer than " + std::to_string(limits_.body_max) + " bytes (`http_body_max`)");
  request_.body += text;
  return 0;
}

Parser::Event Parser::feed(std::string_view& data) {
  event_ = Event::kMore;
  const std::size_t taken = http_parser_execute(&parser_, &settings(), data.data(), data.size());
  data.remove_prefix(std::min(taken, data.size()));
  const auto error = HTTP_PARSER_ERRNO(&parser_);
  if (error == HPE_PAUSED) {
    http_parser_pause(&parser_, 0);
    return event_;
  }
  if (error == HPE_OK) {
    // Empty lines before a request are taken silently. "Upgrade" is not answered: the client then goes on in HTTP/1.1 (RFC 9110, 7.8).
    return event_;
  }
  if (event_ != Event::kWrong) {
    const bool long_head = error == HPE_HEADER_OVERFLOW;
    wrong(long_head ? 431 : 400, long_head ? "the headers are too long"
                                           : std::string("this is not HTTP/1.1: ") + http_errno_description(error));
  }
  return event_;
}

Request Parser::take() {
  Request out = std::exchange(request_, {});
  target_.clear();
  name_.clear();
  value_.clear();
  in_value_ = false;
  head_done_ = false;
  begun_ = false;
  head_size_ = 0;
  header_count_ = 0;
  return out;
}

}  // namespace http
