// See feeds.h.
#include "changes/feeds.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "backup/maker.h"
#include "base/file_names.h"
#include "base/log.h"
#include "base/posix_env.h"
#include "changes/event_stream.h"
#include "http/caller.h"
#include "http/reply.h"
#include "pages/tx.h"

namespace changes {

using base::Code;
using base::Index;
using base::Result;

namespace {

constexpr char kFeed[] = "feed-";  // how their folders begin
constexpr base::Micros kTick = base::kSecond;
constexpr std::size_t kFeedsMax = 32;  // each has a thread, and a copy of its database

Result<std::optional<Index>> position_of(const http::Request& request) {
  std::string text = request.parameter("from");
  if (const auto last = request.headers.find("last-event-id"); text.empty() && last != request.headers.end())
    text = last->second;
  if (text.empty()) return std::optional<Index>();
  std::uint64_t number = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  if (read.ec != std::errc() || read.ptr != text.data() + text.size())
    return base::make_error(Code::kArgument,
                            "from=" + text + " is no position; send the `id` of the last event, or nothing");
  return std::optional(Index(number));
}

TableNames names_in(const std::string& list) {
  TableNames out;
  for (std::size_t begin = 0; begin < list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    if (end > begin) out.insert(list.substr(begin, end - begin));
    begin = end + 1;
  }
  return out;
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

bool Feeds::post(base::Task task) {
  const base::MutexLock lock(mutex_);
  if (stopping_) return false;
  if (!lane_) {
    const auto failed = [](const std::string& what) { base::log_error("changes: something was given up: " + what); };
    lane_ = base::ThreadLane::start("hql-feeds", failed, base::ThreadLane::Urgency::kPatient);
  }
  lane_->post(std::move(task));
  return true;
}

void Feeds::add_routes(http::Routes& routes) {
  const http::Handler handler = [this](const http::Request& request, const std::shared_ptr<http::Answer>& answer) {
    handle(request, answer);
  };
  routes.add("GET", "/changes", handler, http::Access::kAsks);
}

void Feeds::handle(const http::Request& request, const std::shared_ptr<http::Answer>& answer) {
  const std::string database = request.has("db") ? request.parameter("db") : node_.config().filename_db;
  if (const auto valid = pages::valid_database_name(database); !valid)
    return http::send_error(*answer, 400, valid.error().message);
  if (const auto refusal = http::admit(request, http::Permission::kQuery, database, 1))
    return http::send_refusal(*answer, *refusal);
  if (request.method == "HEAD") return answer->send(200, "text/event-stream", "");
  const auto from = position_of(request);
  if (!from) return http::send_error(*answer, 400, from.error().message);
  const auto stream = std::make_shared<EventStream>(answer, database, names_in(request.parameter("tables")), *from);
  if (!*from || **from <= node_.applied()) return listen(database, stream);
  // Either this node is behind, or the position is one of another log: after a restore, the cluster counts anew.
  node_.barrier(node_.now() + node_.commit_timeout(), [this, database, stream](const base::Result<base::Index>& last) {
    if (!last) return stream->end(last.error(), {});
    if (*stream->from() <= *last) return listen(database, stream);
    stream->end(base::make_error(Code::kNotFound, "the log of this cluster has no entry " +
                                                      std::to_string(stream->from()->value) + " yet"),
                *last);
  });
}

void Feeds::listen(const std::string& database, const SharedConsumer& consumer) {
  if (!post([this, database, consumer] { place(database, consumer); }))
    consumer->end(base::make_error(Code::kStopped, "the node is stopping; ask another one"), {});
}

void Feeds::place(const std::string& database, const SharedConsumer& consumer) {
  for (auto feed = feeds_.begin(); feed != feeds_.end();)
    feed = feed->second->ended() ? feeds_.erase(feed) : std::next(feed);
  const auto [first, last] = feeds_.equal_range(database);
  for (auto feed = first; feed != last; ++feed)
    if (feed->second->add(consumer)) return;
  if (feeds_.size() >= kFeedsMax)
    return consumer->end(
        base::make_error(Code::kBusy, "this node follows as many databases as it may; ask another one"), {});
  start_feed(database, consumer);
}

void Feeds::start_feed(const std::string& database, const SharedConsumer& consumer) {
  static_cast<void>(base::posix_env().make_dir(folder_));
  const std::string folder = folder_ + "/" + kFeed + std::to_string(++started_);
  std::optional<node::Catalogue> start;
  if (consumer->from()) {
    const auto standby = followed_.get(database);
    if (!standby) return consumer->end(standby.error(), {});
    if (*standby != nullptr && *consumer->from() < (*standby)->at())
      return consumer->end(too_old(*consumer->from()), node_.applied());
    if (*standby != nullptr) {
      auto copied = (*standby)->copy_to(folder);
      if (!copied) return consumer->end(copied.error(), {});
      start = std::move(*copied);
    }
  }
  auto feed = std::make_unique<Feed>(node_, database, folder, std::move(start));
  feed->add(consumer);
  feed->start();
  feeds_.emplace(database, std::move(feed));
  if (node_.database_id(database)) Followed::note(node_, database);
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
