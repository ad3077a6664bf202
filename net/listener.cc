// Opens the listening socket of a transport; see net/listener.h.
#include "net/listener.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>

#include "base/error_facts.h"
#include "base/os/descriptors.h"
#include "base/text/c_locale.h"
#include "net/address.h"

namespace net {
namespace {

constexpr int kBacklog = 1024;  // a turn of the loop takes only some of them

struct FreeAddresses {
  void operator()(addrinfo* list) const { ::freeaddrinfo(list); }
};

base::Result<sockaddr_storage> look_up(const Address& address, const std::string& key) {
  if (auto numeric = numeric_address(address)) return *numeric;
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE;
  addrinfo* found = nullptr;
  const int rc = ::getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &found);
  const std::unique_ptr<addrinfo, FreeAddresses> list(found);
  if (rc != 0 || !list) {
    return base::key_error(base::Code::kConfig, key,
                           " \"" + to_string(address) + "\": unknown host (" + base::lookup_error_text(rc) + ")");
  }
  sockaddr_storage out{};
  ::memcpy(&out, list->ai_addr, list->ai_addrlen);
  return out;
}

base::Error address_error(const Address& address, const std::string& key, int error) {
  std::string why = base::errno_text(error);
  if (error == EADDRINUSE) why = "the port is in use by another process";
  if (error == EADDRNOTAVAIL) why = "not an address of this machine";
  if (error == EACCES) why = "the operating system does not permit this port";
  return base::key_error(base::Code::kAddress, key,
                         " \"" + to_string(address) + "\": " + why + "; choose another address or port");
}

struct Bound {
  int fd;
  Address address;
};

base::Result<Bound> bind_socket(Address address, const std::string& key, Reach reach, Port port) {
  HQL_ASSIGN(socket_address, look_up(port == Port::kAny ? Address{address.host, 0} : address, key));
  const auto* const raw = reinterpret_cast<const sockaddr*>(&socket_address);
  if (reach == Reach::kLoopbackOnly && !is_loopback(raw)) {
    return base::key_error(base::Code::kConfig, key,
                           " \"" + to_string(address) +
                               "\": without `secret_raft` a node listens on loopback addresses only; set "
                               "`secret_raft` to the same 16 or more random characters on all nodes");
  }
  const bool v6 = raw->sa_family == AF_INET6;
  const bool any = v6 && IN6_IS_ADDR_UNSPECIFIED(&reinterpret_cast<const sockaddr_in6*>(raw)->sin6_addr);
  const int fd = base::socket_tracked(raw->sa_family, SOCK_STREAM | SOCK_NONBLOCK);
  if (fd < 0 && any && errno == EAFNOSUPPORT) return bind_socket({"0.0.0.0", address.port}, key, reach, port);
  if (fd < 0) return address_error(address, key, errno);
  const int on = 1;
  const int off = 0;
  sockaddr_storage bound{};
  socklen_t bound_size = sizeof bound;
  if (::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      (any && ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off) != 0) ||
      ::bind(fd, raw, v6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in)) != 0 ||
      ::getsockname(fd, reinterpret_cast<sockaddr*>(&bound), &bound_size) != 0) {
    const int error = errno;
    base::close_tracked(fd);
    return address_error(address, key, error);
  }
  address.port = port_of(reinterpret_cast<const sockaddr*>(&bound));
  return Bound{fd, address};
}

}  // namespace

base::Result<Listener> open_listener(const std::string& listen, const std::string& key, Reach reach) {
  HQL_ASSIGN(address, parse_address(listen, key));
  HQL_ASSIGN(bound, bind_socket(address, key, reach, Port::kGiven));
  if (::listen(bound.fd, kBacklog) == 0) return Listener{bound.fd, to_string(bound.address)};
  const int error = errno;
  base::close_tracked(bound.fd);
  return address_error(address, key, error);
}

base::Status check_listener(const std::string& listen, const std::string& key, Reach reach, Port port) {
  HQL_ASSIGN(address, parse_address(listen, key));
  if (const auto found = look_up(address, key); !found)
    return base::with_facts({base::Code::kAddress, found.error().message}, {.key = key});
  HQL_ASSIGN(bound, bind_socket(address, key, reach, port));
  base::close_tracked(bound.fd);
  return {};
}

bool resolves_to(const Address& address, const std::string& ip) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(address.host.c_str(), nullptr, &hints, &found) != 0) return false;
  const std::unique_ptr<addrinfo, FreeAddresses> list(found);
  for (const addrinfo* each = list.get(); each != nullptr; each = each->ai_next)
    if (address_text(each->ai_addr) == to_string({ip, 0})) return true;
  return false;
}

std::string loopback_address_of(const Address& address) {
  const auto found = look_up(address, "");
  if (!found) return "";
  const auto* const raw = reinterpret_cast<const sockaddr*>(&*found);
  const std::string text = address_text(raw);
  return is_loopback(raw) ? text.substr(0, text.rfind(':')) : "";
}

}  // namespace net
