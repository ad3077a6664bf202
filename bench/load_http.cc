// A load generator (load.h) for an HTTP server on loopback. Unlike wrk it waits for its last answers, so every commit is counted.
//
//   load_http CLIENTS SECONDS PAUSE_MS PORT[,PORT...] PATH BODY [READ_PATH READ_BODY]
//
// A request is a POST, with a random key in place of each "?1" of the body. It has succeeded if the status is 200 and the answer has no member
// "error". Status 409 means that it had no effect. A client keeps its connection unless the server closes it. It then dials the next port, as a
// load balancer does.
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <cstring>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "bench/load.h"

namespace {

constexpr std::size_t kMessageMax = 120;

struct Post {
  std::string path;
  std::string body;

  std::string text(int key) const {
    std::string json = body;
    for (std::size_t at = 0; (at = json.find("?1")) != std::string::npos;) json.replace(at, 2, std::to_string(key));
    return "POST " + path + " HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: " +
           std::to_string(json.size()) + "\r\n\r\n" + json;
  }
};

struct Client {
  std::vector<int> ports;
  Post main_post;
  Post read_post;
  std::size_t dials = 0;
  int fd = -1;

  bool has_read() const { return !read_post.path.empty(); }

  std::optional<load::Failure> request(load::Request which, int key) {
    if (fd < 0 && !dial()) return load::Failure{"refused", "no connection"};
    const std::string text = (which == load::Request::kRead ? read_post : main_post).text(key);
    std::string head, content;
    if (send(fd, text.data(), text.size(), MSG_NOSIGNAL) != static_cast<ssize_t>(text.size()) ||
        !receive(head, content)) {
      hang_up();
      return load::Failure{"unknown", "the connection ended without an answer"};
    }
    if (strcasestr(head.c_str(), "\r\nconnection: close") != nullptr) hang_up();
    const std::string status = head.substr(std::strlen("HTTP/1.1 "), 3);
    if (status == "200" && content.find("\"error\"") == std::string::npos) return std::nullopt;
    return load::Failure{status == "409" ? "refused" : "unknown", status + " " + content.substr(0, kMessageMax)};
  }

  bool receive(std::string& head, std::string& content) const {
    std::size_t end = 0;
    while ((end = head.find("\r\n\r\n")) == std::string::npos) {
      if (!read_more(head)) return false;
    }
    content = head.substr(end + 4);
    head.resize(end);
    constexpr char kLength[] = "\r\ncontent-length:";
    const char* length = strcasestr(head.c_str(), kLength);
    if (length == nullptr) load::fail("an answer has no Content-Length: " + head);
    for (const std::size_t size = std::stoul(length + std::strlen(kLength)); content.size() < size;) {
      if (!read_more(content)) return false;
    }
    return true;
  }

  bool read_more(std::string& text) const {
    char buffer[4096];
    const ssize_t size = read(fd, buffer, sizeof buffer);
    if (size > 0) text.append(buffer, static_cast<std::size_t>(size));
    return size > 0;
  }

  bool dial() {
    sockaddr_in server{};
    server.sin_family = AF_INET;
    server.sin_port = htons(static_cast<std::uint16_t>(ports[dials++ % ports.size()]));
    server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(fd, reinterpret_cast<const sockaddr*>(&server), sizeof server) != 0) hang_up();
    return fd >= 0;
  }

  void hang_up() {
    close(fd);
    fd = -1;
  }
};

}  // namespace

int main(int count, char** words) {
  if (count != 7 && count != 9)
    load::fail("usage: load_http CLIENTS SECONDS PAUSE_MS PORT[,PORT...] PATH BODY [READ_PATH READ_BODY]");
  const load::Plan plan(words);
  Client client{{}, {words[5], words[6]}, count == 9 ? Post{words[7], words[8]} : Post{}};
  std::istringstream ports(words[4]);
  for (std::string port; std::getline(ports, port, ',');) client.ports.push_back(std::stoi(port));
  std::vector<Client> clients(plan.clients, client);
  load::run(clients, plan);
}
