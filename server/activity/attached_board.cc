// See attached_board.h.
#include "server/activity/attached_board.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "base/log.h"
#include "base/os/descriptors.h"
#include "base/os/posix_env.h"
#include "client/rpc/call.h"
#include "net/local/local_client.h"
#include "server/activity/rows.h"

namespace server {
namespace {

constexpr std::int64_t kSendMs = 1;  // only the socket of an owner that stands still is full

// The owner forgets the table when this line closes. An owner of an earlier release refuses the calls.
class ActivityLine {
 public:
  ActivityLine(const std::string& data_dir, int table_fd) : line_(data_dir + "/sock", nullptr), table_fd_(table_fd) {}
  ~ActivityLine() {
    if (table_fd_ >= 0) base::close_tracked(table_fd_);
  }
  ActivityLine(const ActivityLine&) = delete;
  ActivityLine& operator=(const ActivityLine&) = delete;

  // If no owner runs, the board asks again later.
  void share() {
    const base::MutexLock lock(mutex_);
    line_.discard_replies();
    if (line_.connected() || table_fd_ < 0) return;
    const vfs::Client self = vfs::this_process();
    const base::Json about = {{"layout", vfs::SlotTable::kLayout},
                              {"pid", self.pid},
                              {"program", self.program},
                              {"epoch", base::posix_env().wall_clock() - base::now()}};
    static_cast<void>(
        line_.tell_with(table_fd_, rpc::encode(rpc::Call{rpc::Op::kShareActivity, base::dump_json(about)}), kSendMs));
  }

  void note(vfs::SlowTransaction slow) {
    share();
    slow.client = vfs::this_process();
    const rpc::Call call{rpc::Op::kNoteSlow, base::dump_json(slow_json(slow))};
    const base::MutexLock lock(mutex_);
    if (!line_.connected() && table_fd_ >= 0) return;
    static_cast<void>(line_.tell(rpc::encode(call), kSendMs));
  }

 private:
  base::Mutex mutex_;
  net::LocalClient line_ GUARDED_BY(mutex_);
  const int table_fd_;
};

}  // namespace

std::shared_ptr<vfs::ActivityBoard> make_attached_board(const std::string& data_dir) {
  const base::Result<int> fd = vfs::SlotTable::create();
  const auto line = std::make_shared<ActivityLine>(data_dir, fd ? *fd : -1);  // shared by the hooks
  auto table = fd ? vfs::SlotTable::map(*fd) : fd.error();
  if (!table)
    base::log_warn("hql_activity shows only the locks of this process, without SQL: " + table.error().message);
  vfs::ActivityBoard::Hooks hooks{[line](const vfs::SlowTransaction& slow) { line->note(slow); }, log_statement,
                                  [line] { line->share(); }};
  return std::make_shared<vfs::ActivityBoard>(std::move(hooks), table ? std::move(*table) : nullptr);
}

}  // namespace server
