// See standby.h. The pages are synced before the file `state` names them, so after a loss of power they are at least as new (R14), and the log makes
// them whole again. docs/internals/formats.md, "Followed databases", draws the file.
#include "server/changes/standby.h"

#include <utility>

#include "base/checksum.h"
#include "base/os/posix_env.h"
#include "raft/status.h"
#include "server/backup/file_copy.h"
#include "server/backup/work_folder.h"
#include "server/changes/log_reading.h"

namespace changes {

using base::Code;
using base::Result;
using base::Status;

namespace {

constexpr char kState[] = "state";
constexpr std::size_t kStateMax = std::size_t{1} << 16;

// Nothing: there is none, or it is damaged. Then the copy is made anew.
std::optional<node::Catalogue> read_state(const std::string& folder, const std::string& database,
                                          std::uint64_t cluster) {
  const auto bytes = base::read_file(base::posix_env(), folder + "/" + kState, kStateMax);
  if (!bytes || bytes->size() < 8) return std::nullopt;
  base::Reader in(*bytes);
  const std::uint64_t sum = in.u64();
  if (sum != base::xxh3(base::ByteView(*bytes).subspan(8))) return std::nullopt;
  const bool same_cluster = in.u64() == cluster;  // else the log is another one
  const auto catalogue = node::read_catalogue(in);
  if (!same_cluster || !catalogue || catalogue->rows.size() != 1 || catalogue->rows.front().name != database)
    return std::nullopt;
  return *catalogue;
}

}  // namespace

Result<std::unique_ptr<Standby>> Standby::begin(backup::Source& source, const std::string& database,
                                                std::string folder) {
  const auto id = source.node().database_id(database);
  const std::uint64_t cluster = source.node().status().cluster_id;
  if (const auto known = read_state(folder, database, cluster); known && id == known->rows.front().id) {
    auto shadow = Shadow::open(*known, folder, Former::kForgotten);
    if (shadow) {
      auto standby = std::make_unique<Standby>(folder, std::move(*shadow), cluster);
      standby->catalogue_ = *known;
      const Status whole = standby->advance(source, known->at.index);
      if (whole && standby->has_log(source)) return standby;
      // After a restart the node may need a moment to learn again what was committed. The copy is not given up for that.
      if (!whole && (whole.error().code == Code::kStopped || whole.error().code == Code::kTimeout))
        return whole.error();
    }
  }
  const base::Index applied = source.node().applied();
  HQL_ASSIGN(shadow, Shadow::take(source, database, folder, Former::kForgotten));
  auto standby = std::make_unique<Standby>(std::move(folder), std::move(shadow), cluster);
  standby->catalogue_ = *standby->shadow_->catalogue();
  HQL_TRY(standby->advance(source, applied));  // away from the floor; these entries do not change the database
  return standby;
}

bool Standby::has_log(backup::Source& source) const { return source.node().raft_status().floor.index <= at(); }

Status Standby::advance(backup::Source& source, base::Index last) {
  while (shadow_->at().index < last || !shadow_->whole()) {
    HQL_ASSIGN(entries, read_log(source, shadow_->at().index.next()));
    if (entries.empty()) break;
    for (const base::Entry& entry : entries) {
      if (shadow_->at().index >= last && shadow_->whole()) break;
      HQL_TRY(source.may_go_on());
      HQL_TRY(shadow_->apply(source, entry));
      if (auto catalogue = shadow_->catalogue(); catalogue && shadow_->whole()) catalogue_ = std::move(*catalogue);
    }
  }
  if (!shadow_->whole()) {
    const bool more = source.node().raft_status().last.index > shadow_->at().index;
    return base::make_error(more ? Code::kTimeout : Code::kCorrupt, "the log has not made the standby consistent");
  }
  if (auto catalogue = shadow_->catalogue()) catalogue_ = std::move(*catalogue);
  return save();
}

Status Standby::save() {
  HQL_TRY(shadow_->sync());
  base::Writer body;
  body.u64(cluster_);
  node::write_catalogue(body, catalogue_);
  base::Writer out;
  out.u64(base::xxh3(body.view()));
  out.raw(body.view());
  return base::write_file_atomic(base::posix_env(), folder_, kState, out.view());
}

Result<node::Catalogue> Standby::copy_to(const std::string& folder) const {
  base::Env& env = base::posix_env();
  HQL_TRY(backup::empty_folder(env, folder));
  const std::string name = shadow_->path().substr(folder_.size());
  HQL_TRY(backup::copy_file(env, shadow_->path(), folder + name, false));
  return catalogue_;
}

}  // namespace changes
