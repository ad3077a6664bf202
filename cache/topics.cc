// Positions of messages (cache/topics.h).
#include "cache/topics.h"

namespace cache {

std::map<std::string, std::uint64_t> Topics::list() const {
  base::MutexLock lock(mutex_);
  return last_;
}

std::uint64_t Topics::last(const std::string& topic) const {
  base::MutexLock lock(mutex_);
  const auto it = last_.find(topic);
  return it == last_.end() ? 0 : it->second;
}

base::Result<Value> Topics::apply(const Position& at, const Notify& notify) {
  base::MutexLock lock(mutex_);
  if (last_.count(notify.topic) == 0 && last_.size() >= kCountMax)
    return base::make_error(base::Code::kFull,
                            "there are " + std::to_string(kCountMax) +
                                " topics, which is the limit; put a part of the name into the payload");
  const std::uint64_t position = ++last_[notify.topic];
  messages_.push_back(std::make_shared<const Message>(Message{notify.topic, position, at.index, notify.payload}));
  return Value{static_cast<std::int64_t>(position)};
}

void Topics::save(base::Writer& out) const {
  base::MutexLock lock(mutex_);
  out.varint(last_.size());
  for (const auto& [topic, position] : last_) {
    out.text(topic);
    out.u64(position);
  }
}

void Topics::load(base::Reader& in) {
  base::MutexLock lock(mutex_);
  const std::uint64_t count = in.varint();
  for (std::uint64_t i = 0; i < count && in.ok(); ++i) {
    const std::string topic = in.text();
    last_[topic] = in.u64();
  }
}

}  // namespace cache
