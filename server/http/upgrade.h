// Upgraded: what speaks another protocol on a connection behind "101 Switching Protocols". A handler gives it to Answer::upgrade(). The connection
// (server/http/connection.h) feeds it, limits it, and destroys it when the client has gone. On the loop of the server.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/ids.h"

namespace http {

inline constexpr char kServiceProtocol[] =
    "hiqlite/1";  // of processes without a node (server/service/remote_service.h)

class Upgraded {
 public:
  virtual ~Upgraded() = default;
  // The next bytes of the client. Empty: answers have left, so look whether there is room for what came before.
  virtual void receive(std::string_view bytes) = 0;
  // Whether it takes more now. If not, the connection is not read.
  [[nodiscard]] virtual bool has_room() const = 0;
  // Bytes of the client that it keeps.
  [[nodiscard]] virtual std::size_t held() const = 0;
  // Every request has its answer: a server that stops may end the connection.
  [[nodiscard]] virtual bool at_rest() const = 0;
  // The client has been silent for too long, or sends too slowly.
  [[nodiscard]] virtual bool overdue(base::Micros now) const = 0;
};

}  // namespace http
