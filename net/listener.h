// Opens the socket that a node listens on. It uses plain system calls
// before any loop runs, so that a wrong address makes the start fail.
// Caller: net/peer/tcp_transport.cc. Any thread. Looks up a host name, which blocks.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "net/address.h"

namespace net {

enum class Reach : std::uint8_t { kLoopbackOnly, kAnywhere };

struct Listener {
  int fd = -1;          // bound, listening, non-blocking; the caller closes it, by base/os/descriptors.h
  std::string address;  // "host:port" with the real port
};

// "[::]" means all addresses of IPv6 and IPv4, whatever net.ipv6.bindv6only says; on a kernel without IPv6, those of IPv4.
// `key` is the configuration key that errors name. Errors: kConfig (not "host:port", unknown host, not loopback),
// kAddress (in use, not an address of this machine, no permission).
base::Result<Listener> open_listener(const std::string& listen, const std::string& key, Reach reach);
// The errors of open_listener(), but kAddress for an unknown host.
// It does not listen, so it keeps no node from its port. kAny: the port is not tried.
enum class Port : std::uint8_t { kGiven, kAny };
base::Status check_listener(const std::string& listen, const std::string& key, Reach reach, Port port);
// Whether the host of `address` is that IP address, or a name of it.
bool resolves_to(const Address& address, const std::string& ip);
// The loopback address that open_listener() would take for the host of `address`, without a port. Empty: another address, or an unknown host.
std::string loopback_address_of(const Address& address);

}  // namespace net
