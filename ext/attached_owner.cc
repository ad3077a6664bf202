// Questions to the owner of the node.
#include "ext/attached_owner.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/os/posix_env.h"
#include "server/lease_page.h"
#include "server/mark.h"
#include "server/new_owner.h"
#include "server/rpc/attached_call.h"
#include "server/service/ask.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

std::uint32_t ms_of(Micros time) {
  return static_cast<std::uint32_t>(std::clamp<Micros>(time / base::kMillisecond, 0, UINT32_MAX));
}
std::uint32_t ms_until(Micros deadline) { return ms_of(deadline - base::posix_env().now()); }
base::Error ended() {
  return base::make_error(Code::kLeaseLost, "the owner of the node has gone; the transaction was not applied");
}
bool is_gone(const base::Error& error) { return error.code == Code::kNotStarted || error.code == Code::kStopped; }

class Line final : public vfs::OwnerLine {
 public:
  Line(server::NodePlace place, std::string database)
      : place_(std::move(place)), database_(std::move(database)), mark_(place_.data_dir, server::kWriters) {}

  // R16: the mark is set before the owner is asked, and stays until the end. So a new owner knows that somebody may still write.
  Result<vfs::WriteBegun> begin_write(base::DatabaseId db, Micros patience) override {
    HQL_TRY(mark_.set());
    const rpc::Call call{.op = rpc::Op::kBeginWrite, .text = database_, .number = db.value, .wait_ms = ms_of(patience)};
    // After a refusal the patience is short. That is no time to find a new owner.
    const Micros deadline = base::posix_env().now() + std::max(patience, kNewOwnerMax);
    auto reply = ask_owner(call, call.wait_ms);
    while (!reply && is_gone(reply.error()) && base::posix_env().now() < deadline) {
      mark_.clear();  // the new owner waits until nobody writes
      if (const auto found = server::find_new_owner(place_, deadline); !found) return found.error();
      HQL_TRY(mark_.set());
      reply = ask_owner(call, call.wait_ms);
    }
    if (!reply) {
      mark_.clear();
      return reply.error();
    }
    return rpc::decode_write_begun(*reply);
  }
  Result<vfs::Grant> renew_lease(Micros patience) override {
    HQL_ASSIGN(reply, ask_owner({.op = rpc::Op::kRenewLease, .wait_ms = ms_of(patience)}, ms_of(patience)));
    HQL_ASSIGN(begun, rpc::decode_write_begun(reply));
    return begun.grant;
  }
  vfs::Outcome commit(const vfs::Submission& submission, const std::vector<vfs::ChangedPage>& changed) override {
    const std::uint32_t timeout = ms_until(submission.deadline);
    rpc::Call call{
        .op = rpc::Op::kCommit, .timeout_ms = timeout, .request = rpc::encode_commit(submission.tx, changed)};
    auto reply = ask_owner(call, timeout);
    if (!reply && reply.error().code != Code::kUnknownOutcome)
      return {vfs::OutcomeKind::kNotApplied, {}, reply.error()};
    if (!reply && line_ == nullptr) reply = resume_commit(std::move(call), submission.deadline);
    auto outcome = reply ? rpc::decode_outcome(*reply) : reply.error();
    return outcome ? *outcome : vfs::Outcome{vfs::OutcomeKind::kUnknown, {}, outcome.error()};
  }
  void end_write(bool committed) override {
    const rpc::Call call{.op = rpc::Op::kEndWrite};
    // After a commit nobody needs the answer. After a rollback SQLite's next read must find what the owner then changes (R4).
    if (committed && line_ != nullptr) {
      static_cast<void>(line_->tell(rpc::encode(call), kEndMs));
    } else {
      static_cast<void>(ask_owner(call, kEndMs));
    }
    in_doubt_.reset();
    mark_.clear();
  }
  bool expect_write(base::DatabaseId db, Micros patience) override {
    const rpc::Call call{
        .op = rpc::Op::kExpectWrite, .text = database_, .number = db.value, .wait_ms = ms_of(patience)};
    const auto reply = ask_owner(call, call.wait_ms);
    const auto reserved = reply ? rpc::decode_number(*reply) : reply.error();
    return reserved && *reserved != 0;
  }
  void only_read() override {
    if (line_ != nullptr) static_cast<void>(line_->tell(rpc::encode(rpc::Call{.op = rpc::Op::kEndWrite}), kEndMs));
  }
  base::Status new_wal(std::uint32_t salt1, std::uint32_t salt2) override {
    const rpc::Call call{.op = rpc::Op::kNewWal, .number = std::uint64_t{salt1} << 32 | salt2};
    HQL_TRY(ask_owner(call, kEndMs));
    return {};
  }
  Result<base::Origin> new_origin() override {
    HQL_ASSIGN(reply, ask_owner({.op = rpc::Op::kNewOrigin}, kEndMs));
    return rpc::decode_origin(reply);
  }
  base::Status submit_part(const pages::TxPart& part, Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    HQL_TRY(ask_owner({.op = rpc::Op::kPart, .timeout_ms = timeout, .request = pages::encode(part)}, timeout));
    return {};
  }
  void abort_chain(const pages::TxAbort& chain) override {
    static_cast<void>(ask_owner({.op = rpc::Op::kAbortChain, .request = pages::encode(chain)}, kEndMs));
  }

 private:
  static constexpr std::uint32_t kEndMs = 5000;
  static constexpr Micros kNewOwnerMax = 10 * base::kSecond;

  // R16: the owner has ended with the commit. SQLite waits inside its write, so a new owner may recover the database. It keeps WRITER for
  // this connection and reads the outcome from the log.
  Result<Bytes> resume_commit(rpc::Call call, Micros deadline) {
    call.op = rpc::Op::kResumeCommit;
    call.text = database_;
    const bool marked = in_doubt_.emplace(place_.data_dir, server::in_doubt(database_)).set().has_value();
    while (marked && base::now() < deadline) {
      mark_.admit_owner();
      if (!server::find_new_owner(place_, deadline)) break;
      if (!mark_.set()) continue;
      call.timeout_ms = ms_until(deadline);
      auto reply = ask_owner(call, call.timeout_ms);
      if (reply || line_ != nullptr) return reply;
    }
    return base::make_error(Code::kUnknownOutcome, "database " + database_ +
                                                       ": the owner of the node did not answer the commit, and no "
                                                       "other one did in time; the transaction may still be committed");
  }

  // A line that was cut is not made again inside a transaction: the owner has ended that one.
  Result<Bytes> ask_owner(const rpc::Call& call, std::uint32_t timeout_ms) {
    const bool begins =
        call.op == rpc::Op::kBeginWrite || call.op == rpc::Op::kExpectWrite || call.op == rpc::Op::kResumeCommit;
    if (line_ == nullptr) {
      if (!begins) return ended();
      HQL_ASSIGN(line, server::line_to(place_.data_dir, timeout_ms));
      line_ = std::move(line);
    }
    auto reply = server::ask(*line_, call, timeout_ms);
    if (!reply && !line_->connected()) {
      line_.reset();
      if (call.op == rpc::Op::kBeginWrite && reply.error().code == Code::kUnknownOutcome)
        return base::make_error(Code::kNotStarted, "the owner of the node has gone");
      if (!begins && reply.error().code == Code::kNotStarted) return ended();
    }
    return reply;
  }

  const server::NodePlace place_;
  const std::string database_;
  server::Mark mark_;
  std::optional<server::Mark> in_doubt_;
  std::unique_ptr<net::LocalClient> line_;
};

class RealOwner final : public vfs::Owner {
 public:
  RealOwner(server::NodePlace place, Micros commit_timeout)
      : place_(std::move(place)), commit_timeout_(commit_timeout) {}

  std::unique_ptr<vfs::OwnerLine> line(const std::string& database) override {
    return std::make_unique<Line>(place_, database);
  }
  Result<vfs::AttachedDatabaseInfo> find(const std::string& name) override {
    HQL_ASSIGN(reply, server::ask_owner(place_, {.op = rpc::Op::kDatabase, .text = name}, ms_of(commit_timeout())));
    return rpc::decode_database_info(reply);
  }
  Result<base::DatabaseId> create(const pages::CreateDatabase& create, Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    HQL_ASSIGN(reply,
               server::ask_owner(
                   place_, {.op = rpc::Op::kCreateDatabase, .timeout_ms = timeout, .request = pages::encode(create)},
                   timeout));
    HQL_ASSIGN(id, rpc::decode_number(reply));
    return base::DatabaseId(id);
  }
  Result<base::Index> barrier(Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    HQL_ASSIGN(reply, server::ask_owner(place_, {.op = rpc::Op::kBarrier, .timeout_ms = timeout}, timeout));
    HQL_ASSIGN(index, rpc::decode_number(reply));
    return base::Index(index);
  }
  bool is_current(base::DatabaseId db) override { return lease_.is_current(db); }
  void catch_up(base::DatabaseId db) override { lease_.catch_up(db); }
  base::Status when_recovered(Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    HQL_TRY(server::ask_owner(place_, {.op = rpc::Op::kWaitIndex, .number = 0, .timeout_ms = timeout}, timeout));
    return {};
  }
  base::Status checkpoint(const std::string& database, Micros deadline) override {
    HQL_TRY(server::ask_owner(place_, {.op = rpc::Op::kCheckpoint, .text = database}, ms_until(deadline)));
    return {};
  }
  Micros commit_timeout() override { return commit_timeout_; }

 private:
  const server::NodePlace place_;
  const Micros commit_timeout_;
  server::OwnersLease lease_{place_.data_dir};
};

}  // namespace

std::unique_ptr<vfs::Owner> make_owner(const server::NodePlace& place, Micros commit_timeout) {
  return std::make_unique<RealOwner>(place, commit_timeout);
}

}  // namespace ext
