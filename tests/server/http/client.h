// A client that sends exactly the bytes it is told to: real sockets, blocking, with a deadline.
#pragma once

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <utility>

#include "tests/support/patience.h"

namespace http {

class Client {
 public:
  // `address` is "127.0.0.1:port". `from`: the client's own address.
  explicit Client(const std::string& address, const char* from = nullptr) {
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(static_cast<std::uint16_t>(std::atoi(address.substr(address.rfind(':') + 1).c_str())));
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    fd_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const timeval deadline{test_support::kPatienceSeconds, 0};
    ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &deadline, sizeof deadline);
    if (from != nullptr) {
      sockaddr_in own{};
      own.sin_family = AF_INET;
      own.sin_addr.s_addr = ::inet_addr(from);
      EXPECT_EQ(::bind(fd_, reinterpret_cast<const sockaddr*>(&own), sizeof own), 0) << from;
    }
    EXPECT_EQ(::connect(fd_, reinterpret_cast<const sockaddr*>(&to), sizeof to), 0) << address;
  }
  ~Client() { hang_up(); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // False: the server has closed the connection.
  bool send(const std::string& bytes) {
    std::size_t sent = 0;
    while (sent < bytes.size()) {
      const ssize_t count = ::send(fd_, bytes.data() + sent, bytes.size() - sent, MSG_NOSIGNAL);
      if (count <= 0) return false;
      sent += static_cast<std::size_t>(count);
    }
    return true;
  }
  // Reads until `end` has arrived; returns everything up to it. Less: the connection has ended.
  std::string read_to(const std::string& end) {
    std::size_t at = std::string::npos;
    std::size_t seen = 0;  // there is no `end` before it
    while ((at = input_.find(end, seen)) == std::string::npos) {
      seen = input_.size() - std::min(input_.size(), end.size());
      if (!read_more()) return std::exchange(input_, {});
    }
    const std::string out = input_.substr(0, at + end.size());
    input_.erase(0, out.size());
    return out;
  }
  // One answer: its head and, as Content-Length says, its body.
  std::string answer(bool has_body = true) {
    std::string out = read_to("\r\n\r\n");
    const std::size_t at = out.find("Content-Length: ");
    if (!has_body || at == std::string::npos) return out;
    const auto size = static_cast<std::size_t>(std::atoll(out.c_str() + at + 16));
    while (input_.size() < size)
      if (!read_more()) break;
    out += input_.substr(0, size);
    input_.erase(0, size);
    return out;
  }
  std::string read_to_end() {
    while (read_more()) {
    }
    return std::exchange(input_, {});
  }
  // What has come, at least one byte. "": the connection has ended.
  std::string read_some() {
    if (input_.empty()) read_more();
    return std::exchange(input_, {});
  }
  void end_sending() { ::shutdown(fd_, SHUT_WR); }
  void hang_up() {
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
  }

 private:
  bool read_more() {
    char buffer[65536];
    const ssize_t count = ::recv(fd_, buffer, sizeof buffer, 0);
    if (count <= 0) return false;
    input_.append(buffer, static_cast<std::size_t>(count));
    return true;
  }

  int fd_ = -1;
  std::string input_;
};

}  // namespace http
