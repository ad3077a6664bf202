// See feeds.h.
#include "server/changes/feeds.h"

#include <algorithm>
#include <utility>

#include "base/file_names.h"
#include "base/log.h"
#include "base/os/posix_env.h"
#include "server/backup/work_folder.h"

namespace changes {

using base::Code;
using base::Index;

namespace {

constexpr char kFeed[] = "feed-";  // how their folders begin
constexpr base::Micros kTick = base::kSecond;
constexpr std::size_t kFeedsMax = 32;  // each has a thread, and a copy of its database
constexpr base::Micros kAttemptPause = 100 * base::kMillisecond;
constexpr int kAttemptsMax = 30;  // to find a feed while the log moves; then the client hears why not
// The clients of a dead node come with positions that are near each other. A feed makes events from so many entries before the first one's.
constexpr std::uint64_t kEntriesBefore = 1000;

base::Error stopping() { return base::make_error(Code::kStopped, "the node is stopping; ask another one"); }

base::Error no_database(const std::string& name) {
  return base::make_error(Code::kNotFound, "there is no database \"" + name + "\"");
}

}  // namespace

// A feed cannot go on after a restart. What it has left goes.
Feeds::Feeds(node::Node& node)
    : node_(node), folder_(node.config().data_dir + "/changes"), followed_(node, folder_ + "/standby", stopping_) {
  base::Env& env = base::posix_env();
  const auto left = env.list(folder_);
  if (!left) return;
  const std::string inside = folder_ + "/";
  for (const std::string& name : *left) {
    if (name.starts_with(kFeed) && base::is_decimal(name.substr(sizeof kFeed - 1)))
      backup::remove_work_folder(env, inside + name);
  }
}

void Feeds::watch(base::Lane& lane) {
  lane.post_at(base::posix_env().now() + kTick, [this, &lane] {
    if (stopping_) return;
    if (Followed::any(node_) && !ticking_.exchange(true)) {
      const bool posted = post([this] {
        ticking_ = false;  // also when there is no memory for what follows
        static_cast<void>(base::posix_env().make_dir(folder_));
        for (const auto& [database, feed] : feeds_)
          if (!feed->ended()) Followed::note(node_, database);
        followed_.tick();
      });
      if (!posted) return;
    }
    watch(lane);
  });
}

bool Feeds::post(base::Task task, base::Micros delay) {
  const base::MutexLock lock(mutex_);
  if (stopping_) return false;
  if (!lane_) {
    const auto failed = [](const std::string& what) { base::log_error("changes: something was aborted: " + what); };
    lane_ = base::ThreadLane::start("hql-feeds", failed, base::ThreadLane::Urgency::kPatient);
  }
  if (delay == 0)
    lane_->post(std::move(task));
  else
    lane_->post_at(base::posix_env().now() + delay, std::move(task));
  return true;
}

void Feeds::listen_from(const std::string& database, const SharedConsumer& stream) {
  if (!stream->from() || *stream->from() <= node_.applied()) return listen(database, stream);
  // Either this node is behind, or the position is one of another log: after a restore, the cluster counts anew.
  node_.barrier(node_.now() + node_.commit_timeout(), [this, database, stream](const base::Result<base::Index>& last) {
    if (!last) return stream->end(last.error());
    if (*stream->from() <= *last) return listen(database, stream);
    const std::string why = "the log of this cluster has no entry " + std::to_string(stream->from()->value) + " yet";
    if (!post([this, database, stream, why] { refuse(database, stream, why); })) stream->end(stopping());
  });
}

void Feeds::listen(const std::string& database, const SharedConsumer& consumer) {
  if (!post([this, database, consumer] { place(database, consumer); })) consumer->end(stopping());
}

// Any thread. kBusy passes when the standby is made again, or the node has installed its snapshot.
void Feeds::place_later(const std::string& database, const SharedConsumer& consumer, const base::Error& why) {
  if (why.code != Code::kBusy || consumer->gone() || consumer->count_attempt() > kAttemptsMax)
    return consumer->end(why);
  if (!post([this, database, consumer] { place(database, consumer); }, kAttemptPause)) consumer->end(stopping());
}

// The position that the consumer gets instead must work. So there is a standby before it is named.
void Feeds::refuse(const std::string& database, const SharedConsumer& consumer, std::string why) {
  if (!node_.database_id(database)) return consumer->end(no_database(database));
  const auto standby = followed_.get(database);
  if (!standby) return consumer->end(standby.error());
  Gap gap{std::move(why), std::max(node_.applied(), (*standby)->oldest()), {}};
  if (*consumer->from() < gap.from) gap.holders = followed_.holders(database, *consumer->from());
  consumer->refuse(gap);
}

void Feeds::place(const std::string& database, const SharedConsumer& consumer) {
  for (auto feed = feeds_.begin(); feed != feeds_.end();)
    feed = feed->second->ended() ? feeds_.erase(feed) : std::next(feed);
  const auto [first, last] = feeds_.equal_range(database);
  for (auto feed = first; feed != last; ++feed)
    if (feed->second->add(consumer)) return;
  if (feeds_.size() >= kFeedsMax)
    return consumer->end(
        base::make_error(Code::kBusy, "this node follows as many databases as it may; ask another one"));
  start_feed(database, consumer);
}

void Feeds::start_feed(const std::string& database, const SharedConsumer& consumer) {
  if (!node_.database_id(database)) return consumer->end(no_database(database));
  static_cast<void>(base::posix_env().make_dir(folder_));
  const std::string folder = folder_ + "/" + kFeed + std::to_string(++started_);
  std::optional<Feed::Start> start;
  if (const auto from = consumer->from()) {
    const auto standby = followed_.get(database);
    if (!standby) return place_later(database, consumer, standby.error());
    const Index oldest = (*standby)->oldest();
    if (*from < oldest)
      return refuse(database, consumer,
                    "changes since entry " + std::to_string(from->value) + " are not known here any more");
    auto copied = (*standby)->copy_to(folder);
    if (!copied) return consumer->end(copied.error());
    start = {std::move(*copied), Index(from->value - std::min(from->value - oldest.value, kEntriesBefore))};
  }
  const auto hand_back = [this, database](const SharedConsumer& each, const base::Error& why) {
    place_later(database, each, why);
  };
  auto feed = std::make_unique<Feed>(node_, database, folder, std::move(start), hand_back);
  feed->add(consumer);
  feed->start();
  feeds_.emplace(database, std::move(feed));
  Followed::note(node_, database);
}

void Feeds::stop() {
  std::unique_ptr<base::ThreadLane> lane;
  {
    const base::MutexLock lock(mutex_);
    stopping_ = true;
    lane.swap(lane_);
  }
  if (lane) lane->stop();
  for (const auto& [database, feed] : feeds_) feed->begin_stop();
  feeds_.clear();
}

}  // namespace changes
