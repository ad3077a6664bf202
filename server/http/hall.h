// Hall: what the connections of one HTTP server share: limits, login, routes and counts. On its loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "net/loop_lane.h"
#include "net/tls/tls_context.h"
#include "server/http/answer_times.h"
#include "server/http/auth/account.h"
#include "server/http/auth/login.h"
#include "server/http/limits.h"
#include "server/http/outbox.h"
#include "server/http/routes.h"
#include "server/http/strangers.h"

namespace http {

class Connection;

// Counted since the start; for /metrics.
struct Counts {
  std::uint64_t connections = 0;
  AnswerTimes answers;         // from the last byte of a request to the last of its answer
  std::uint64_t refused = 0;   // with 4xx by the server itself: syntax, limits, login
  std::uint64_t gave_way = 0;  // strangers that were closed to make room
};

// What one user has of a server (base/clients/share.h).
struct Held {
  std::size_t connections = 0;
  std::size_t bodies_size = 0;
  Outbox::Total unsent = std::make_shared<std::atomic<std::size_t>>(0);
};

struct Hall {
  Hall(Limits all_limits, std::string secret, UsersFile users, Sessions sessions, std::string host)
      : limits(all_limits),
        login(std::move(secret), std::move(users), std::move(sessions)),
        own_host(std::move(host)) {}
  // Closes strangers while there are too many connections, or strangers hold too much. One that is `spared` is never closed.
  void make_room(const Connection* spared);
  // False: no stranger can be closed.
  bool close_stranger(const Connection* spared);

  const Limits limits;
  Login login;
  const std::string own_host;            // without a port
  std::shared_ptr<net::TlsContext> tls;  // null: plain
  Routes routes;
  std::shared_ptr<net::LoopLane> lane;  // shared with answers that outlive the server (server/http/outbox.h)
  std::set<std::shared_ptr<Connection>> connections;
  Strangers strangers;
  std::map<const Account*, Held> held;  // by Caller::sharer(); none is ever removed
  std::size_t held_connections = 0;     // of all these
  std::size_t bodies_size = 0;          // of the requests that are read or answered now
  Outbox::Total unsent = std::make_shared<std::atomic<std::size_t>>(0);  // bytes of all answers
  std::size_t answering = 0;                                             // connections whose answer is on its way
  std::size_t upgraded = 0;                                              // those that speak another protocol
  bool ending = false;                                                   // no connection takes another request
  base::Task on_answered;  // when `answering` gets 0 while `ending`; may be empty
  Counts counts;
};

}  // namespace http
