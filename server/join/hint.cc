// See hint.h.
#include "server/join/hint.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/os/descriptors.h"
#include "base/os/posix_env.h"
#include "net/client_socket.h"
#include "net/listener.h"
#include "server/join/token.h"

namespace server {
namespace {

constexpr std::string_view kBlankGreeting = "hiqlite blank\n";
constexpr char kPortWanted[] = "node";
constexpr base::Micros kHintSilence = 50 * base::kMillisecond;  // a node that dials speaks sooner
constexpr base::Micros kHintStepMax = 700 * base::kMillisecond;
constexpr char kListedFile[] = "server.listed";
constexpr std::size_t kHintSizeMax = 8192;

bool is_readable(int fd, base::Micros deadline) {
  pollfd waiting{fd, POLLIN, 0};
  const base::Micros left = std::max<base::Micros>(0, deadline - base::now());
  return ::poll(&waiting, 1, static_cast<int>((left + base::kMillisecond - 1) / base::kMillisecond)) > 0;
}

std::string read_hint(int fd) {
  if (is_readable(fd, base::now() + kHintSilence)) return "";
  if (::send(fd, kBlankGreeting.data(), kBlankGreeting.size(), MSG_NOSIGNAL) < 0) return "";
  std::string text;
  for (const base::Micros deadline = base::now() + kHintStepMax;
       text.size() < kHintSizeMax && is_readable(fd, deadline);) {
    std::array<char, 1024> part{};
    const ssize_t size = ::recv(fd, part.data(), part.size(), MSG_DONTWAIT);
    if (size <= 0) break;
    text.append(part.data(), static_cast<std::size_t>(size));
    if (const std::size_t end = text.find('\n'); end != std::string::npos) return text.substr(0, end);
  }
  return "";
}

// Only a process of this machine connects from the address that it calls, or from loopback.
bool is_local_peer(int fd) {
  const auto host_by = [fd](auto name_of) {
    sockaddr_storage name{};
    socklen_t size = sizeof name;
    auto* const generic = reinterpret_cast<sockaddr*>(&name);
    const auto address = net::parse_address(name_of(fd, generic, &size) == 0 ? net::address_text(generic) : "", "");
    return address ? address->host : "";
  };
  const std::string peer = host_by(::getpeername);
  return !peer.empty() && (peer == host_by(::getsockname) || net::is_loopback(net::Address{peer, 0}));
}

// Returns when the machine has ended the connection.
bool tell_blank_machine(const net::Address& to, const std::string& line) {
  using Io = net::ClientSocket::Io;
  const auto socket = net::ClientSocket::open_tcp(to, nullptr, base::now() + kHintStepMax);
  const base::Micros deadline = base::now() + kHintStepMax;
  base::Bytes greeting(kBlankGreeting.size());
  if (!socket || (*socket)->read_all(greeting, deadline) != Io::kDone || base::text_of(greeting) != kBlankGreeting ||
      (*socket)->write_all(base::view_of(line + "\n"), deadline) != Io::kDone)
    return false;
  return (*socket)->read_all(greeting, deadline) != Io::kDone;
}

}  // namespace

bool send_hint(const net::Address& to, const std::vector<net::Address>& members) {
  return tell_blank_machine(to, to_string(members));
}

void reclaim_port(const std::string& listen) {
  if (net::check_listener(listen, "", net::Reach::kAnywhere, net::Port::kGiven)) return;
  if (const auto address = net::parse_address(listen, "")) tell_blank_machine(*address, kPortWanted);
}

base::Result<std::unique_ptr<HintListener>> HintListener::open(const net::Address& address) {
  HQL_ASSIGN(listener, net::open_listener(net::to_string(address), "--address", net::Reach::kAnywhere));
  return std::unique_ptr<HintListener>(new HintListener(listener.fd));
}

HintListener::~HintListener() {
  if (is_open()) base::close_tracked(fd_);
}

// Each connection ends with a reset. A node that has dialled takes that for an absent peer, and the port is free at once.
std::vector<net::Address> HintListener::wait(base::Micros deadline) {
  while (base::now() < deadline && is_readable(fd_, deadline)) {
    const int fd = ::accept4(fd_, nullptr, nullptr, SOCK_CLOEXEC);
    if (fd < 0) continue;
    const std::string line = read_hint(fd);
    if (line == kPortWanted && is_local_peer(fd)) base::close_tracked(std::exchange(fd_, -1));
    const linger at_once{1, 0};
    ::setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    ::close(fd);
    if (auto members = parse_addresses(line); !members.empty()) return members;
  }
  return {};
}

std::string listed_mark_path(const std::string& data_dir) { return data_dir + "/" + kListedFile; }

base::Status mark_listed(const std::string& data_dir, const std::vector<net::Address>& members) {
  return base::write_file_atomic(base::posix_env(), data_dir, kListedFile, base::view_of(to_string(members)));
}

base::Status check_not_listed(const std::string& data_dir) {
  const std::string path = listed_mark_path(data_dir);
  if (::access(path.c_str(), F_OK) != 0) return {};
  const auto members = base::read_file(base::posix_env(), path, kHintSizeMax);
  return base::make_error(base::Code::kConfig,
                          "this machine has the address of a member of the cluster at " +
                              (members ? to_string(parse_addresses(base::text_of(*members))) : "") +
                              ", so it forms no cluster of its own. To rejoin, start it with the command that `hiqlite "
                              "token --lasting` prints there. For a separate cluster, remove that member or stop those "
                              "nodes, then delete " +
                              path);
}

}  // namespace server
