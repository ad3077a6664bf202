// Waiting for locks, and keeping them.
#include "node/lock_keeper.h"

#include <algorithm>
#include <utility>

namespace node {
namespace {

using base::Micros;

constexpr Micros kCommandMax = 10 * base::kSecond;  // for commands that nobody waits for; they are asked again

std::optional<std::uint64_t> token_in(const ExecuteReply& reply) {
  const base::Value& answer = *reply.applied.answer;
  if (base::is_null(answer)) return std::nullopt;
  return static_cast<std::uint64_t>(std::get<std::int64_t>(answer));
}

}  // namespace

void LockKeeper::lock(LockWish wish, Done done) {
  cache::Lock command;
  command.key = wish.key;
  command.owner = {session(), wish.connection};
  command.ttl = wish.ttl;
  command.session_timeout = site_.config.session_timeout_ms * base::kMillisecond;
  command.queue = wish.wait_until > site_.now();
  renewed_at_ = site_.now();
  connections_.insert(wish.connection);
  const auto waiter = std::make_shared<Waiter>(Waiter{std::move(wish), std::move(done)});
  waiter->timeout = waiter->wish.deadline - site_.now();
  if (waiter->timeout <= 0) waiter->timeout = site_.config.commit_timeout_ms * base::kMillisecond;  // it asks again
  asking_.insert(waiter);
  statements_.begin(command, waiter->wish.deadline,
                    [this, queued = command.queue, waiter](const base::Result<ExecuteReply>& reply) {
                      asking_.erase(waiter);
                      if (!reply) return refused(waiter, reply.error());
                      const auto token = token_in(*reply);
                      if (token || !queued) return decided(waiter, token);
                      waiting_[reply->applied.number] = waiter;
                      if (!waiter->done) leave(reply->applied.number);
                    });
}

void LockKeeper::refused(const SharedWaiter& waiter, const base::Error& why) {
  const LockWish& wish = waiter->wish;
  if (why.code == base::Code::kUnknownOutcome) doubt(wish);
  if (!waiter->done) return;
  if (why.code != base::Code::kMisuse || !in_doubt(wish)) return waiter->done(why);
  // An earlier call had got the lock for it. It wants one that begins with this call, so it gets back in line.
  const auto token = unheard(wish.connection, wish.key);
  if (!token) return lock(wish, waiter->done);  // it is given back already
  statements_.begin(cache::Unlock{wish.key, *token}, wish.deadline,
                    [this, waiter](const base::Result<ExecuteReply>& reply) {
                      if (!waiter->done) return;
                      if (!reply) return waiter->done(reply.error());
                      lock(waiter->wish, waiter->done);
                    });
}

bool LockKeeper::in_doubt(const LockWish& wish) const {
  const auto doubt = doubtful_.find({wish.connection, wish.key});
  return doubt != doubtful_.end() && !databases_.shared()->holds(wish.key, doubt->second.heard);
}

std::optional<std::uint64_t> LockKeeper::unheard(std::uint64_t connection, const std::string& key) const {
  const auto doubt = doubtful_.find({connection, key});
  if (doubt == doubtful_.end()) return std::nullopt;
  const auto held = databases_.shared()->locks().holder(key);
  const bool ours = held && held->owner == cache::Owner{session(), connection} && held->token != doubt->second.heard;
  return ours ? std::optional(held->token) : std::nullopt;
}

bool LockKeeper::is_asking(std::uint64_t connection, const std::string& key) const {
  const auto asks = [&](const SharedWaiter& waiter) {
    return waiter->wish.connection == connection && waiter->wish.key == key;
  };
  const auto queues = [&asks](const auto& each) { return asks(each.second); };
  return std::any_of(asking_.begin(), asking_.end(), asks) ||
         std::any_of(catching_up_.begin(), catching_up_.end(), asks) ||
         std::any_of(waiting_.begin(), waiting_.end(), queues) || std::any_of(leaving_.begin(), leaving_.end(), queues);
}

void LockKeeper::free_unheard() {
  for (auto it = doubtful_.begin(); it != doubtful_.end();) {
    const auto& [connection, key] = it->first;
    if (is_asking(connection, key)) {  // the lock may be the answer that is on its way to this call
      ++it;
      continue;
    }
    const auto token = unheard(connection, key);
    const bool over = !token && it->second.given_back != 0;
    if (token && *token != it->second.given_back) unlock(key, it->second.given_back = *token);
    it = over ? doubtful_.erase(it) : std::next(it);
  }
}

// A lock orders memory: its holder can read everything that was committed before the grant.
void LockKeeper::decided(const SharedWaiter& waiter, std::optional<std::uint64_t> token) {
  if (!token || !waiter->done) return answer(*waiter, token);
  catching_up_.insert(waiter);
  reads_.catch_up(site_.now() + waiter->timeout, [this, waiter, token = *token](const base::Status& there) {
    if (catching_up_.erase(waiter) == 0) return;  // stop_waiting() has answered, and free_unheard() releases the lock
    if (there) return answer(*waiter, token);
    doubt(waiter->wish);
    unlock(waiter->wish.key, token);
    base::Error why = there.error();
    why.message = "lock \"" + waiter->wish.key + "\" was granted and is released again: " + why.message;
    std::exchange(waiter->done, nullptr)(why);
  });
}

void LockKeeper::answer(Waiter& waiter, std::optional<std::uint64_t> token) {
  const auto doubt = doubtful_.find({waiter.wish.connection, waiter.wish.key});
  if (waiter.done && token && doubt != doubtful_.end()) doubt->second.heard = *token;
  if (waiter.done) return std::exchange(waiter.done, nullptr)(token);
  if (token) unlock(waiter.wish.key, *token);
}

void LockKeeper::granted(const std::vector<cache::Granted>& granted) {
  for (const cache::Granted& each : granted) {
    if (each.owner.session != session() || leaving_.count(each.ticket) != 0) continue;
    const auto it = waiting_.find(each.ticket);
    if (it == waiting_.end()) {
      unlock(each.key, each.token);  // who asked has gone
      continue;
    }
    const SharedWaiter waiter = it->second;
    waiting_.erase(it);
    decided(waiter, each.token);
  }
}

void LockKeeper::unlock(const std::string& key, std::uint64_t token) {
  statements_.begin(cache::Unlock{key, token}, site_.now() + kCommandMax,
                    [this, key, token](const base::Result<ExecuteReply>& reply) {
                      if (!reply && !site_.life.over() && !site_.life.stopping()) unlock(key, token);
                    });
}

// The place may have become the lock in the meantime: the log decides.
void LockKeeper::leave(std::uint64_t ticket) {
  give_up_place(ticket, [this](const SharedWaiter& waiter) { decided(waiter, std::nullopt); });
}

void LockKeeper::jumped() {
  std::vector<std::uint64_t> tickets;
  for (const auto& [ticket, waiter] : waiting_) tickets.push_back(ticket);
  for (const std::uint64_t ticket : tickets)
    give_up_place(ticket, [this](const SharedWaiter& waiter) {
      if (waiter->done) lock(waiter->wish, waiter->done);
    });
}

void LockKeeper::give_up_place(std::uint64_t ticket, std::function<void(const SharedWaiter&)> gone) {
  const auto it = waiting_.find(ticket);
  const SharedWaiter waiter = it->second;
  waiting_.erase(it);
  leaving_[ticket] = waiter;
  statements_.begin(cache::LeaveQueue{waiter->wish.key, ticket}, site_.now() + kCommandMax,
                    [this, ticket, waiter, gone = std::move(gone)](const base::Result<ExecuteReply>& reply) {
                      // Not yet: the same entry may have granted it, and granted() hears of that next.
                      site_.post([this, ticket] { leaving_.erase(ticket); });
                      if (!reply) {
                        doubt(waiter->wish);
                        if (waiter->done) waiter->done(reply.error());
                        return;
                      }
                      const auto token = token_in(*reply);
                      token ? decided(waiter, token) : gone(waiter);
                    });
}

void LockKeeper::stop_waiting(std::uint64_t connection) {
  std::vector<SharedWaiter> gone;
  std::vector<std::uint64_t> tickets;
  for (const SharedWaiter& waiter : asking_)
    if (waiter->wish.connection == connection) gone.push_back(waiter);
  for (const SharedWaiter& waiter : catching_up_)
    if (waiter->wish.connection == connection) gone.push_back(waiter);
  for (const auto& [ticket, waiter] : waiting_) {
    if (waiter->wish.connection != connection) continue;
    gone.push_back(waiter);
    tickets.push_back(ticket);
  }
  for (const SharedWaiter& waiter : gone) {
    catching_up_.erase(waiter);
    doubt(waiter->wish);
    decided(waiter, std::nullopt);
  }
  for (const std::uint64_t ticket : tickets) leave(ticket);
}

void LockKeeper::close(std::uint64_t connection) {
  stop_waiting(connection);
  std::erase_if(doubtful_, [connection](const auto& doubt) { return doubt.first.first == connection; });
  if (connections_.erase(connection) != 0) free_all(connection);
}

void LockKeeper::free_all(std::uint64_t connection) {
  const cache::CloseConnection command{{session(), connection}};
  statements_.begin(command, site_.now() + kCommandMax, [this, connection](const base::Result<ExecuteReply>& reply) {
    if (!reply && !site_.life.over() && !site_.life.stopping()) free_all(connection);
  });
}

void LockKeeper::tick() {
  const Micros now = site_.now();
  free_unheard();
  std::vector<std::uint64_t> late;
  for (const auto& [ticket, waiter] : waiting_)
    if (waiter->wish.wait_until <= now) late.push_back(ticket);
  for (const std::uint64_t ticket : late) leave(ticket);
  const Micros timeout = site_.config.session_timeout_ms * base::kMillisecond;
  if (renewed_at_ == 0 || now - renewed_at_ < timeout / 3) return;
  // A lock that is being asked for will need the session, however long that takes.
  const bool asked = !asking_.empty();
  const bool used = asked || databases_.shared()->locks().uses(session());
  renewed_at_ = used ? now : 0;
  // One without locks ends by itself. A command that ends it could be overtaken by one that asks for a lock, which would be lost then.
  if (used) renewals_.renew({session(), timeout}, now + timeout);
}

void LockKeeper::end_session(base::Task done) {
  if (!databases_.shared()->locks().alive(session())) return done();
  statements_.begin(cache::EndSession{session()}, site_.now() + kCommandMax,
                    [done = std::move(done)](const base::Result<ExecuteReply>&) { done(); });
}

void LockKeeper::abandon(const base::Error& why) {
  for (const auto& [ticket, waiter] : std::exchange(waiting_, {}))
    if (waiter->done) waiter->done(why);
}

}  // namespace node
