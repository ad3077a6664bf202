// What a client may take of the server (server/http/server.h): sizes in bytes, times in microseconds. Value type.
#pragma once

#include <cstddef>

#include "base/ids.h"

namespace http {

struct Limits {
  std::size_t head_max = std::size_t{64} << 10;        // request line and headers together: 431
  std::size_t headers_max = 100;                       // how many headers: 431
  std::size_t body_max = std::size_t{64} << 20;        // of one request: 413
  std::size_t small_body_max = std::size_t{64} << 10;  // instead, for BodyLimit::kSmall: 413
  std::size_t bodies_max = std::size_t{256} << 20;     // of all requests together: 503. At least body_max counts.
  std::size_t answers_max = std::size_t{256} << 20;  // of all answers that clients have not taken: 503 for new requests
  std::size_t connections_max = 20000;               // then strangers give way (server/http/strangers.h), else 503
  std::size_t strangers_max = std::size_t{32} << 20;  // of the requests of all who have not logged in: some are closed
  std::size_t upgraded_max = 1000;                    // connections that speak another protocol: 503
  std::size_t unsent_max = std::size_t{1} << 20;      // Answer::write() waits above this
  base::Micros head_time = 10 * base::kSecond;        // from the first byte of a request to the end of its headers: 408
  base::Micros body_time = 30 * base::kSecond;        // for the body, and 1 s more for each body_rate bytes: 408
  std::size_t body_rate = std::size_t{4} << 10;       // bytes per second
  base::Micros idle_time = 120 * base::kSecond;       // between two requests: closed
  base::Micros unread_time = 60 * base::kSecond;      // a client that takes nothing of its answer: closed
  base::Micros farewell_time =
      2 * base::kSecond;  // for a client to read an error and hang up while it is still sending
};

}  // namespace http
