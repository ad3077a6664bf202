// See owner_reads.h.
#include "ext/owner_reads.h"

#include "base/os/posix_env.h"
#include "client/rpc/attached_call.h"
#include "client/rpc/wait_readable.h"
#include "ext/owner_line.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

// An owner that stalls costs a transaction this time. Later transactions do not wait until the owner has answered.
constexpr std::uint32_t kAnswerMs = 2000;
// The next owner may be of a later release.
constexpr Micros kOldOwnerTime = base::kSecond;

}  // namespace

Result<Bytes> ask_for_reader(const server::NodePlace& place, const rpc::Call& call, std::uint32_t timeout_ms) {
  auto reply = server::ask_owner(place, call, timeout_ms);
  if (reply || reply.error().code != Code::kNotStarted) return reply;
  return base::make_error(Code::kTimeout, reply.error().message);
}

bool OwnerReads::owner_is_old() const { return base::now() < old_until_.load(); }

void OwnerReads::note_old_owner() { old_until_.store(base::now() + kOldOwnerTime); }

Result<Micros> OwnerReads::freshen(const std::string& database, const vfs::ReadLevel& level, Micros deadline) {
  if (level.is_local()) return catch_up(database);
  const std::uint32_t timeout = ms_until(deadline);
  const auto ask = [this, timeout](const rpc::Call& call) { return ask_for_reader(place_, call, timeout); };
  if (level == vfs::kCurrent && !owner_is_old()) {
    const auto reply = ask(rpc::freshen_call(database, level, timeout));
    if (reply || reply.error().code != Code::kProtocol) {
      HQL_ASSIGN(fresh, reply ? rpc::decode_fresh(*reply) : reply.error());
      return fresh.left;
    }
    note_old_owner();
  }
  HQL_TRY(rpc::wait_readable(ask, {database}, rpc::kAcknowledged, timeout));
  return Micros{0};
}

Micros OwnerReads::catch_up(const std::string& database) {
  if (!owner_is_old()) {
    const auto reply = ask_briefly(rpc::freshen_call(database, {}, kAnswerMs));
    if (reply || reply.error().code != Code::kProtocol) {
      const auto fresh = reply ? rpc::decode_fresh(*reply) : reply.error();
      return fresh ? fresh->left : 0;
    }
    note_old_owner();
  }
  const auto reply = ask_briefly({.op = rpc::Op::kDatabase, .text = database});
  if (const auto info = reply ? rpc::decode_database_info(*reply) : reply.error())
    static_cast<void>(ask_briefly({.op = rpc::Op::kExpectWrite, .number = info->id.value}));
  return 0;
}

Result<Bytes> OwnerReads::ask_briefly(const rpc::Call& call) {
  base::Error stalled = base::make_error(Code::kTimeout, "the owner of the node does not answer");
  Question question;
  {
    const base::MutexLock lock(mutex_);
    if (kept_.id != 0 && !kept_.line->take(kept_.id, 0)) return stalled;
    question.line = std::exchange(kept_, {}).line;
  }
  if (question.line == nullptr || !question.line->alive()) {
    HQL_ASSIGN(line, net::LocalClient::connect(place_.data_dir + "/sock", kAnswerMs));
    question.line = std::move(line);
  }
  HQL_ASSIGN(id, question.line->send(rpc::encode(call), kAnswerMs));
  auto reply = question.line->take(id, kAnswerMs);
  if (!reply) question.id = id;
  const base::MutexLock lock(mutex_);
  if (kept_.id == 0) kept_ = std::move(question);
  return reply ? std::move(*reply) : stalled;
}

}  // namespace ext
