// The answers that hql_remote() and the proxy read.
#include "net/http_response.h"

#include <gtest/gtest.h>

#include <string>

namespace net {
namespace {

using State = HttpResponse::State;

TEST(HttpResponse, AnyFraming_ByteByByte_EndsWithItsLastByte) {
  for (const std::string text : {"HTTP/1.1 503 Busy\r\ncontent-length: 2\r\n\r\n{}",
                                 "HTTP/1.1 503 Busy\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n"}) {
    HttpResponse response;
    for (std::size_t i = 0; i < text.size(); ++i)
      ASSERT_EQ(response.feed(text.substr(i, 1)), i + 1 < text.size() ? State::kMore : State::kWhole) << i;
    EXPECT_EQ(response.status(), 503);
    EXPECT_EQ(response.body(), "{}");
  }
}

TEST(HttpResponse, Upgrade_EndsWithItsHeaders) {
  HttpResponse response;
  EXPECT_EQ(response.feed("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n"),
            State::kWhole);
  EXPECT_EQ(response.status(), 101);
}

TEST(HttpResponse, OtherProtocolOrTooLong_IsWrong) {
  EXPECT_EQ(HttpResponse().feed("SSH-2.0-OpenSSH\r\n"), State::kWrong);
  EXPECT_EQ(HttpResponse().feed("HTTP/1.1 200 OK\r\nContent-Length: 20000\r\n\r\n" + std::string(20000, 'x')),
            State::kWrong);
}

}  // namespace
}  // namespace net
