// See chain_writer.h.
#include "vfs/shim/chain_writer.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "vfs/shim/interrupt.h"

namespace vfs {
namespace {

constexpr std::size_t kPatchOverhead = 16;  // about what a patch takes besides its body
// A patch counts for at least this part of its page. So a part never means
// too much work at once for the appliers, which write whole pages.
constexpr std::size_t kPageShare = 4;

// Parts stay in the log until it is compacted. So a transaction whose pages have no room is refused before its first part.
base::Status fits_on_disk(const ShimConnection& connection) {
  const std::uint64_t bytes = std::uint64_t{connection.page_size} * connection.capture.frame_count();
  struct statvfs disk {};
  if (::statvfs(connection.path.c_str(), &disk) != 0 || bytes <= std::uint64_t{disk.f_bavail} * disk.f_frsize)
    return base::ok();
  return base::make_error(base::Code::kFull, "the disk of " + connection.path + " is too full for a transaction of " +
                                                 std::to_string(bytes) + " bytes; nothing was written");
}

// A WAL can restart only before the chain's first frame, and this transaction may have begun before the last checkpoint ended.
// Its own read lock would then let the WAL grow with each large transaction of a series.
void let_wal_restart(ShimConnection& connection) {
  constexpr int kWaitShare = 10;  // of commit_timeout_ms; other writers wait meanwhile
  const std::uint64_t length = std::uint64_t{connection.pin.header().max_frame} * connection.page_size;
  if (connection.pin.leave_wal() || length <= connection.database->params().wal_file_max / 2) return;
  const base::Micros deadline = base::now() + connection.node->gate().commit_timeout() / kWaitShare;
  if (connection.database->run_checkpoint(CheckpointMode::kPassive, deadline)) connection.pin.leave_wal();
}

}  // namespace

ChainWriter::~ChainWriter() {
  if (parts_ == 0) return;
  const Grant& grant = connection_.tip.grant;
  connection_.database->abort_chain(connection_, {connection_.database_id, origin_, grant.term, grant.lease});
}

base::Status ChainWriter::add(pages::Patch patch) {
  if (bytes_ >= kPartBytesMax) HQL_TRY(send_part());
  bytes_ += std::max<std::size_t>(patch.body.size() + kPatchOverhead, connection_.page_size / kPageShare);
  patches_.push_back(std::move(patch));
  ++all_patches_;
  return base::ok();
}

base::Status ChainWriter::may_go_on() const {
  if (connection_.doomed()) return connection_.doom_reason();
  if (connection_.node->stopped()) return connection_.node->stopped_error();
  if (connection_.db != nullptr && was_interrupted(connection_.db))
    return base::make_error(base::Code::kInterrupted,
                            "database " + connection_.name + ": the commit was interrupted; it was not applied");
  return base::ok();
}

base::Status ChainWriter::send_part() {
  while (under_way_.size() >= kPartsUnderWay) HQL_TRY(wait_for_oldest());
  HQL_TRY(may_go_on());
  Gate& gate = connection_.node->gate();
  if (parts_ == 0) {
    HQL_TRY(fits_on_disk(connection_));
    // No entry may come between the parts and their parent (R15). One that was proposed again has another lease.
    if (!connection_.view.layers.empty()) {
      const auto tip = await_base(connection_) ? connection_.database->tip(connection_, {}) : base_failure(connection_);
      if (!tip) return tip.error();
      connection_.tip.grant = tip->grant;
    }
    let_wal_restart(connection_);
    origin_ = connection_.database->new_origin(connection_);
  }
  const Grant& grant = connection_.tip.grant;
  pages::TxPart part{connection_.database_id, origin_, grant.term, grant.lease, parts_++, std::exchange(patches_, {})};
  bytes_ = 0;
  const auto answer = std::make_shared<base::Future<base::Status>>();
  under_way_.push_back(answer);
  connection_.database->submit_part(connection_, std::move(part), gate.now() + gate.commit_timeout(),
                                    [answer](base::Status status) { answer->set(std::move(status)); });
  return base::ok();
}

base::Status ChainWriter::wait_for_oldest() {
  Gate& gate = connection_.node->gate();
  const Answer oldest = std::move(under_way_.front());
  under_way_.pop_front();
  const auto answer = oldest->wait(
      gate.now() + gate.commit_timeout() + kOutcomeGrace, [&gate] { return gate.now(); },
      [this] { return !may_go_on(); });
  if (answer && *answer) return base::ok();
  if (answer)
    return base::Error{answer->error().code, "database " + connection_.name + ": " + answer->error().message, 0,
                       answer->error().facts};
  HQL_TRY(may_go_on());
  return base::make_error(base::Code::kTimeout, "database " + connection_.name +
                                                    ": no answer about a part of the transaction; it was not applied");
}

base::Status ChainWriter::finish(pages::Tx& tx) {
  while (!under_way_.empty()) HQL_TRY(wait_for_oldest());
  tx.header.origin = origin_;
  tx.header.part_count = parts_;
  tx.header.patch_count = all_patches_;
  tx.patches = std::move(patches_);
  return base::ok();
}

}  // namespace vfs
