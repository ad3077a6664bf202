// Questions to the owner of the node.
#include "ext/attached_owner.h"

#include <utility>

#include "base/os/posix_env.h"
#include "client/rpc/attached_call.h"
#include "client/rpc/find_database.h"
#include "ext/owner_line.h"
#include "ext/owner_reads.h"
#include "ext/runtime.h"
#include "server/idle_lines.h"
#include "server/new_owner.h"
#include "server/service/ask.h"
#include "vfs/process/launcher_fence.h"

namespace ext {
namespace {

using base::Micros;
using base::Result;

class RealOwner final : public vfs::Owner {
 public:
  RealOwner(server::NodePlace place, Micros commit_timeout)
      : place_(std::move(place)), commit_timeout_(commit_timeout) {}
  ~RealOwner() override { server::close_idle_lines(place_.data_dir); }
  RealOwner(const RealOwner&) = delete;
  RealOwner& operator=(const RealOwner&) = delete;

  std::unique_ptr<vfs::OwnerLine> line(const std::string& database) override {
    return make_owner_line(place_, database);
  }
  Result<vfs::AttachedDatabaseInfo> find(const std::string& name) override {
    HQL_ASSIGN(reply, server::ask_owner(place_, {.op = rpc::Op::kDatabase, .text = name}, ms_of(commit_timeout())));
    return rpc::decode_database_info(reply);
  }
  Result<base::DatabaseId> create(const pages::CreateDatabase& create, Micros deadline) override {
    const auto ask = [this](const rpc::Call& check) { return server::ask_owner(place_, check, check.timeout_ms); };
    if (const auto fence = vfs::launcher_fence(place_.data_dir)) HQL_TRY(check_lock(*fence, ms_until(deadline), ask));
    const std::uint32_t timeout = ms_until(deadline);
    HQL_ASSIGN(reply,
               server::ask_owner(
                   place_, {.op = rpc::Op::kCreateDatabase, .timeout_ms = timeout, .request = pages::encode(create)},
                   timeout));
    HQL_ASSIGN(id, rpc::decode_number(reply));
    return base::DatabaseId(id);
  }
  Result<Micros> freshen(const std::string& database, const vfs::ReadLevel& level, Micros deadline) override {
    return reads_.freshen(database, level, deadline);
  }
  vfs::Presence find_database(const std::string& name, vfs::Purpose purpose, Micros deadline) override {
    const auto ask = [&](const rpc::Call& call) { return ask_for_reader(place_, call, ms_until(deadline)); };
    return rpc::find_database(ask, name, purpose, ms_until(deadline));
  }
  base::Status checkpoint(const std::string& database, vfs::CheckpointMode mode, Micros deadline) override {
    const auto ask = [&](rpc::Op op) {
      return server::ask_owner(place_, {.op = op, .text = database}, ms_until(deadline));
    };
    auto reply = ask(mode == vfs::CheckpointMode::kTruncate ? rpc::Op::kTruncateWal : rpc::Op::kCheckpoint);
    if (!reply && reply.error().code == base::Code::kProtocol) reply = ask(rpc::Op::kCheckpoint);  // an earlier release
    return reply ? base::ok() : reply.error();
  }
  Micros commit_timeout() override { return commit_timeout_; }

 private:
  const server::NodePlace place_;
  const Micros commit_timeout_;
  OwnerReads reads_{place_};
};

}  // namespace

std::unique_ptr<vfs::Owner> make_owner(const server::NodePlace& place, Micros commit_timeout) {
  return std::make_unique<RealOwner>(place, commit_timeout);
}

}  // namespace ext
