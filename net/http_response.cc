// See http_response.h.
#include "net/http_response.h"

namespace net {

HttpResponse::State HttpResponse::feed(std::string_view bytes) {
  constexpr std::size_t kSizeMax = std::size_t{16} << 10;
  if (state_ != State::kMore || bytes.empty()) return state_;
  size_ += bytes.size();
  http_parser_settings settings{};
  settings.on_body = [](http_parser* parser, const char* at, std::size_t size) {
    static_cast<HttpResponse*>(parser->data)->body_.append(at, size);
    return 0;
  };
  settings.on_message_complete = [](http_parser* parser) {
    static_cast<HttpResponse*>(parser->data)->state_ = State::kWhole;
    return 1;  // stops it
  };
  parser_.data = this;
  const bool taken =
      size_ <= kSizeMax && http_parser_execute(&parser_, &settings, bytes.data(), bytes.size()) == bytes.size();
  if (state_ == State::kMore && (!taken || HTTP_PARSER_ERRNO(&parser_) != HPE_OK)) state_ = State::kWrong;
  return state_;
}

}  // namespace net
