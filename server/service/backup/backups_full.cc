// Makes one full backup for several targets (server/service/backup/backups.h). On the lane that makes backups, and on those of the targets.
#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "exec/damage.h"
#include "server/backup/answer.h"
#include "server/backup/cluster_data.h"
#include "server/service/backup/backups.h"

namespace server {
namespace {

using base::Status;

// Which targets have a backup, while they store it.
struct Tally {
  base::Mutex mutex;
  std::size_t left GUARDED_BY(mutex) = 0;
  std::string stored_in GUARDED_BY(mutex);
  Status everywhere GUARDED_BY(mutex);  // else the first error
};

}  // namespace

base::Result<backup::PackedBackup> Backups::pack_backup() {
  if (site_.stopping) return backup::interrupted_by_stop();
  backup::Source source(site_.node, site_.stopping);
  const backup::MakerParams params{site_.room("backup-work"), site_.keys, exec::check_file,
                                   [this](const std::string& what) { site_.making.say(what); }};
  return backup::make_backup(site_.env, source, params);
}

void Backups::make_backup(Targets targets, Occasion occasion, const Made& done) {
  if (site_.stopping) return done(backup::interrupted_by_stop());
  if (!usable_) return done(usable_.error());
  if (site_.held)
    return done(base::make_error(
        base::Code::kBusy,
        "this node may lack its cluster's keys: it began with an empty disk, or a command runs it; its log says more"));
  if (restoring_ && !backup::is_worth_a_backup(site_.node)) return done(backup::restore_is_unfinished());
  for (backup::Target* const target : targets) target->expect_backup();
  const auto make = [this, targets = std::move(targets), occasion, done] {
    auto packed = pack_backup();
    if (packed && occasion == Occasion::kOrdered) tell_warning();
    Targets takers;
    for (backup::Target* const target : targets) {
      if (!packed) {
        target->backup_failed(packed.error());
      } else if (occasion == Occasion::kOrdered || !target->decline_repeat(*packed)) {
        takers.push_back(target);
      }
    }
    if (takers.empty()) {
      site_.making.say("");
      return done(packed ? packed->completeness().error() : packed.error());
    }
    hand_out(takers, std::make_shared<const backup::PackedBackup>(std::move(*packed)), done);
    site_.making.say("");
  };
  if (!maker_lane_.post(make)) done(backup::interrupted_by_stop());
}

// The targets share `backup`. Its files go when the last of them has stored it.
void Backups::hand_out(const Targets& targets, const std::shared_ptr<const backup::PackedBackup>& backup,
                       const Made& done) {
  const auto tally = std::make_shared<Tally>();
  const auto conclude = [this, done, id = backup->manifest.id, bytes = backup->manifest.bytes,
                         complete = backup->completeness(), is_all = targets.size() == site_.targets.size()](
                            const std::string& stored_in, const Status& everywhere) {
    if (stored_in.empty()) return done(everywhere.error());
    if (!complete) {
      base::Error partial = complete.error();
      partial.message += "; backup " + id + " in " + stored_in + " has all other databases";
      if (!everywhere) partial.message += "; " + everywhere.error().message;
      return done(partial);
    }
    site_.node.note("backup", "made " + id + ", " + std::to_string(bytes) + " bytes");
    {
      const base::MutexLock lock(mutex_);
      last_ = std::max(last_, id);
      if (everywhere && is_all) last_at_ = base::posix_env().wall_clock();
    }
    if (everywhere) return done(id);
    base::Error missing = everywhere.error();
    missing.message += "; backup " + id + " is complete, but only in " + stored_in;
    done(missing);
  };
  {
    const base::MutexLock lock(tally->mutex);
    tally->left = targets.size();
  }
  for (backup::Target* const target : targets)
    target->upload(backup, [tally, target, conclude](const Status& stored) {
      const base::MutexLock lock(tally->mutex);
      if (stored) tally->stored_in = target->store().name();
      if (!stored && tally->everywhere) tally->everywhere = stored;
      if (--tally->left == 0) conclude(tally->stored_in, tally->everywhere);
    });
}

}  // namespace server
