// See strangers.h.
#include "server/http/strangers.h"

namespace http {
namespace {

// An address is ranked in steps of this size, and each connection counts as one. So a client with a usual request ranks no higher than a silent one.
constexpr std::size_t kStepSize = std::size_t{8} << 10;

}  // namespace

void Strangers::add(Connection* connection, const std::string& address) {
  const std::uint64_t number = next_number_++;
  all_[connection] = {address, number};
  hosts_[address].by_number[number] = connection;
  rank_again(address);
}

void Strangers::set_size(Connection* connection, std::size_t size) {
  const auto found = all_.find(connection);
  if (found == all_.end() || found->second.size == size) return;
  Stranger& stranger = found->second;
  hosts_[stranger.address].size += size - stranger.size;
  size_ += size - stranger.size;
  stranger.size = size;
  rank_again(stranger.address);
}

void Strangers::remove(Connection* connection) {
  const auto gone = all_.extract(connection);
  if (gone.empty()) return;
  const Stranger& stranger = gone.mapped();
  Host& host = hosts_[stranger.address];
  host.by_number.erase(stranger.number);
  host.size -= stranger.size;
  size_ -= stranger.size;
  rank_again(stranger.address);
}

Connection* Strangers::first_to_go() const { return order_.empty() ? nullptr : order_.rbegin()->second; }

void Strangers::rank_again(const std::string& address) {
  Host& host = hosts_[address];
  order_.erase(host.rank);
  if (host.by_number.empty()) {
    hosts_.erase(address);
    return;
  }
  const auto& [number, oldest] = *host.by_number.begin();
  host.rank = {host.by_number.size() + host.size / kStepSize, UINT64_MAX - number};
  order_[host.rank] = oldest;
}

}  // namespace http
