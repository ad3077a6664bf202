// See maker.h.
#include "server/backup/full/maker.h"

#include <poll.h>

#include <algorithm>

#include "cache/saved.h"
#include "server/backup/cluster_data.h"
#include "server/backup/full/database_copy.h"
#include "server/backup/full/digest.h"
#include "server/backup/packed.h"
#include "server/backup/restore/replay.h"
#include "server/backup/workers.h"

namespace backup {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr int kPauseMs = 20;                // before the log is asked again for what is not there yet
constexpr std::size_t kFlawsNamedMax = 10;  // in one message

// Shows what is read to a function, whose error ends the read.
class WatchedInput final : public Input {
 public:
  WatchedInput(Input& input, std::function<Status(base::ByteView)> watch) : input_(input), watch_(std::move(watch)) {}
  Result<std::size_t> read(base::MutableByteView out) override {
    HQL_ASSIGN(size, input_.read(out));
    HQL_TRY(watch_(out.first(size)));
    return size;
  }
  [[nodiscard]] std::string name() const override { return input_.name(); }

 private:
  Input& input_;
  const std::function<Status(base::ByteView)> watch_;
};

class Maker {
 public:
  Maker(base::SpareRoom& env, Source& source, const MakerParams& params, const std::string& folder)
      : env_(env), source_(source), params_(params), folder_(folder) {}

  Result<PackedBackup> run() {
    HQL_TRY(source_.catch_up());
    HQL_ASSIGN(record, source_.begin());
    std::uint64_t bytes = 0;
    for (const node::CatalogueRow& row : record.catalogue.rows) bytes += std::uint64_t{row.size} * row.page_size;
    HQL_TRY(env_.want(bytes));
    PackedBackup backup;
    Manifest& manifest = backup.manifest;
    manifest.cluster = source_.cluster();
    manifest.node = source_.node().config().node_id;
    for (const node::CatalogueRow& row : record.catalogue.rows) HQL_TRY(copy(row));
    HQL_ASSIGN(replay, bring_to_one_index(record));
    if (restore_term(*replay->ledger().shared())) return restore_is_unfinished();
    replay->close_files();
    source_.end();  // the log need not wait for what is packed now
    manifest.clock = source_.clock();
    manifest.catalogue = replay->ledger().catalogue();
    manifest.catalogue.shared = manifest.catalogue.at.index;
    manifest.made = manifest.catalogue.time + manifest.clock;
    manifest.id = backup_id(env_.wall_clock(), manifest.catalogue.at.index);
    manifest.key = params_.keys.active();
    manifest.lacks_key_values = uses_key_values(source_.node());
    for (const node::CatalogueRow& row : manifest.catalogue.rows) HQL_TRY(pack_database(row, backup));
    if (backup.files.empty()) HQL_TRY(backup.completeness());
    HQL_TRY(pack_shared(*replay, backup));
    for (const PackedFile& file : backup.files) manifest.bytes += file.object.bytes;
    return backup;
  }

 private:
  [[nodiscard]] std::string path(base::DatabaseId db) const { return folder_ + "/." + std::to_string(db.value); }

  Status copy(const node::CatalogueRow& row) {
    params_.progress("copying " + row.name);
    const auto copied = copy_database(source_, {row.id, row.name, row.page_size, path(row.id)});
    if (copied) {
      if (const std::optional<DatabaseCopy>& whole = *copied) {
        newest_ = std::max(newest_, whole->at.index);
        return {};
      }
    }
    HQL_TRY(source_.may_go_on());
    base::Error why = copied ? base::make_error(Code::kBusy,
                                                "it has stopped on this node, or is being repaired; see hiqlite "
                                                "status, or make the backup on another node")
                             : copied.error();
    if (why.code == Code::kFull || why.code == Code::kTimeout) return why;  // no fault of this database
    if (why.code == Code::kStopped) why.code = Code::kBusy;                 // the node goes on
    why.message = "database \"" + row.name + "\" was not copied: " + why.message;
    uncopied_.emplace(row.id, std::move(why));
    return {};
  }

  Result<std::unique_ptr<Replay>> bring_to_one_index(const node::BackupRecord& record) {
    params_.progress("applying the log");
    auto shared = std::make_shared<cache::State>();
    if (!record.shared.empty()) {
      HQL_TRY(cache::read_file(env_, record.shared, *shared));
    }
    auto replay = std::make_unique<Replay>(env_, folder_, record.catalogue, std::move(shared));
    for (const auto& [db, why] : uncopied_) replay->skip(db);
    // The status may be older than the copies, and those must all be behind us at the end (R14).
    const base::Index target = std::max(source_.node().status().commit_index, newest_);
    // Between two chains, where a catalogue can be taken (R15).
    while (replay->ledger().at().index < target || replay->ledger().chain_open()) {
      HQL_ASSIGN(entries, source_.entries(replay->ledger().at().index.next()));
      for (const base::Entry& entry : entries) {
        HQL_TRY(replay->apply(entry));
        if (replay->ledger().at().index >= target && !replay->ledger().chain_open()) break;
      }
      HQL_TRY(source_.may_go_on());
      if (entries.empty()) ::poll(nullptr, 0, kPauseMs);  // the rest of a chain is on its way
    }
    return replay;
  }

  Status pack_database(const node::CatalogueRow& row, PackedBackup& backup) {
    if (const auto found = uncopied_.find(row.id); found != uncopied_.end()) {
      backup.flaws.emplace(row.name, found->second);
      return {};
    }
    const std::string plain = path(row.id);
    Workers checker(1);
    auto checked = checker.run([&] { return params_.check(plain, row.name); });
    HQL_ASSIGN(file, FileInput::open(env_, plain));
    Digest digest(row.page_size);
    const std::uint64_t total = std::max<std::uint64_t>(1, std::uint64_t{row.size} * row.page_size);
    std::uint64_t done = 0;
    WatchedInput input(*file, [&](base::ByteView bytes) -> Status {
      done += bytes.size();
      params_.progress("packing " + row.name + ", " + std::to_string(done * 100 / total) + "%");
      HQL_TRY(source_.may_go_on());
      return digest.write(bytes);
    });
    HQL_ASSIGN(bytes, pack(env_, input, plain + ".zst", params_.keys));
    params_.progress("checking " + row.name);
    Status sound = checked.get();
    if (!digest.matches(row.size, row.digest)) {
      backup.flaws.emplace(
          row.name,
          base::make_error(Code::kDiverged, "database \"" + row.name + "\" is not as the log says it was at entry " +
                                                std::to_string(backup.manifest.catalogue.at.index.value)));
      return env_.remove(plain);
    }
    if (!sound && sound.error().code != Code::kCorrupt) return sound;
    if (!sound) backup.flaws.emplace(row.name, sound.error());
    backup.files.push_back({{database_key(backup.manifest.id, row.name), bytes}, plain + ".zst", row});
    return env_.remove(plain);
  }

  Status pack_shared(const Replay& replay, PackedBackup& backup) {
    const std::string plain = folder_ + "/shared";
    HQL_TRY(cache::write_file(env_, plain, cache::save(*replay.ledger().shared(), backup.manifest.catalogue.at.index)));
    HQL_ASSIGN(file, FileInput::open(env_, plain));
    HQL_ASSIGN(bytes, pack(env_, *file, plain + ".zst", params_.keys));
    backup.files.push_back({{shared_key(backup.manifest.id), bytes}, plain + ".zst", {}});
    return env_.remove(plain);
  }

  base::SpareRoom& env_;
  Source& source_;
  const MakerParams& params_;
  const std::string& folder_;
  base::Index newest_;                                // of all copies
  std::map<base::DatabaseId, base::Error> uncopied_;  // a flaw, unless the log drops the database
};

}  // namespace

Status PackedBackup::completeness() const {
  if (flaws.empty()) return {};
  std::string text;
  std::size_t count = 0;
  for (const auto& [name, flaw] : flaws)
    if (++count <= kFlawsNamedMax) text += (text.empty() ? "" : "; ") + flaw.message;
  if (count > kFlawsNamedMax) text += "; and " + std::to_string(count - kFlawsNamedMax) + " more databases";
  return base::make_error(flaws.begin()->second.code, text);
}

Result<PackedBackup> make_backup(base::SpareRoom& env, Source& source, const MakerParams& params) {
  HQL_ASSIGN(folder, WorkFolder::inside(params.folder));
  auto backup = Maker(env, source, params, folder->path()).run();
  if (backup) backup->folder = std::move(folder);
  return backup;
}

}  // namespace backup
