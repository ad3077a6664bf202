// Clients that listen (shared_client.h). Every message comes once and in order, or a gap says how many are missing.
#include <algorithm>

#include "cache/state.h"
#include "tests/sim/shared/shared_client.h"

namespace sim {
namespace {

constexpr const char* kTopics[] = {"topic0", "topic1", kRows};

}  // namespace

void ListenClient::turn(node::Node& node) {
  for (const char* const topic : kTopics) {
    if (topics_.count(topic) != 0) continue;
    return node.listen(connection_, topic, call([this, topic](const base::Status& listens) {
                         if (!listens) return;
                         const auto last = cluster_.node(node_)->shared()->topics().list();
                         topics_[topic].number = last.count(topic) != 0 ? last.at(topic) : 0;
                       }));
  }
  if (now() < rests_until_) return;
  if (random_.chance(1, 12)) rests_until_ = now() + some_time(4000);
  node.poll(connection_, node.now() + some_time(1000),
            call([this](const base::Result<std::optional<node::Delivery>>& delivery) {
              if (delivery && *delivery) take(*cluster_.node(node_), **delivery);
            }));
}

void ListenClient::take(node::Node& node, const node::Delivery& delivery) {
  Heard& heard = topics_.at(delivery.topic);
  if (delivery.message == nullptr) {
    heard.number += delivery.lost;
    heard.any = true;
    ++record_.counts.gaps;
    return;
  }
  ++record_.counts.heard;
  const cache::Message& message = *delivery.message;
  // The first one may have been on its way when the client began to listen.
  const bool fits = message.position == heard.number + 1 || (!heard.any && message.position <= heard.number);
  if (!fits)
    breach("message " + std::to_string(message.position) + " of " + message.topic + " comes after " +
           std::to_string(heard.number));
  heard = {message.position, true};
  const std::int64_t payload = std::get<std::int64_t>(message.payload);
  const auto known = record_.messages.emplace(std::pair{message.topic, message.position}, payload).first;
  if (known->second != payload)
    breach("message " + std::to_string(message.position) + " of " + message.topic + " says " + std::to_string(payload) +
           ", and " + std::to_string(known->second) + " elsewhere");
  if (message.index > node.applied()) breach("a message came before what it speaks of");
  if (message.topic != kRows) return;
  // A database that has stopped gives an error. If it stopped at the start of its node, it has no image.
  if (cluster_.image(node_) == nullptr) {
    const auto databases = node.status().databases;
    const auto has_stopped = [](const auto& each) {
      return each.name == kDatabase && each.image.state != pages::ImageState::kOk;
    };
    if (std::none_of(databases.begin(), databases.end(), has_stopped))
      breach("a message speaks of a database that is not here");
    return;
  }
  if (!cluster_.image(node_)->sound()) return;
  const std::vector<std::uint64_t> rows = cluster_.image(node_)->operations();
  if (std::count(rows.begin(), rows.end(), static_cast<std::uint64_t>(payload)) != 1)
    breach("a message speaks of operation " + std::to_string(payload) + ", which cannot be read here");
}

bool ListenClient::has_heard(const std::map<std::string, std::uint64_t>& last) const {
  return std::all_of(topics_.begin(), topics_.end(), [&last](const auto& topic) {
    const auto found = last.find(topic.first);
    return found == last.end() || topic.second.number >= found->second;
  });
}

}  // namespace sim
