// Questions to the owner of the node.
#include "ext/attached_owner.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/json.h"
#include "base/posix_env.h"
#include "ext/ask.h"
#include "ext/attached_call.h"
#include "ext/mark.h"
#include "ext/new_owner.h"
#include "node/config.h"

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
  Line(std::string data_dir, std::string config, std::string database)
      : data_dir_(std::move(data_dir)),
        config_(std::move(config)),
        database_(std::move(database)),
        mark_(data_dir_, kWriters) {}

  // R16: the mark is set before the owner is asked, and stays until the end. So a new owner knows that somebody may still write.
  Result<vfs::WriteBegun> begin_write(base::DatabaseId db, Micros patience) override {
    HQL_TRY(mark_.set());
    const Call call{.op = Op::kBeginWrite, .text = database_, .number = db.value, .wait_ms = ms_of(patience)};
    // After a refusal the patience is short. That is no time to find a new owner.
    const Micros deadline = base::posix_env().now() + std::max(patience, kNewOwnerMax);
    auto reply = ask_owner(call, call.wait_ms);
    while (!reply && is_gone(reply.error()) && base::posix_env().now() < deadline) {
      mark_.clear();  // the new owner waits until nobody writes
      if (const auto found = find_new_owner(data_dir_, config_, deadline); !found) return found.error();
      HQL_TRY(mark_.set());
      reply = ask_owner(call, call.wait_ms);
    }
    if (!reply) {
      mark_.clear();
      return reply.error();
    }
    return decode_write_begun(*reply);
  }
  Result<vfs::Grant> renew_lease(Micros patience) override {
    HQL_ASSIGN(reply, ask_owner({.op = Op::kRenewLease, .wait_ms = ms_of(patience)}, ms_of(patience)));
    HQL_ASSIGN(begun, decode_write_begun(reply));
    return begun.grant;
  }
  vfs::Outcome commit(const vfs::Submission& submission, const std::vector<vfs::ChangedPage>& changed) override {
    const std::uint32_t timeout = ms_until(submission.deadline);
    const auto reply = ask_owner(
        {.op = Op::kCommit, .timeout_ms = timeout, .request = encode_commit(submission.tx, changed)}, timeout);
    if (!reply) {
      const bool unknown = reply.error().code == Code::kUnknownOutcome;
      return {unknown ? vfs::OutcomeKind::kUnknown : vfs::OutcomeKind::kNotApplied, {}, reply.error()};
    }
    auto outcome = decode_outcome(*reply);
    return outcome ? *outcome : vfs::Outcome{vfs::OutcomeKind::kUnknown, {}, outcome.error()};
  }
  void end_write(bool committed) override {
    const Call call{.op = Op::kEndWrite};
    // After a commit nobody needs the answer. After a rollback SQLite's next read must find what the owner then changes (R4).
    if (committed && line_ != nullptr) {
      static_cast<void>(line_->tell(encode(call), kEndMs));
    } else {
      static_cast<void>(ask_owner(call, kEndMs));
    }
    mark_.clear();
  }
  bool expect_write(base::DatabaseId db, Micros patience) override {
    const Call call{.op = Op::kExpectWrite, .text = database_, .number = db.value, .wait_ms = ms_of(patience)};
    const auto reply = ask_owner(call, call.wait_ms);
    const auto reserved = reply ? decode_number(*reply) : reply.error();
    return reserved && *reserved != 0;
  }
  void only_read() override {
    if (line_ != nullptr) static_cast<void>(line_->tell(encode(Call{.op = Op::kEndWrite}), kEndMs));
  }
  base::Status new_wal(std::uint32_t salt1, std::uint32_t salt2) override {
    const Call call{.op = Op::kNewWal, .number = std::uint64_t{salt1} << 32 | salt2};
    HQL_TRY(ask_owner(call, kEndMs));
    return {};
  }
  Result<base::Origin> new_origin() override {
    HQL_ASSIGN(reply, ask_owner({.op = Op::kNewOrigin}, kEndMs));
    return decode_origin(reply);
  }
  base::Status submit_part(const pages::TxPart& part, Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    HQL_TRY(ask_owner({.op = Op::kPart, .timeout_ms = timeout, .request = pages::encode(part)}, timeout));
    return {};
  }
  void abort_chain(const pages::TxAbort& chain) override {
    static_cast<void>(ask_owner({.op = Op::kAbortChain, .request = pages::encode(chain)}, kEndMs));
  }

 private:
  static constexpr std::uint32_t kEndMs = 5000;
  static constexpr Micros kNewOwnerMax = 10 * base::kSecond;

  // A line that was cut is not made again inside a transaction: the owner has ended that one.
  Result<Bytes> ask_owner(const Call& call, std::uint32_t timeout_ms) {
    const bool begins = call.op == Op::kBeginWrite || call.op == Op::kExpectWrite;
    if (line_ == nullptr) {
      if (!begins) return ended();
      HQL_ASSIGN(line, line_to(data_dir_, timeout_ms));
      line_ = std::move(line);
    }
    auto reply = ask(*line_, call, timeout_ms);
    if (!reply && !line_->connected()) {
      line_.reset();
      if (call.op == Op::kBeginWrite && reply.error().code == Code::kUnknownOutcome)
        return base::make_error(Code::kNotStarted, "the owner of the node has gone");
      if (!begins && reply.error().code == Code::kNotStarted) return ended();
    }
    return reply;
  }

  const std::string data_dir_;
  const std::string config_;
  const std::string database_;
  Mark mark_;
  std::unique_ptr<net::LocalClient> line_;
};

// The owner's commit_timeout_ms. The default, if it does not answer.
Micros commit_timeout_of(const std::string& data_dir) {
  const auto reply = ask(data_dir, {Op::kConfig}, 0);
  const auto rows = reply ? base::read_json_or_discard(base::text_of(*reply)) : base::Json::array();
  int timeout_ms = node::Config().commit_timeout_ms;
  for (const auto& row : rows) {
    if (!row.is_object() || row.value("key", "") != "commit_timeout_ms") continue;
    const std::string value = row.value("value", "");
    std::from_chars(value.data(), value.data() + value.size(), timeout_ms);
  }
  return timeout_ms * base::kMillisecond;
}

class RealOwner final : public vfs::Owner {
 public:
  RealOwner(std::string data_dir, std::string config)
      : data_dir_(std::move(data_dir)), config_(std::move(config)), commit_timeout_(commit_timeout_of(data_dir_)) {}

  std::unique_ptr<vfs::OwnerLine> line(const std::string& database) override {
    return std::make_unique<Line>(data_dir_, config_, database);
  }
  Result<vfs::AttachedDatabaseInfo> find(const std::string& name) override {
    HQL_ASSIGN(reply, ask_once({.op = Op::kDatabase, .text = name}, ms_of(commit_timeout())));
    return decode_database_info(reply);
  }
  Result<base::DatabaseId> create(const pages::CreateDatabase& create, Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    HQL_ASSIGN(reply,
               ask_once({.op = Op::kCreateDatabase, .timeout_ms = timeout, .request = pages::encode(create)}, timeout));
    HQL_ASSIGN(id, decode_number(reply));
    return base::DatabaseId(id);
  }
  Result<base::Index> barrier(Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    HQL_ASSIGN(reply, ask_once({.op = Op::kBarrier, .timeout_ms = timeout}, timeout));
    HQL_ASSIGN(index, decode_number(reply));
    return base::Index(index);
  }
  base::Status when_recovered(Micros deadline) override {
    const std::uint32_t timeout = ms_until(deadline);
    HQL_TRY(ask_once({.op = Op::kWaitIndex, .number = 0, .timeout_ms = timeout}, timeout));
    return {};
  }
  base::Status checkpoint(const std::string& database, Micros deadline) override {
    HQL_TRY(ask_once({.op = Op::kCheckpoint, .text = database}, ms_until(deadline)));
    return {};
  }
  Micros commit_timeout() override { return commit_timeout_; }

 private:
  // Each of these questions may come twice. So one that the owner took with it is asked again.
  Result<Bytes> ask_once(const Call& call, std::uint32_t timeout_ms) {
    const Micros deadline = base::posix_env().now() + Micros{timeout_ms} * base::kMillisecond;
    const auto again = [](const base::Error& error) { return is_gone(error) || error.code == Code::kUnknownOutcome; };
    auto reply = ask(data_dir_, call, timeout_ms);
    while (!reply && again(reply.error()) && base::posix_env().now() < deadline) {
      HQL_TRY(find_new_owner(data_dir_, config_, deadline));
      reply = ask(data_dir_, call, timeout_ms);
    }
    return reply;
  }

  const std::string data_dir_;
  const std::string config_;
  const Micros commit_timeout_;
};

}  // namespace

std::unique_ptr<vfs::Owner> make_owner(const std::string& data_dir, const std::string& config) {
  return std::make_unique<RealOwner>(data_dir, config);
}

}  // namespace ext
