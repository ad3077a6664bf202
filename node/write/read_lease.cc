// The read lease of this node, and the transactions that wait for it.
#include "node/write/read_lease.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/planted_bug.h"
#include "pages/tx.h"

namespace node {
namespace {

using base::DatabaseId;
using base::Index;
using base::Micros;

constexpr Micros kRenewEvery = raft::kReadLeaseTime / 4;
// After this time one transaction waits for a round trip again, and the lease is renewed for as long.
constexpr Micros kWantedTime = 60 * base::kSecond;
constexpr Micros kAskAgain = base::kSecond;  // a request or its answer was lost
// The contexts of node/apply/reads count from 1.
constexpr std::uint64_t kOwnContexts = std::uint64_t{1} << 63;

}  // namespace

// A follower that has lost its connection to the leader, or is far behind, would wait in vain.
bool ReadLease::has_leader() const {
  if (!driver_.has_core() || site_.life.over()) return false;
  const raft::Core& core = driver_.core();
  return core.is_leader() || (core.leader() && core.caught_up());
}

bool ReadLease::is_published(const Transaction& transaction) const {
  const Ledger& ledger = databases_.ledger();
  if (ledger.at().index < transaction.index) return false;
  const Ledger::Database* const database = ledger.find(transaction.db);
  return database == nullptr || databases_.applying().has_applied(database->name, transaction.index);
}

// The leader knows how much can have been acknowledged.
Index ReadLease::last_pending(DatabaseId db) const {
  Index limit{std::numeric_limits<std::uint64_t>::max()};
  if (leads())
    limit = PLANTED_BUG("leader_ignores_notice") ? driver_.core().commit() : driver_.core().maybe_committed();
  const auto last = std::find_if(pending_.rbegin(), pending_.rend(),
                                 [&](const Transaction& each) { return each.db == db && each.index <= limit; });
  return last == pending_.rend() ? Index{} : last->index;
}

void ReadLease::count(DatabaseId db, int change) {
  const std::size_t slot = vfs::LeasePage::slot_of(db);
  const std::uint32_t value = page_.pending[slot].load() + static_cast<std::uint32_t>(change);
  page_.pending[slot].store(value);
  if (shared_) shared_->pending[slot].store(value);
}

void ReadLease::share(std::shared_ptr<vfs::LeasePage> page) {
  shared_ = std::move(page);
  shared_->until.store(0);  // a former owner may have left it
  for (std::size_t slot = 0; slot < vfs::LeasePage::kSlots; ++slot)
    shared_->pending[slot].store(page_.pending[slot].load());
  update();
}

// A transaction of this node is published here before it is acknowledged, so nobody waits for it.
void ReadLease::appended(const std::vector<base::Entry>& entries) {
  if (entries.empty()) return;
  for (; !pending_.empty() && pending_.back().index >= entries.front().id.index; pending_.pop_back())
    count(pending_.back().db, -1);
  for (const base::Entry& entry : entries) {
    if (entry.kind != base::EntryKind::kData) continue;
    const base::ByteView payload = base::view_of(entry.payload);
    if (const auto type = pages::entry_type(payload); !type || *type != pages::EntryType::kTx) continue;
    const auto header = pages::decode_tx_header(payload);
    if (!header || header->origin.incarnation == site_.self.incarnation) continue;
    pending_.push_back({header->db, entry.id.index});
    count(header->db, 1);
  }
}

void ReadLease::when_current(DatabaseId db, std::function<void()> done) {
  const Micros now = site_.now();
  wanted_until_ = now + kWantedTime;
  waiters_.push_back({db, now, std::move(done), std::nullopt});
  update();
  renew_later();
}

void ReadLease::ask() {
  if (!has_leader() || leads()) return;
  const Micros now = site_.now();
  if (request_ && (request_->granted || now - request_->at < kAskAgain)) return;
  request_ = Request{kOwnContexts | ++requests_, now, std::nullopt};
  driver_.core().read_lease(request_->context);
  driver_.pump();
}

void ReadLease::on_result(const raft::ReadResult& result) {
  if (!request_ || request_->context != result.context) return;
  if (result.ok) {
    request_->granted = result.index;
  } else {
    request_.reset();
    refused_ = true;
  }
  update();
}

void ReadLease::renew_later() {
  if (std::exchange(renewing_, true)) return;
  site_.post_after(kRenewEvery, [this] {
    renewing_ = false;
    give_up_late_waiters();
    const bool wanted = !site_.life.over() && (site_.now() < wanted_until_ || !waiters_.empty());
    if (!wanted) refused_ = false;  // the next transaction asks again
    update();
    if (!wanted) return;
    ask();
    renew_later();
  });
}

// Reads go on when the node is cut off or cannot publish. Nobody waits again until that has passed.
void ReadLease::give_up_late_waiters() {
  if (waiters_.empty()) return;
  const Waiter& first = waiters_.front();
  if (site_.now() - first.since < site_.config.election_timeout_ms * base::kMillisecond) return;
  if (first.through) {
    late_ = Transaction{first.db, *first.through};
  } else {
    refused_ = true;
  }
}

// A lease is the promise of one leader, and the next leader may remove entries that somebody waits for.
void ReadLease::follow_leader() {
  const base::Term term = has_leader() ? driver_.core().term() : base::Term{};
  if (std::exchange(term_, term) == term) return;
  until_ = leads() ? std::numeric_limits<Micros>::max() : 0;
  request_.reset();
  refused_ = false;
  late_.reset();
  for (Waiter& waiter : waiters_) waiter.through.reset();
}

void ReadLease::update() {
  follow_leader();
  for (; !pending_.empty() && is_published(pending_.front()); pending_.pop_front()) count(pending_.front().db, -1);
  if (late_ && is_published(*late_)) late_.reset();
  if (request_ && request_->granted && databases_.ledger().at().index >= *request_->granted) {
    until_ = request_->at + raft::kReadLeaseTime;
    request_.reset();
    refused_ = false;
  }
  write_pages();
  answer_waiters();
  if (!waiters_.empty() && !waiters_.back().through) ask();
}

void ReadLease::answer_waiters() {
  std::vector<std::function<void()>> answers;
  for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
    if (!waiter->through && waiter->since < until_) waiter->through = last_pending(waiter->db);
    if (is_suspended() || (waiter->through && is_published({waiter->db, *waiter->through}))) {
      answers.push_back(std::move(waiter->done));
      waiter = waiters_.erase(waiter);
    } else {
      ++waiter;
    }
  }
  for (const auto& answer : answers) answer();
}

// The shared page outlives this process. So it always expires soon, and attached processes then find the next owner.
void ReadLease::write_pages() {
  const bool suspended = is_suspended();
  const Micros until = suspended ? std::numeric_limits<Micros>::max() : until_;
  page_.until.store(until);
  page_.suspended.store(suspended ? 1 : 0);
  if (!shared_) return;
  shared_->until.store(std::min(until, site_.now() + raft::kReadLeaseTime));
  shared_->suspended.store(suspended ? 1 : 0);
}

}  // namespace node
