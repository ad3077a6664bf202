// Messages to those who listen.
#include "node/inboxes.h"

#include <algorithm>
#include <utility>

#include "base/planted_bug.h"

namespace node {
namespace {

// A poll waits at most so long past its deadline, for a message whose rows may be readable already.
constexpr base::Micros kOvertimeMax = 5 * base::kSecond;

std::size_t weight(const Delivery& delivery) {
  return delivery.topic.size() + (delivery.message ? base::size_of(delivery.message->payload) : 0);
}

}  // namespace

base::Status Inboxes::listen(std::uint64_t connection, const std::string& topic, std::uint64_t last) {
  std::map<std::string, std::uint64_t>& topics = inboxes_[connection].topics;
  if (topics.size() >= kTopicsMax && topics.count(topic) == 0)
    return base::make_error(base::Code::kFull,
                            "this connection listens to " + std::to_string(kTopicsMax) +
                                " topics, which is the limit; put a part of the name into the payload");
  topics.try_emplace(topic, last);
  return base::ok();
}

void Inboxes::unlisten(std::uint64_t connection, const std::string& topic) {
  const auto it = inboxes_.find(connection);
  if (it == inboxes_.end()) return;
  it->second.topics.erase(topic);
  if (it->second.topics.empty() && it->second.deliveries.empty() && !it->second.waiting) inboxes_.erase(it);
}

void Inboxes::close(std::uint64_t connection) {
  const auto it = inboxes_.find(connection);
  if (it == inboxes_.end()) return;
  const Done waiting = std::move(it->second.waiting);
  inboxes_.erase(it);
  if (waiting) waiting(std::optional<Delivery>());
}

void Inboxes::stop_waiting(std::uint64_t connection) {
  const auto it = inboxes_.find(connection);
  if (it == inboxes_.end() || !it->second.waiting) return;
  std::exchange(it->second.waiting, nullptr)(std::optional<Delivery>());
}

void Inboxes::poll(std::uint64_t connection, base::Micros deadline, Done done) {
  const auto it = inboxes_.find(connection);
  if (it == inboxes_.end())
    return done(
        base::make_error(base::Code::kMisuse, "this connection listens to nothing; call hql_listen(topic) first"));
  if (auto delivery = next(it->second)) return done(std::move(delivery));
  const base::Index index = due(it->second);
  const bool owed = !databases_.applied_or_stalled(index);
  if (!owed && deadline <= site_.now()) return done(std::optional<Delivery>());
  if (it->second.waiting)
    return done(base::make_error(base::Code::kBusy, "another call of this connection waits for messages already"));
  it->second.waiting = std::move(done);
  it->second.deadline = deadline;
  it->second.due = index;
}

// The applier makes a row readable a moment before the loop lane hears of it. Who has read the row must get its message.
base::Index Inboxes::due(const Inbox& inbox) const {
  const base::Index installed = databases_.out_of_step() ? databases_.in_step_at() : base::Index{};
  for (const cache::SharedMessage& message : undelivered_)
    if (inbox.topics.count(message->topic) != 0) return std::max(installed, message->index);
  return installed;
}

bool Inboxes::is_over(const Inbox& inbox) const {
  const base::Micros now = site_.now();
  return inbox.deadline <= now && (inbox.deadline + kOvertimeMax <= now || databases_.applied_or_stalled(inbox.due));
}

void Inboxes::take(std::vector<cache::SharedMessage> messages) {
  if (inboxes_.empty()) return;
  for (cache::SharedMessage& message : messages) undelivered_.push_back(std::move(message));
}

void Inboxes::applied(base::Index index) {
  const auto is_shown = [&](base::Index at) { return at <= index && databases_.shows({}, at); };
  while (!undelivered_.empty() && (is_shown(undelivered_.front()->index) || PLANTED_BUG("message_before_row"))) {
    const cache::SharedMessage message = std::move(undelivered_.front());
    undelivered_.pop_front();
    for (auto& [connection, inbox] : inboxes_) {
      const auto topic = inbox.topics.find(message->topic);
      if (topic == inbox.topics.end()) continue;
      topic->second = message->position;
      put(inbox, {message->topic, message, 0});
    }
  }
}

void Inboxes::jumped(const std::map<std::string, std::uint64_t>& positions) {
  undelivered_.clear();
  for (auto& [connection, inbox] : inboxes_) {
    for (auto& [topic, last] : inbox.topics) {
      const auto now = positions.find(topic);
      if (now == positions.end() || now->second <= last || PLANTED_BUG("gap_not_told")) continue;
      put(inbox, {topic, nullptr, now->second - last});
      last = now->second;
    }
  }
}

// Of an inbox that nobody empties the oldest messages go, and are counted.
void Inboxes::put(Inbox& inbox, Delivery delivery) {
  inbox.bytes += weight(delivery);
  inbox.deliveries.push_back(std::move(delivery));
  while (inbox.deliveries.size() > kCountMax || inbox.bytes > kBytesMax) {
    const Delivery& oldest = inbox.deliveries.front();
    inbox.lost[oldest.topic] += oldest.message ? 1 : oldest.lost;
    inbox.bytes -= weight(oldest);
    inbox.deliveries.pop_front();
  }
  if (!inbox.waiting) return;
  const Done done = std::exchange(inbox.waiting, nullptr);
  site_.post([done, delivery = next(inbox)] { done(delivery); });
}

std::optional<Delivery> Inboxes::next(Inbox& inbox) {
  if (const auto gap = inbox.lost.begin(); gap != inbox.lost.end()) {
    Delivery delivery{gap->first, nullptr, gap->second};
    inbox.lost.erase(gap);
    return delivery;
  }
  if (inbox.deliveries.empty()) return std::nullopt;
  Delivery delivery = std::move(inbox.deliveries.front());
  inbox.deliveries.pop_front();
  inbox.bytes -= weight(delivery);
  return delivery;
}

void Inboxes::tick() {
  std::vector<Done> late;
  for (auto& [connection, inbox] : inboxes_)
    if (inbox.waiting && is_over(inbox)) late.push_back(std::exchange(inbox.waiting, nullptr));
  for (const Done& done : late) done(std::optional<Delivery>());
}

void Inboxes::abandon(const base::Error& why) {
  for (auto& [connection, inbox] : std::exchange(inboxes_, {}))
    if (inbox.waiting) inbox.waiting(why);
}

}  // namespace node
