// Questions to the owner of the node.
#include "ext/attached_owner.h"

#include "client/exchange.h"
#include "client/rpc/attached_call.h"
#include "client/rpc/queries.h"
#include "ext/owner_line.h"

namespace ext {
namespace {

using base::Micros;
using base::Result;
using client::ms_until;

// An owner that stalls costs a transaction this time. Later transactions do not wait until the owner has answered.
constexpr std::uint32_t kCatchUpMs = 2000;

class RealOwner final : public vfs::Owner {
 public:
  explicit RealOwner(Target owner) : owner_(std::move(owner)), client_(**owner_.client) {}

  std::unique_ptr<vfs::OwnerLine> line(const std::string& database) override {
    return make_owner_line(*owner_.client, database);
  }
  Result<vfs::AttachedDatabaseInfo> find(const std::string& name) override {
    HQL_ASSIGN(reply, client_.ask({rpc::Op::kDatabase, name}, owner_.timeout_ms));
    return rpc::decode_database_info(reply);
  }
  Result<base::DatabaseId> create(const pages::CreateDatabase& create, Micros deadline) override {
    HQL_TRY(owner_.check_launcher_lock(ms_until(deadline)));
    HQL_ASSIGN(reply, owner_.ask({.op = rpc::Op::kCreateDatabase,
                                  .timeout_ms = ms_until(deadline),
                                  .request = pages::encode(create)}));
    HQL_ASSIGN(id, rpc::decode_number(reply));
    return base::DatabaseId(id);
  }
  Result<Micros> freshen(const std::string& database, const vfs::ReadLevel& level, Micros deadline) override {
    if (level.is_local()) return catch_up(database);
    if (level != vfs::kCurrent) {
      HQL_TRY(rpc::wait_readable(ask_for_reader_, {database}, rpc::kAcknowledged, ms_until(deadline)));
      return Micros{0};
    }
    HQL_ASSIGN(reply, ask_for_reader_(rpc::freshen_call(database, level, ms_until(deadline))));
    HQL_ASSIGN(fresh, rpc::decode_fresh(reply));
    return fresh.left;
  }
  vfs::Presence find_database(const std::string& name, vfs::Purpose purpose, Micros deadline) override {
    return rpc::find_database(ask_for_reader_, name, purpose, ms_until(deadline));
  }
  base::Status checkpoint(const std::string& database, vfs::CheckpointMode mode, Micros deadline) override {
    const rpc::Op op = mode == vfs::CheckpointMode::kTruncate ? rpc::Op::kTruncateWal : rpc::Op::kCheckpoint;
    HQL_TRY(client_.ask({op, database, 0, ms_until(deadline)}, ms_until(deadline)));
    return {};
  }
  Micros commit_timeout() override { return owner_.timeout_ms * base::kMillisecond; }

 private:
  struct Question {
    client::Session session;
    std::optional<client::Exchange> exchange;
    bool is_answered(Micros until) {
      while (exchange->state() != client::Exchange::State::kDone && base::now() < until) exchange->step(until);
      return exchange->state() == client::Exchange::State::kDone;
    }
  };

  // Never fails: reads of the level `local` go on without an owner.
  Micros catch_up(const std::string& database) {
    std::unique_ptr<Question> question;
    {
      const base::MutexLock lock(mutex_);
      if (kept_ != nullptr && !kept_->is_answered(base::now() + base::kMillisecond)) return 0;
      question = kept_ != nullptr ? std::move(kept_) : std::make_unique<Question>();
    }
    question->exchange.emplace(present_owner_, question->session, rpc::freshen_call(database, {}, kCatchUpMs),
                               UINT32_MAX);
    Micros left = 0;
    if (question->is_answered(base::now() + kCatchUpMs * base::kMillisecond)) {
      const auto reply = question->exchange->wait();
      if (const auto fresh = reply ? rpc::decode_fresh(*reply) : reply.error()) left = fresh->left;
    }
    const base::MutexLock lock(mutex_);
    if (kept_ == nullptr || kept_->is_answered(0)) kept_.swap(question);
    return left;
  }

  const Target owner_;
  client::Client& client_;
  // A missing owner is no misuse of SQLite: as a timeout it gets the connection's busy handler.
  const rpc::AskNode ask_for_reader_ = [this](const rpc::Call& call) {
    auto reply = owner_.ask(call);
    return client::failed_with(reply, base::Code::kNotStarted)
               ? base::make_error(base::Code::kTimeout, reply.error().message)
               : reply;
  };
  client::SocketClient present_owner_{client_.traits().name, Micros{kCatchUpMs} * base::kMillisecond};
  base::Mutex mutex_;
  std::unique_ptr<Question> kept_
      GUARDED_BY(mutex_);  // an idle connection, or the question on which an owner has stalled
};

}  // namespace

std::unique_ptr<vfs::Owner> make_owner(Target owner) { return std::make_unique<RealOwner>(std::move(owner)); }

}  // namespace ext
