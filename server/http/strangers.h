// Strangers: the connections that have not logged in, on a server that asks for a login. They give way when connections or memory run out, so
// that nobody without a password can keep the clients out. First goes the oldest connection of the address that holds most.
// On the loop of the server.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace http {

class Connection;

class Strangers {
 public:
  // A new stranger, which holds nothing yet. `address`: client_address().
  void add(Connection* connection, const std::string& address);
  // It holds `size` bytes of requests now. Nothing happens for one that is no stranger, also in remove().
  void set_size(Connection* connection, std::size_t size);
  // It has logged in, or has gone.
  void remove(Connection* connection);

  // Bytes of requests that all hold together.
  [[nodiscard]] std::size_t size() const { return size_; }
  // Null: there is no stranger.
  [[nodiscard]] Connection* first_to_go() const;

 private:
  struct Stranger {
    std::string address;
    std::uint64_t number = 0;  // in the order of arrival
    std::size_t size = 0;
  };
  // The larger, the sooner: what an address holds, then the age of its oldest connection.
  using Rank = std::pair<std::size_t, std::uint64_t>;
  struct Host {
    std::map<std::uint64_t, Connection*> by_number;
    std::size_t size = 0;
    Rank rank;  // its key in `order_`
  };
  void rank_again(const std::string& address);

  std::map<Connection*, Stranger> all_;
  std::map<std::string, Host> hosts_;
  std::map<Rank, Connection*> order_;  // the oldest connection of each address
  std::uint64_t next_number_ = 0;
  std::size_t size_ = 0;
};

}  // namespace http
