// See feed.h.
#include "server/changes/feed.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "server/backup/work_folder.h"
#include "server/changes/log_reading.h"

namespace changes {

using base::Code;
using base::Index;
using base::Micros;
using base::Result;
using base::Status;

namespace {

constexpr std::size_t kEventsSizeMax = std::size_t{16}
                                       << 20;        // of the events that are kept for consumers who come again
constexpr Micros kHeldBackMax = 10 * base::kSecond;  // so long a slow consumer may keep the others waiting
constexpr Micros kUnusedMax = 30 * base::kSecond;    // the feed ends so long after its last consumer
constexpr Micros kCutOffMax = 15 * base::kSecond;    // without a leader; far longer than an election
constexpr Micros kIdle = 5 * base::kSecond;          // between two signs of life
constexpr Micros kIdleInReplay = base::kSecond / 4;  // the same while the feed has not reached a consumer's position
constexpr Micros kPause = 30 * base::kMillisecond;   // many commits are read from the log at once
constexpr Micros kLook = 20 * base::kMillisecond;    // while consumers have no room

using base::now;

Event next_part(const Event& event) {
  Event next;
  next.index = event.index;
  next.time = event.time;
  next.part = event.part + 1;
  return next;
}

}  // namespace

void Feed::News::tell() {
  const base::MutexLock lock(mutex);
  there = true;
  changed.notify_all();
}

Feed::Feed(node::Node& node, std::string database, std::string folder, std::optional<Start> start, HandBack hand_back)
    : node_(node),
      database_(std::move(database)),
      folder_(std::move(folder)),
      start_(std::move(start)),
      hand_back_(std::move(hand_back)),
      source_(node, stopping_) {
  if (start_) oldest_ = start_->oldest;
}

void Feed::start() {
  // No memory, for example: this feed ends, and the node goes on.
  const auto failed = [this](const std::string& what) {
    try {
      base::log_error("changes: the feed of " + database_ + " was aborted: " + what);
      end_all(base::make_error(Code::kInternal, what));
    } catch (const std::exception&) {  // the consumers see that their connections end
    }
  };
  lane_ = base::ThreadLane::start("hql-changes", failed, base::ThreadLane::Urgency::kPatient);
  lane_->post([this] {
    const Status done = work();
    end_all(done ? base::make_error(Code::kStopped, "nobody listens") : done.error());
  });
}

void Feed::begin_stop() {
  stopping_ = true;
  news_->tell();
}

void Feed::stop() {
  begin_stop();
  if (lane_) lane_->stop();
}

bool Feed::ended() const {
  const base::MutexLock lock(mutex_);
  return ended_;
}

bool Feed::add(const SharedConsumer& consumer) {
  {
    const base::MutexLock lock(mutex_);
    if (ended_ || (oldest_ && consumer->from() && *consumer->from() < *oldest_)) return false;
    waiting_.push_back(consumer);
  }
  news_->tell();
  return true;
}

void Feed::end_all(const base::Error& why) {
  std::vector<SharedConsumer> waiting;
  {
    const base::MutexLock lock(mutex_);
    ended_ = true;
    waiting.swap(waiting_);
  }
  for (const SharedConsumer& each : waiting) hand_back_(each, why);
  for (const Place& place : std::exchange(places_, {})) place.consumer->end(why);
  shadow_.reset();
  differ_.reset();
  events_.clear();
  static_cast<void>(backup::empty_folder(base::posix_env(), folder_));
  static_cast<void>(base::posix_env().remove(folder_));
}

Status Feed::begin() {
  auto shadow = start_ ? Shadow::open(start_->catalogue, folder_, Former::kKept)
                       : Shadow::take(source_, database_, folder_, Former::kKept);
  if (!shadow) return shadow.error();
  shadow_ = std::move(*shadow);
  told_ = shadow_->at().index;
  if (start_) return {};
  HQL_TRY(begin_differ());
  const base::MutexLock lock(mutex_);
  oldest_ = shadow_->last();
  return {};
}

Status Feed::begin_differ() {
  HQL_ASSIGN(schema, load_schema(shadow_->path()));
  const auto read = [this](PageNo page) -> Result<base::SharedBytes> {
    HQL_TRY(source_.may_go_on());
    return shadow_->read(page);
  };
  HQL_ASSIGN(differ, Differ::begin(std::move(schema), shadow_->page_count(), read));
  differ_ = std::move(differ);
  return {};
}

Status Feed::work() {
  HQL_TRY(begin());
  unused_since_ = leader_seen_ = now();
  for (;;) {
    HQL_TRY(source_.may_go_on());
    const Micros began = now();
    HQL_ASSIGN(entries, read_log(source_, shadow_->at().index.next()));
    admit_waiting();  // after the read: a feed that has lost its place in the log begins no stream
    const Micros clock = source_.clock();
    for (const base::Entry& entry : entries) {
      HQL_TRY(follow(entry, clock));
      told_ = entry.id.index;
    }
    deliver();
    end_when_cut_off();
    HQL_TRY(end_when_unused());
    if (entries.empty()) {
      wait_for_news();
    } else {
      const base::MutexLock lock(news_->mutex);
      while (!stopping_ && now() < began + kPause) news_->changed.wait_until(news_->mutex, began + kPause);
    }
  }
}

Status Feed::end_when_unused() {
  if (!places_.empty()) unused_since_ = now();
  if (now() - unused_since_ <= kUnusedMax) return {};
  const base::MutexLock lock(mutex_);
  ended_ = waiting_.empty();
  return ended_ ? Status(base::make_error(Code::kStopped, "nobody listens")) : base::ok();
}

Status Feed::follow(const base::Entry& entry, Micros clock) {
  if (!differ_ && entry.id.index > start_->oldest) HQL_TRY(begin_differ());
  HQL_ASSIGN(committed, shadow_->apply(source_, entry));
  if (!committed || !differ_) return {};
  const PageChanges changes = shadow_->changes();
  HQL_ASSIGN(touches, differ_->touches_schema(changes));
  Event event;
  event.index = entry.id.index;
  event.time = entry.time + clock;
  std::optional<Schema> schema;
  if (touches) {
    HQL_ASSIGN(loaded, load_schema(shadow_->path(), differ_->schema()));
    add_schema(event, differ_->schema().objects, loaded.objects);
    schema = std::move(loaded);
  }
  const Status told = differ_->commit(changes, std::move(schema), [&](const RowChange& change) -> Status {
    if (event.size > kEventSizeMax || (event.rows.empty() && !event.schema.empty())) {
      Event part = std::exchange(event, next_part(event));
      part.more = true;
      HQL_TRY(put(std::move(part)));
    }
    add_row(event, change);
    return {};
  });
  if (!told) {
    if (told.error().code != Code::kTooLarge && told.error().code != Code::kCorrupt) return told.error();
    // Who came again would come to this commit again. So it is passed over, and everybody is told.
    base::log_warn("changes: entry " + std::to_string(event.index.value) + ": " + told.error().message);
    event.reset = told.error().message + "; read the tables again";
    HQL_TRY(begin_differ());
  }
  if (event.rows.empty() && event.schema.empty() && event.reset.empty()) return {};
  return put(std::move(event));
}

// Old events go when there are too many, once everybody has them; and at last without that.
// Without consumers the feed waits instead. It would run past the position of a client that returns, and that one would need a new feed each time.
Status Feed::put(Event event) {
  while (!events_.empty() && events_size_ + event.size > kEventsSizeMax) {
    HQL_TRY(source_.may_go_on());
    admit_waiting();
    deliver();
    const auto needs_first = [&](const Place& place) { return place.next == first_number_; };
    HQL_TRY(end_when_unused());
    if (places_.empty() || std::any_of(places_.begin(), places_.end(), needs_first)) {
      const base::MutexLock lock(news_->mutex);
      news_->changed.wait_until(news_->mutex, now() + kLook);
      for (Place& place : places_)
        if (needs_first(place)) place.held_back += kLook;
      continue;
    }
    const base::MutexLock lock(mutex_);
    // A commit in several events can only be had as a whole.
    oldest_ = events_.front().index;
    events_size_ -= events_.front().size;
    events_.pop_front();
    ++first_number_;
  }
  events_size_ += event.size;
  events_.push_back(std::move(event));
  return {};
}

void Feed::admit_waiting() {
  std::vector<SharedConsumer> waiting;
  Index oldest;
  {
    const base::MutexLock lock(mutex_);
    waiting.swap(waiting_);
    oldest = *oldest_;
  }
  for (const SharedConsumer& consumer : waiting) {
    // "From now on" is what readers of this node see, wherever the feed is.
    const Index position = consumer->from().value_or(std::max(node_.applied(), oldest));
    if (position < oldest) {
      hand_back_(consumer, base::make_error(Code::kBusy, "the feed has moved on meanwhile; connect again"));
      continue;
    }
    const auto first =
        std::find_if(events_.begin(), events_.end(), [&](const Event& event) { return event.index > position; });
    consumer->begin(position);
    places_.push_back(
        {consumer, first_number_ + static_cast<std::uint64_t>(first - events_.begin()), position, 0, now()});
  }
}

void Feed::deliver() {
  for (auto place = places_.begin(); place != places_.end();) {
    Consumer& consumer = *place->consumer;
    while (place->next < end_number() && consumer.ready()) {
      const Event& event = events_[place->next - first_number_];
      if (event.index > place->after) consumer.take(event);
      ++place->next;
    }
    if (place->next == end_number()) {
      place->held_back = 0;
      // Also when there were events: those of other tables tell the consumer nothing, and its position would grow old.
      if (now() - place->heard >= (told_ < place->after ? kIdleInReplay : kIdle)) {
        consumer.idle(std::max(told_, place->after));
        place->heard = now();
      }
    }
    const bool too_slow = place->held_back > kHeldBackMax;
    if (too_slow)
      consumer.end(base::make_error(Code::kTimeout,
                                    "this client takes the changes too slowly, and others wait for them; "
                                    "connect again and go on where it has stopped"));
    place = too_slow || consumer.gone() ? places_.erase(place) : place + 1;
  }
}

// A node in a minority hears of no commit. Its streams would look quiet while the others write.
void Feed::end_when_cut_off() {
  if (now() - leader_seen_ < base::kSecond) return;
  if (places_.empty() || node_.status().leader_id) leader_seen_ = now();
  if (now() - leader_seen_ < kCutOffMax) return;
  const base::Error why = base::make_error(
      Code::kNoQuorum, "this node has had no leader for " + std::to_string(kCutOffMax / base::kSecond) +
                           " s, and may be missing commits; connect to another node and go on from the last `id`");
  for (const Place& place : std::exchange(places_, {})) place.consumer->end(why);
  leader_seen_ = now();
}

void Feed::wait_for_news() {
  if (!std::exchange(asked_, true))
    node_.wait_applied(shadow_->at().index.next(), now() + kIdle, [news = news_](const Status&) { news->tell(); });
  const auto lags = [&](const Place& place) { return place.next < end_number(); };
  const Micros until = now() + (std::any_of(places_.begin(), places_.end(), lags) ? kLook : kIdle);
  const base::MutexLock lock(news_->mutex);
  while (!news_->there && !stopping_ && now() < until) news_->changed.wait_until(news_->mutex, until);
  // Whoever has told it: the node is asked again.
  if (std::exchange(news_->there, false)) asked_ = false;
}

}  // namespace changes
