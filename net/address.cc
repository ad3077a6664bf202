// Parses and checks "host:port"; see net/address.h.
#include "net/address.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <array>
#include <charconv>

#include "base/bytes.h"
#include "base/error_facts.h"

namespace net {

base::Result<Address> parse_address(const std::string& text, const std::string& what) {
  const auto bad = [&](const char* why) {
    return base::key_error(base::Code::kConfig, what, " \"" + text + "\": " + why + "; expected \"host:port\"");
  };
  const std::size_t colon = text.rfind(':');
  if (colon == std::string::npos) return bad("no port");
  Address address;
  address.host = text.substr(0, colon);
  if (address.host.size() >= 2 && address.host.front() == '[' && address.host.back() == ']') {
    address.host = address.host.substr(1, address.host.size() - 2);
  } else if (address.host.find(':') != std::string::npos) {
    return bad("an IPv6 address needs brackets");
  }
  if (address.host.empty()) return bad("no host");
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data() + colon + 1, end, address.port);
  if (error != std::errc() || stop != end) return bad("the port is not a number from 0 to 65535");
  return address;
}

std::string to_string(const Address& address) {
  const bool brackets = address.host.find(':') != std::string::npos;
  return (brackets ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

std::optional<sockaddr_storage> numeric_address(const Address& address) {
  sockaddr_storage out{};
  auto* const v4 = reinterpret_cast<sockaddr_in*>(&out);
  if (inet_pton(AF_INET, address.host.c_str(), &v4->sin_addr) == 1) {
    v4->sin_family = AF_INET;
    v4->sin_port = htons(address.port);
    return out;
  }
  auto* const v6 = reinterpret_cast<sockaddr_in6*>(&out);
  if (inet_pton(AF_INET6, address.host.c_str(), &v6->sin6_addr) == 1) {
    v6->sin6_family = AF_INET6;
    v6->sin6_port = htons(address.port);
    return out;
  }
  return {};
}

std::uint16_t port_of(const sockaddr* address) {
  if (address->sa_family == AF_INET) return ntohs(reinterpret_cast<const sockaddr_in*>(address)->sin_port);
  if (address->sa_family == AF_INET6) return ntohs(reinterpret_cast<const sockaddr_in6*>(address)->sin6_port);
  return 0;
}

std::string address_text(const sockaddr* address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const void* host = nullptr;
  int family = address->sa_family;
  if (family == AF_INET) host = &reinterpret_cast<const sockaddr_in*>(address)->sin_addr;
  if (family == AF_INET6) {
    const in6_addr& v6 = reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
    host = &v6;
    if (IN6_IS_ADDR_V4MAPPED(&v6)) {
      family = AF_INET;
      host = &v6.s6_addr[12];
    }
  }
  if (host == nullptr) return "?";
  if (inet_ntop(family, host, text.data(), text.size()) == nullptr) return "?";
  return to_string({text.data(), port_of(address)});
}

bool is_loopback(const sockaddr* address) {
  if (address->sa_family == AF_INET) {
    return ntohl(reinterpret_cast<const sockaddr_in*>(address)->sin_addr.s_addr) >> 24 == 127;
  }
  if (address->sa_family == AF_INET6) {
    const in6_addr& host = reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
    if (IN6_IS_ADDR_LOOPBACK(&host)) return true;
    return IN6_IS_ADDR_V4MAPPED(&host) && host.s6_addr[12] == 127;
  }
  return false;
}

bool is_loopback(const Address& address) {
  const auto numeric = numeric_address(address);
  return numeric ? is_loopback(reinterpret_cast<const sockaddr*>(&*numeric)) : address.host == "localhost";
}

}  // namespace net
