// See owner_line.h.
#include "ext/owner_line.h"

#include <optional>
#include <utility>

#include "server/mark.h"
#include "server/rpc/attached_call.h"
#include "server/service/ask.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;
using vfs::OutcomeKind;

constexpr std::uint32_t kEndMs = 5000;
constexpr Micros kNewOwnerMax = 10 * base::kSecond;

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
  Line(server::NodePlace place, std::string database)
      : place_(std::move(place)), database_(std::move(database)), mark_(place_.data_dir, server::kWriters) {}

  Result<vfs::Tip> take_turn(base::DatabaseId db, const vfs::TurnWish& wish) override {
    // After a refusal the deadline is near. That is no time to find a new owner.
    const Micros owner_by = std::max(wish.deadline, base::now() + kNewOwnerMax);
    const Micros time = wish.deadline - base::now();
    auto turn = ask_for_turn(db, wish, time);
    while (!turn && is_gone(turn.error()) && !wish.only_looks && base::now() < owner_by) {
      HQL_TRY(server::find_new_owner(place_, owner_by));
      turn = ask_for_turn(db, wish, time);
    }
    if (!turn) return turn.error();
    owed_end_ = true;
    if (!wish.only_looks) static_cast<void>(mark_.set_beside_owner());
    lost_ = {db, turn->ticket, turn->tip.published, {}};
    size_ = turn->tip.page_count;
    return std::move(turn->tip);
  }
  Result<vfs::Tip> tip() override {
    HQL_ASSIGN(reply, ask_owner({.op = rpc::Op::kTip, .text = database_}, kEndMs));
    HQL_ASSIGN(turn, rpc::decode_turn(reply));
    return std::move(turn.tip);
  }
  void end_turn() override {
    mark_.clear();
    if (std::exchange(owed_end_, false) && line_ != nullptr)
      static_cast<void>(line_->tell(rpc::encode(rpc::Call{.op = rpc::Op::kEndWrite}), kEndMs));
  }
  bool await_group(std::uint64_t group, Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    const auto reply =
        ask_owner({.op = rpc::Op::kAwaitGroup, .text = database_, .number = group, .timeout_ms = timeout}, timeout);
    const auto committed = reply ? rpc::decode_number(*reply) : reply.error();
    return committed && *committed != 0;
  }
  vfs::Commit commit(const vfs::Change& change, const base::Task& pass_on) override {
    if (old_owner_) return commit_at_old_owner(change);
    const rpc::Call call{
        .op = rpc::Op::kJoinGroup, .timeout_ms = ms_until(change.deadline), .request = rpc::encode(change)};
    owed_end_ = false;
    pass_on();
    const auto reply = ask_owner(call, ms_until(change.published_by()));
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
  Result<rpc::Turn> ask_for_turn(base::DatabaseId db, const vfs::TurnWish& wish, Micros time) {
    const std::uint32_t timeout = ms_of(std::max(time, wish.patience));
    HQL_TRY(connect(timeout));
    const auto gone_if_cut = [this](const base::Error& why) {
      const bool cut = line_ == nullptr && (why.code == Code::kUnknownOutcome || why.code == Code::kLeaseLost);
      return cut ? base::make_error(Code::kNotStarted, "the owner of the node has gone") : why;
    };
    if (!old_owner_) {
      const auto reply = ask_owner({.op = rpc::Op::kTakeTurn,
                                    .text = database_,
                                    .number = db.value,
                                    .timeout_ms = ms_of(time),
                                    .request = rpc::encode(wish),
                                    .wait_ms = ms_of(wish.patience + base::kMillisecond - 1)},
                                   timeout);
      if (reply) return rpc::decode_turn(*reply);
      if (reply.error().code != Code::kProtocol) return gone_if_cut(reply.error());
      old_owner_ = true;
    }
    auto turn = turn_at_old_owner(db, wish, time);
    return turn ? std::move(turn) : gone_if_cut(turn.error());
  }

  // R16: the owner has ended with the commit. Once the next one has a lease and has published what came before it, the
  // transaction is in its log or never will be.
  vfs::Commit find_commit(const vfs::Change& change) {
    rpc::LostCommit lost = lost_;
    const pages::PageNo size_before = size_;
    while (base::now() < change.deadline && server::find_new_owner(place_, change.deadline)) {
      const auto tip =
          take_turn(lost.db, {vfs::PipelineMode::kOff, true, change.deadline, change.deadline - base::now()});
      end_turn();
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

  // --- an owner without a pipeline: the turn is WRITER, and its applier publishes what this line leaves unpublished ---

  Result<rpc::Turn> turn_at_old_owner(base::DatabaseId db, const vfs::TurnWish& wish, Micros time) {
    rpc::Call call{.op = rpc::Op::kBeginWrite, .text = database_, .number = db.value, .wait_ms = ms_of(time)};
    auto reply = wish.only_looks ? base::make_error(Code::kBusy, "") : ask_owner(call, call.wait_ms);
    if (!reply && reply.error().code == Code::kBusy) {
      const rpc::Call expect{
          .op = rpc::Op::kExpectWrite, .text = database_, .number = db.value, .wait_ms = ms_of(wish.patience)};
      HQL_ASSIGN(answer, ask_owner(expect, expect.wait_ms));
      HQL_ASSIGN(reserved, rpc::decode_number(answer));
      if (reserved == 0) return base::make_error(Code::kBusy, "another transaction writes to " + database_);
      if (wish.only_looks) return rpc::Turn{};
      reply = ask_owner(call, call.wait_ms);
    }
    HQL_ASSIGN(begun, reply ? rpc::decode_write_begun(*reply) : reply.error());
    return rpc::Turn{
        {},
        {begun.grant, vfs::PipelineMode::kOff, begun.state.last, {}, {}, begun.state.digest, begun.state.page_count}};
  }

  vfs::Commit commit_at_old_owner(const vfs::Change& change) {
    const std::uint32_t timeout = ms_until(change.deadline);
    const auto reply = ask_owner(
        {.op = rpc::Op::kCommit, .timeout_ms = timeout, .request = rpc::encode_commit(change.tx, change.changed)},
        timeout);
    end_turn();
    if (!reply && reply.error().code != Code::kUnknownOutcome) return {{OutcomeKind::kNotApplied, {}, reply.error()}};
    const auto outcome = reply ? rpc::decode_outcome(*reply) : unanswered();
    if (!outcome) return {{OutcomeKind::kUnknown, {}, outcome.error()}};
    vfs::Commit commit{*outcome};
    if (outcome->kind != OutcomeKind::kCommitted) return commit;
    const std::uint32_t wait = std::max(ms_until(change.published_by()), kEndMs);
    const auto published = server::ask_owner(
        place_, {.op = rpc::Op::kWaitIndex, .number = outcome->id.index.value, .timeout_ms = wait}, wait);
    if (!published) commit.outcome.error = published.error();
    commit.published = published.has_value();
    commit.digest = digest_after(change, size_);
    return commit;
  }

  base::Status connect(std::uint32_t timeout_ms) {
    if (line_ != nullptr) return {};
    HQL_ASSIGN(line, server::line_to(place_.data_dir, timeout_ms));
    line_ = std::move(line);
    old_owner_ = false;
    return {};
  }

  // A line that was cut is not made again inside a transaction: the owner has ended that one.
  Result<Bytes> ask_owner(const rpc::Call& call, std::uint32_t timeout_ms) {
    if (line_ == nullptr) return ended();
    auto reply = server::ask(*line_, call, timeout_ms);
    if (reply || line_->connected()) return reply;
    line_.reset();
    return reply.error().code == Code::kNotStarted ? ended() : reply;
  }

  const server::NodePlace place_;
  const std::string database_;
  server::Mark mark_;
  std::unique_ptr<net::LocalClient> line_;
  bool old_owner_ = false;  // it does not know kTakeTurn
  bool owed_end_ = false;   // the owner keeps a turn or a reservation for this line
  // Of the last turn.
  rpc::LostCommit lost_;
  pages::PageNo size_ = 0;
};

}  // namespace

std::unique_ptr<vfs::OwnerLine> make_owner_line(server::NodePlace place, std::string database) {
  return std::make_unique<Line>(std::move(place), std::move(database));
}

}  // namespace ext
