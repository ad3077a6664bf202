// A TCP relay on loopback that delays each direction by a fixed time. bench/loopback.py builds and starts it.
//
//   relay DELAY_US PORT...
//
// It connects whoever dials 127.0.0.2:PORT to 127.0.0.1:PORT, and prints a line when it listens. It shares the processors with what is measured,
// so one thread serves all connections, and sleeps in ppoll(), whose timeout is finer than a millisecond.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <string>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

constexpr std::uint32_t kDoor = INADDR_LOOPBACK + 1;

struct Chunk {
  Clock::time_point due;
  std::string bytes;  // empty: the end of the stream
};

// One socket of a connection. The two sockets of a connection are neighbours: 2n and 2n + 1.
struct End {
  int fd = -1;
  bool readable = true;
  bool full = false;  // the last send found no room
  std::deque<Chunk> outgoing{};
};

sockaddr_in address(std::uint32_t host, int port) {
  sockaddr_in result{};
  result.sin_family = AF_INET;
  result.sin_port = htons(static_cast<std::uint16_t>(port));
  result.sin_addr.s_addr = htonl(host);
  return result;
}

void enable(int fd, int level, int option) {
  const int on = 1;
  setsockopt(fd, level, option, &on, sizeof on);
}

class Relay {
 public:
  explicit Relay(Clock::duration delay) : delay_(delay) {}

  void listen_at(int port) {
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    const sockaddr_in door = address(kDoor, port);
    enable(fd, SOL_SOCKET, SO_REUSEADDR);
    if (bind(fd, reinterpret_cast<const sockaddr*>(&door), sizeof door) != 0 || listen(fd, SOMAXCONN) != 0) {
      std::perror(("relay: 127.0.0.2:" + std::to_string(port)).c_str());
      std::exit(1);
    }
    doors_.push_back({fd, port});
  }

  void step() {
    wait();
    const std::size_t count = ends_.size();
    for (std::size_t at = 0; at < count; ++at) {
      if (polled_[at].revents == 0) continue;
      ends_[at].full = false;
      if (ends_[at].readable) receive(ends_[at], ends_[at ^ 1]);
    }
    for (End& end : ends_) deliver(end);
    for (std::size_t at = 0; at < doors_.size(); ++at) {
      if (polled_[count + at].revents != 0) admit(doors_[at]);
    }
    close_finished();
  }

 private:
  struct Door {
    int fd;
    int port;
  };

  void wait() {
    const auto now = Clock::now();
    auto wake = now + std::chrono::seconds(1);
    polled_.clear();
    for (const End& end : ends_) {
      const auto events = static_cast<short>((end.readable ? POLLIN : 0) | (end.full ? POLLOUT : 0));
      polled_.push_back({events != 0 ? end.fd : -1, events, 0});
      if (!end.full && !end.outgoing.empty()) wake = std::min(wake, std::max(now, end.outgoing.front().due));
    }
    for (const Door& door : doors_) polled_.push_back({door.fd, POLLIN, 0});
    const auto ns = std::chrono::nanoseconds(wake - now).count();
    const timespec timeout{ns / 1'000'000'000, ns % 1'000'000'000};
    ppoll(polled_.data(), polled_.size(), &timeout, nullptr);
  }

  void receive(End& from, End& to) {
    const ssize_t size = recv(from.fd, buffer_, sizeof buffer_, MSG_DONTWAIT);
    if (size < 0 && errno == EAGAIN) return;
    from.readable = size > 0;
    to.outgoing.push_back({Clock::now() + delay_, std::string(buffer_, size > 0 ? static_cast<std::size_t>(size) : 0)});
  }

  static void deliver(End& to) {
    while (!to.full && !to.outgoing.empty() && to.outgoing.front().due <= Clock::now()) {
      std::string& bytes = to.outgoing.front().bytes;
      const ssize_t sent = bytes.empty() ? shutdown(to.fd, SHUT_WR)
                                         : send(to.fd, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent > 0) bytes.erase(0, static_cast<std::size_t>(sent));
      // After any other error the receiver has gone, and the read of its socket says so.
      to.full = sent >= 0 ? !bytes.empty() : errno == EAGAIN;
      if (!to.full) to.outgoing.pop_front();
    }
  }

  void admit(const Door& door) {
    const int outside = accept(door.fd, nullptr, nullptr);
    if (outside < 0) return;
    const int inside = socket(AF_INET, SOCK_STREAM, 0);
    const sockaddr_in server = address(INADDR_LOOPBACK, door.port);
    const bool connected = connect(inside, reinterpret_cast<const sockaddr*>(&server), sizeof server) == 0;
    for (const int fd : {outside, inside}) {
      enable(fd, IPPROTO_TCP, TCP_NODELAY);
      if (connected) ends_.push_back({fd});
      if (!connected) close(fd);
    }
  }

  void close_finished() {
    const auto finished = [](const End& end) { return !end.readable && end.outgoing.empty(); };
    for (auto pair = ends_.begin(); pair != ends_.end();) {
      if (!finished(pair[0]) || !finished(pair[1])) {
        pair += 2;
        continue;
      }
      close(pair[0].fd);
      close(pair[1].fd);
      pair = ends_.erase(pair, pair + 2);
    }
  }

  Clock::duration delay_;
  std::vector<Door> doors_;
  std::vector<End> ends_;
  std::vector<pollfd> polled_;  // the ends, then the doors
  char buffer_[1 << 16];
};

}  // namespace

int main(int count, char** words) {
  if (count < 3) {
    std::fputs("usage: relay DELAY_US PORT...\n", stderr);
    return 2;
  }
  prctl(PR_SET_TIMERSLACK, 1);  // else Linux may end each sleep 50 microseconds late
  Relay relay{std::chrono::microseconds(std::stol(words[1]))};
  for (int at = 2; at < count; ++at) relay.listen_at(std::stoi(words[at]));
  std::puts("ready");
  std::fflush(stdout);
  for (;;) relay.step();
}
