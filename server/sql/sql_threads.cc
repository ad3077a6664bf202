// See sql_threads.h. A baton is "<node>.<number of the stream>.<32 random hexadecimal digits>".
#include "server/sql/sql_threads.h"

#include <algorithm>
#include <array>
#include <exception>
#include <optional>
#include <utility>

#include "base/clients/share.h"
#include "base/clients/slow_client.h"
#include "base/log.h"
#include "base/text/hex.h"
#include "net/crypto.h"

namespace sql {
namespace {

constexpr std::size_t kWaitingMax = 1000;  // requests; each holds its statements in memory

base::Result<std::string> new_secret() {
  std::array<std::byte, 16> bytes{};
  HQL_TRY(net::fill_random(bytes));
  return base::hex(bytes);
}

}  // namespace

base::Result<SqlThreads::Place*> SqlThreads::find(const std::string& baton) {
  const std::string node = std::to_string(node_.config().node_id.value);
  if (baton.rfind(node + ".", 0) != 0)
    return base::make_error(base::Code::kNotFound, "this stream is not on node " + node +
                                                       ": behind a load balancer, all requests of one "
                                                       "transaction must go to the same node; run it again");
  for (const auto& place : places_) {
    const std::string expected = node + "." + std::to_string(place->number) + "." + place->secret;
    if (!place->secret.empty() && net::equal_secret(base::view_of(expected), base::view_of(baton))) return place.get();
  }
  return base::make_error(base::Code::kNotFound,
                          "this stream is closed: it was idle for more than " +
                              std::to_string(kIdleMax / base::kSecond) +
                              " s, or the node was restarted; what it had not committed was rolled back, run it again");
}

// A user without full access has its share, and so leaves threads to the others anyway.
std::size_t SqlThreads::threads_max() const {
  const auto slow = std::count_if(places_.begin(), places_.end(),
                                  [](const auto& place) { return place->is_slow && place->user == nullptr; });
  return kind_.threads_max + std::min(static_cast<std::size_t>(slow), kind_.slow_max);
}

bool SqlThreads::all_busy() const {
  if (places_.size() < kind_.threads_max) return false;
  const auto busy =
      std::count_if(places_.begin(), places_.end(), [](const auto& place) { return place->requests > 0; });
  return static_cast<std::size_t>(busy) >= threads_max();
}

void SqlThreads::note_slow(Place& place) {
  const base::MutexLock lock(mutex_);
  place.is_slow = true;
  auto next = waiting_.begin();
  while (next != waiting_.end() && has_its_share(next->user)) ++next;
  if (stopping_ || next == waiting_.end()) return;
  if (Place* const free = free_place(next->user); free != nullptr) serve_waiting(*free);
}

bool SqlThreads::has_its_share(Sharer user) const {
  if (user == nullptr) return false;
  std::size_t held = 0;
  std::size_t used = 0;  // not those of others that only stand idle: they give way
  for (const auto& place : places_) {
    if (place->is_held_by(user)) ++held;
    if (place->is_held_by(user) || place->requests > 0 || place->in_transaction) ++used;
  }
  return base::has_share(held, used, threads_max());
}

bool SqlThreads::has_share_of_queue(Sharer user) const {
  const auto is_its = [user](const Waiting& each) { return each.user == user; };
  const auto held = user == nullptr ? 0 : std::count_if(waiting_.begin(), waiting_.end(), is_its);
  return base::has_share(static_cast<std::size_t>(held), waiting_.size(), kWaitingMax);
}

// The one that was used last: its connection is open. Else a new one; else one that only stands idle.
SqlThreads::Place* SqlThreads::free_place(Sharer user) {
  if (all_busy()) return nullptr;
  const bool only_its_own = has_its_share(user);
  Place* free = nullptr;
  Place* idle = nullptr;
  for (const auto& place : places_) {
    if (place->requests > 0 || (only_its_own && !place->is_held_by(user))) continue;
    if (place->secret.empty() && (free == nullptr || place->idle_since > free->idle_since)) free = place.get();
    if (!place->secret.empty() && !place->in_transaction && (idle == nullptr || place->idle_since < idle->idle_since))
      idle = place.get();
  }
  if (free != nullptr) return free;
  if (only_its_own || places_.size() >= threads_max()) return idle;
  auto place = std::make_unique<Place>();
  place->session = kind_.make_session({node_, watch_, stopping_});
  place->number = places_.size() + 1;
  place->lane = base::ThreadLane::start(kind_.thread_name);
  places_.push_back(std::move(place));
  return places_.back().get();
}

base::Status SqlThreads::give(Place& place, Work work, Begins begins) {
  std::string baton;
  if (kind_.has_batons) {
    HQL_ASSIGN(secret, new_secret());
    place.secret = std::move(secret);
    baton = std::to_string(node_.config().node_id.value) + "." + std::to_string(place.number) + "." + place.secret;
  }
  ++place.requests;
  place.lane->post([this, &place, work = std::move(work), baton, begins] { serve(place, work, baton, begins); });
  return {};
}

bool SqlThreads::full(Sharer user) {
  const base::MutexLock lock(mutex_);
  return has_share_of_queue(user);
}

base::Status SqlThreads::run(const std::string& baton, Sharer user, Work work) {
  const base::MutexLock lock(mutex_);
  if (stopping_) return node_is_stopping();
  if (!baton.empty()) {
    HQL_ASSIGN(place, find(baton));
    return give(*place, std::move(work), Begins::kNo);
  }
  if (Place* const place = free_place(user); place != nullptr) {
    place->user = user;
    return give(*place, std::move(work), Begins::kYes);
  }
  if (kind_.has_batons && has_share_of_queue(user))
    return base::make_error(base::Code::kBusy, "the streams of this node are busy, and " +
                                                   std::to_string(waiting_.size()) +
                                                   " requests wait for one; nothing was applied, try again later");
  waiting_.push_back({std::move(work), user});
  return {};
}

void SqlThreads::serve(Place& place, const Work& work, const std::string& baton, Begins begins) {
  // No memory: the client sees its connection end, and the node goes on.
  const auto guarded = [&place](const base::Task& task) {
    try {
      task();
    } catch (const std::exception& error) {
      base::log_warn(std::string("http: a request was aborted: ") + error.what());
      place.session->rest();
    }
  };
  base::Task answer;
  guarded([&] {
    if (begins == Begins::kYes) place.session->begin_client();
    std::optional<base::SlowClientWatch> watch;
    if (kind_.slow_max > 0) watch.emplace([this, &place] { note_slow(place); });
    answer = work(*place.session, baton);
  });
  ended(place);
  if (answer) guarded(answer);
}

void SqlThreads::ended(Place& place) {
  const bool is_open = place.session->is_open();
  const bool in_transaction = place.session->in_transaction();
  const base::MutexLock lock(mutex_);
  --place.requests;
  place.is_slow = false;
  one_ended_.notify_all();
  if (!is_open) place.secret.clear();
  place.in_transaction = in_transaction;
  place.idle_since = node_.now();
  if (place.requests > 0) return;
  if (!in_transaction) serve_waiting(place);
  if (!std::exchange(place.watched, true))
    place.lane->post_at(place.idle_since + kIdleMax, [this, &place] { look(place); });
}

void SqlThreads::serve_waiting(Place& place) {
  auto next = waiting_.begin();
  while (next != waiting_.end() && !place.is_held_by(next->user) && has_its_share(next->user)) ++next;
  if (stopping_ || next == waiting_.end() || all_busy()) return;
  Work work = std::move(next->work);
  place.user = next->user;
  waiting_.erase(next);
  static_cast<void>(
      give(place, std::move(work), Begins::kYes));  // without random numbers, the client is told to come again
}

void SqlThreads::look(Place& place) {
  place.session->close_dropped();
  {
    const base::MutexLock lock(mutex_);
    place.watched = false;
    if (place.requests > 0 || stopping_) return;
    const base::Micros due = place.idle_since + kIdleMax;
    if (node_.now() < due) {
      place.watched = true;
      place.lane->post_at(due, [this, &place] { look(place); });
      return;
    }
    place.secret.clear();
    place.in_transaction = false;
  }
  place.session->rest();
  const base::MutexLock lock(mutex_);
  if (place.requests == 0) serve_waiting(place);
}

bool SqlThreads::any_busy() const {
  return std::any_of(places_.begin(), places_.end(), [](const auto& place) { return place->requests > 0; });
}

bool SqlThreads::stop(base::Micros deadline) {
  std::vector<std::unique_ptr<Place>> places;
  std::deque<Waiting> dropped;
  {
    const base::MutexLock lock(mutex_);
    stopping_ = true;
    dropped.swap(waiting_);
    while (any_busy())
      if (!one_ended_.wait_until(mutex_, deadline) && any_busy()) return false;
    places.swap(places_);
  }
  for (const auto& place : places) {
    place->lane->post([&place] { place->session->rest(); });
    place->lane->stop();
  }
  return true;
}

}  // namespace sql
