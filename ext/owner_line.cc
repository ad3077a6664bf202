// See owner_line.h.
#include "ext/owner_line.h"

#include <optional>
#include <utility>

#include "client/older_node.h"
#include "client/rpc/attached_call.h"
#include "server/mark.h"
#include "vfs/activity/client.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;
using client::ms_of;
using client::ms_until;
using vfs::OutcomeKind;
using GiveUp = vfs::ShimDatabase::GiveUp;

constexpr std::uint32_t kEndMs = 5000;
constexpr std::int64_t kGraceMs = client::kGrace / base::kMillisecond;
constexpr Micros kNewOwnerMax = 10 * base::kSecond;
// An owner of release 0.4 never answers a request that was replaced, and stops reading a line with 64 unanswered requests.
constexpr unsigned kReplacedMax = 32;
constexpr std::size_t kPagesPerCheck = 4096;

base::Error ended() {
  return base::make_error(Code::kLeaseLost,
                          "the owner of the node has gone; the transaction was not applied, run the transaction again");
}
bool is_gone(const base::Error& error) { return error.code == Code::kNotStarted || error.code == Code::kStopped; }

// If the database shrinks, only the owner has the hashes of the pages that are cut off.
std::optional<std::uint64_t> digest_after(const vfs::Change& change, pages::PageNo size_before) {
  if (change.tx.header.size_after < size_before) return std::nullopt;
  std::uint64_t digest = change.tx.header.digest_before;
  for (const vfs::ChangedPage& page : change.changed) digest ^= page.before ^ page.after;
  return digest;
}

class Line final : public vfs::OwnerLine {
 public:
  Line(std::shared_ptr<client::Client> owner, std::string database)
      : owner_(std::move(owner)), database_(std::move(database)), mark_(owner_->traits().name, server::kWriters) {}

  Result<vfs::Tip> lock(base::DatabaseId db, const vfs::LockRequest& request, const vfs::LockWait& wait) override {
    // After a refusal the deadline is near. That is no time to find a new owner.
    const Micros owner_by = std::max(request.deadline, base::now() + kNewOwnerMax);
    const Micros time = request.deadline - base::now();
    held_ = Held::kNothing;
    auto turn = ask_for_lock(db, request, time, wait);
    while (!turn && is_gone(turn.error()) && !request.reserves && base::now() < owner_by) {
      HQL_TRY(find_owner(owner_by));
      turn = ask_for_lock(db, request, time, wait);
    }
    if (!turn) return turn.error();
    CHECK(line_ != nullptr);
    held_ = request.reserves ? Held::kReservation : Held::kLock;
    if (!request.reserves) static_cast<void>(mark_.set_beside_owner());
    lost_ = {db, turn->ticket, turn->tip.published, {}};
    size_ = turn->tip.page_count;
    turn->tip.ticket = vfs::activity_id(turn->ticket);
    return std::move(turn->tip);
  }
  Result<vfs::Tip> tip(const GiveUp& give_up) override {
    HQL_ASSIGN(reply, ask_owner({.op = rpc::Op::kTip, .text = database_}, kEndMs, give_up));
    HQL_ASSIGN(turn, rpc::decode_turn(reply));
    return std::move(turn.tip);
  }
  // When a ROLLBACK returns, no other connection may find the lock taken. Nobody is refused because of a reservation.
  void unlock() override {
    mark_.clear();
    const Held held = std::exchange(held_, Held::kNothing);
    // An owner that stalls releases the lock when it finds the line closed.
    const auto stalls = [until = base::now() + vfs::kStall] { return base::now() >= until; };
    if (held == Held::kLock) static_cast<void>(ask_owner({.op = rpc::Op::kEndWrite}, kEndMs, stalls));
    if (held == Held::kReservation && line_ != nullptr)
      static_cast<void>(line_->tell(rpc::encode(rpc::Call{.op = rpc::Op::kEndWrite}), kEndMs));
  }
  bool await_group(std::uint64_t group, Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    if (!connect(timeout)) return false;
    const auto reply =
        ask_owner({.op = rpc::Op::kAwaitGroup, .text = database_, .number = group, .timeout_ms = timeout}, timeout);
    const auto committed = reply ? rpc::decode_number(*reply) : reply.error();
    return committed && *committed != 0;
  }
  vfs::Commit commit(const vfs::Change& change) override {
    if (old_owner_) {
      vfs::Commit commit = client::commit_at_old_owner(
          asker(), *owner_, change, [this] { unlock(); }, unanswered());
      if (commit.outcome.kind == OutcomeKind::kCommitted) commit.digest = digest_after(change, size_);
      return commit;
    }
    const std::uint32_t timeout = ms_until(change.deadline);
    const std::uint32_t published_in = ms_until(change.published_by());
    const bool is_long = change.changed.size() > change.tx.patches.size() + kPagesPerCheck;
    const rpc::Call call{.op = rpc::Op::kJoinGroup,
                         .timeout_ms = timeout,
                         .request = is_long ? rpc::encode(folded(change)) : rpc::encode(change)};
    held_ = Held::kNothing;
    const auto reply = ask_owner(call, published_in);
    if (!reply && reply.error().code != Code::kUnknownOutcome) return {{OutcomeKind::kNotApplied, {}, reply.error()}};
    if (!reply && line_ == nullptr) return find_commit(change);
    auto commit = reply ? rpc::decode_commit(*reply) : reply.error();
    return commit ? std::move(*commit) : vfs::Commit{{OutcomeKind::kUnknown, {}, commit.error()}};
  }
  Result<base::Origin> new_origin() override {
    HQL_ASSIGN(reply, ask_owner({.op = rpc::Op::kNewOrigin}, kEndMs));
    return rpc::decode_origin(reply);
  }
  base::Status submit_part(const pages::TxPart& part, Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    const auto reply =
        ask_owner({.op = rpc::Op::kPart, .timeout_ms = timeout, .request = pages::encode(part)}, timeout);
    if (reply) return {};
    return reply.error().code == Code::kUnknownOutcome ? ended()
                                                       : reply.error();  // without its final entry no chain counts
  }
  void abort_chain(const pages::TxAbort& chain) override {
    static_cast<void>(ask_owner({.op = rpc::Op::kAbortChain, .request = pages::encode(chain)}, kEndMs));
  }

 private:
  enum class Held : std::uint8_t { kNothing, kReservation, kLock };  // what the owner keeps for this line

  Result<rpc::Turn> ask_for_lock(base::DatabaseId db, vfs::LockRequest request, Micros time,
                                 const vfs::LockWait& wait) {
    const std::uint32_t timeout = ms_of(std::max(time, request.patience));
    HQL_TRY(connect(timeout));
    const auto gone_if_cut = [this](const base::Error& why) {
      const bool cut = line_ == nullptr && (why.code == Code::kUnknownOutcome || why.code == Code::kLeaseLost);
      return cut ? base::make_error(Code::kNotStarted, "the owner of the node has gone") : why;
    };
    if (!old_owner_) {
      if (!owner_knows_fences_) request.fence = 0;
      const Micros silent_at = base::now() + timeout * base::kMillisecond + vfs::kOutcomeGrace;
      const auto ends = [&] { return base::now() >= silent_at || (wait.give_up && wait.give_up()); };
      const rpc::Call call{.op = rpc::Op::kTakeTurn,
                           .text = database_,
                           .number = db.value,
                           .timeout_ms = ms_of(time),
                           .request = rpc::encode(request),
                           .wait_ms = ms_of(request.patience + base::kMillisecond - 1)};
      const std::optional<Result<Bytes>> answer =
          wait.extend ? stay_queued(call, {ends, wait.extend}) : ask_owner(call, timeout, ends);
      if (!answer) {
        const vfs::LockRequest last = vfs::without_patience(request, base::now());
        return ask_for_lock(db, last, last.deadline - base::now(), {wait.give_up});
      }
      const Result<Bytes>& reply = *answer;
      if (reply) return rpc::decode_turn(*reply);
      if (reply.error().code == Code::kInterrupted && base::now() >= silent_at)
        return base::make_error(
            Code::kTimeout, "database " + database_ + ": the process that owns the node of " + owner_->traits().name +
                                " does not answer; it may be stopped or overloaded. Nothing was written");
      if (!client::is_older_node(reply.error())) return gone_if_cut(reply.error());
      if (request.fence != 0) {
        owner_knows_fences_ = false;
        return ask_for_lock(db, request, time, wait);
      }
      old_owner_ = true;
    }
    // Such an owner cannot end a wait early.
    if (wait.extend) request.patience = std::max<Micros>(0, wait.extend().value_or(0) - base::now());
    auto turn = client::lock_at_old_owner(asker(), database_, db, request, time);
    return turn ? std::move(turn) : gone_if_cut(turn.error());
  }

  // Nothing: the busy timeout is over, and the caller must replace the request.
  std::optional<Result<Bytes>> stay_queued(const rpc::Call& call, const vfs::LockWait& wait) {
    auto line = std::move(line_);  // closing it withdraws the request
    const auto id = line->send(rpc::encode(call), call.timeout_ms + kGraceMs);
    if (!id) return id.error();
    while (const std::optional<Micros> until = wait.extend()) {
      if (auto reply = line->take_only(*id, *until)) {
        if (line->connected()) line_ = std::move(line);
        return reply;
      }
      if (wait.give_up()) return base::make_error(Code::kInterrupted, "the request was given up");
    }
    if (++replaced_ % kReplacedMax != 0) line_ = std::move(line);
    return std::nullopt;
  }

  // The hashes of a long chain would stall the owner's loop, or exceed one request. So the owner checks them in pieces, and each piece
  // that is right becomes one item with the same effect on the digest. An owner that does not know the call gets all of them.
  vfs::Change folded(const vfs::Change& change) {
    vfs::Change out{change.tx, {}, change.alone, change.of_executor, change.others_wait, change.deadline};
    std::span<const vfs::ChangedPage> rest(change.changed);
    for (; rest.size() > change.tx.patches.size() + kPagesPerCheck; rest = rest.subspan(kPagesPerCheck)) {
      const auto piece = rest.first(kPagesPerCheck);
      const auto reply = ask_owner({.op = rpc::Op::kCheckPages, .request = rpc::encode_changed(piece)},
                                   std::max(kEndMs, ms_until(change.deadline)));
      const auto is_right = reply ? rpc::decode_number(*reply) : reply.error();
      if (!is_right) break;
      if (*is_right == 0) {
        out.changed.insert(out.changed.end(), piece.begin(), piece.end());
        continue;
      }
      vfs::ChangedPage& item = out.changed.emplace_back(piece.front());
      for (const vfs::ChangedPage& page : piece.subspan(1)) item.after ^= page.before ^ page.after;
    }
    out.changed.insert(out.changed.end(), rest.begin(), rest.end());
    return out;
  }

  // R16: the owner has ended with the commit. Once the next one has a lease and has published what came before it, the
  // transaction is in its log or never will be.
  vfs::Commit find_commit(const vfs::Change& change) {
    CHECK(held_ == Held::kNothing);
    rpc::LostCommit lost = lost_;
    const pages::PageNo size_before = size_;
    while (base::now() < change.deadline && find_owner(change.deadline)) {
      const auto tip =
          lock(lost.db, {vfs::PipelineMode::kOff, true, change.deadline, change.deadline - base::now()}, {});
      unlock();
      if (!tip &&
          (is_gone(tip.error()) || base::code_info(tip.error().code).sqlite == base::code_info(Code::kBusy).sqlite))
        continue;
      if (!tip || old_owner_) break;
      lost.through = tip->published;
      const auto reply = ask_owner({.op = rpc::Op::kFindCommit, .request = rpc::encode(lost)}, kEndMs);
      if (const auto outcome = reply ? rpc::decode_outcome(*reply) : reply.error())
        return {*outcome, true, digest_after(change, size_before), {}};
    }
    return {{OutcomeKind::kUnknown, {}, unanswered()}};
  }

  [[nodiscard]] base::Error unanswered() const {
    return base::make_error(Code::kUnknownOutcome, "database " + database_ +
                                                       ": the owner of the node did not answer the commit, and no "
                                                       "other one did in time; the transaction may still be committed");
  }

  Result<Bytes> find_owner(Micros deadline) { return owner_->ask({rpc::Op::kStatus}, ms_until(deadline)); }

  client::AskOnLine asker() {
    return [this](const rpc::Call& call, std::uint32_t timeout_ms) { return ask_owner(call, timeout_ms); };
  }

  base::Status connect(std::uint32_t timeout_ms) {
    if (line_ != nullptr) return {};
    HQL_ASSIGN(line, net::LocalClient::connect(owner_->traits().name + "/sock", timeout_ms + kGraceMs));
    line_ = std::move(line);
    old_owner_ = false;
    owner_knows_fences_ = true;
    return {};
  }

  // A line that was cut is not made again inside a transaction: the owner has ended that one.
  Result<Bytes> ask_owner(const rpc::Call& call, std::uint32_t timeout_ms, const GiveUp& give_up = {}) {
    if (line_ == nullptr) return ended();
    auto reply = line_->call(rpc::encode(call), timeout_ms + kGraceMs, give_up);
    if (reply || line_->connected()) return reply;
    line_.reset();
    return reply.error().code == Code::kNotStarted ? ended() : reply;
  }

  const std::shared_ptr<client::Client> owner_;  // shared by the process
  const std::string database_;
  server::Mark mark_;
  std::unique_ptr<net::LocalClient> line_;
  bool old_owner_ = false;          // it does not know kTakeTurn
  bool owner_knows_fences_ = true;  // in a request for the lock; release 0.5 does not
  unsigned replaced_ = 0;
  Held held_ = Held::kNothing;
  // Of the last lock.
  rpc::LostCommit lost_;
  pages::PageNo size_ = 0;
};

}  // namespace

std::unique_ptr<vfs::OwnerLine> make_owner_line(std::shared_ptr<client::Client> owner, std::string database) {
  return std::make_unique<Line>(std::move(owner), std::move(database));
}

}  // namespace ext
