// See maker.h.
#include "backup/maker.h"

#include <poll.h>

#include <algorithm>
#include <string_view>

#include "backup/catalog.h"
#include "backup/database_copy.h"
#include "backup/packed.h"
#include "backup/packed_check.h"
#include "backup/replay.h"
#include "base/file_names.h"
#include "base/posix_env.h"
#include "cache/saved.h"

namespace backup {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr int kPauseMs = 20;  // before the log is asked again for what is not there yet

bool is_work_file(std::string_view name) {
  for (const std::string_view known :
       {"back", "found.json", "manifest.json", "manifest.json.tmp", "shared", "shared.tmp", "shared.zst", ".log",
        ".shared", ".shared.zst", "former", "state", "state.tmp"})
    if (name == known) return true;
  // Replay::path(), and the files beside it.
  const std::string_view database = base::without_suffix(name, {".zst", ".chain", "-wal", "-shm", "-journal"});
  return database.starts_with('.') && base::is_decimal(database.substr(1));
}

class Maker {
 public:
  Maker(base::SpareRoom& env, Source& source, const MakerParams& params)
      : env_(env), source_(source), params_(params), stores_(params.stores) {}

  Result<Made> run() {
    HQL_TRY(empty_folder(env_, params_.folder));
    HQL_ASSIGN(record, source_.begin());
    std::uint64_t bytes = 0;
    for (const node::CatalogueRow& row : record.catalogue.rows) bytes += std::uint64_t{row.size} * row.page_size;
    HQL_TRY(env_.want(bytes));
    Manifest manifest;
    manifest.cluster = source_.node().status().cluster_id;
    manifest.node = source_.node().config().node_id;
    for (const node::CatalogueRow& row : record.catalogue.rows) HQL_TRY(copy(row));
    HQL_ASSIGN(replay, bring_to_one_index(record));
    source_.end();  // the log need not wait for what is stored now
    manifest.clock = source_.clock();
    HQL_TRY(replay->check());
    manifest.catalogue = replay->ledger().catalogue();
    manifest.made = manifest.catalogue.time + manifest.clock;
    manifest.id = backup_id(env_.wall_clock(), manifest.catalogue.at.index);
    manifest.key = params_.keys.active();
    if (const Status stored = store(manifest, *replay); !stored) {
      for (Store* const store : stores_) static_cast<void>(remove_backup(*store, manifest.id));
      return stored.error();
    }
    HQL_TRY(empty_folder(env_, params_.folder));
    return Made{std::move(manifest), stores_, everywhere_};
  }

 private:
  [[nodiscard]] std::string path(base::DatabaseId db) const { return params_.folder + "/." + std::to_string(db.value); }

  Status copy(const node::CatalogueRow& row) {
    params_.progress("copying " + row.name);
    HQL_ASSIGN(copied, copy_database(source_, {row.id, row.name, row.page_size, path(row.id)}));
    // Dropped since the record: the log says so, too, and then nobody misses it.
    if (copied) newest_ = std::max(newest_, copied->at.index);
    return {};
  }

  Result<std::unique_ptr<Replay>> bring_to_one_index(const node::BackupRecord& record) {
    params_.progress("applying the log");
    auto shared = std::make_shared<cache::State>();
    if (!record.shared.empty()) {
      const auto loaded = cache::read_file(env_, record.shared, *shared);
      if (!loaded) return loaded.error();
    }
    auto replay = std::make_unique<Replay>(env_, params_.folder, record.catalogue, std::move(shared));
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

  // Stores an object, and reads it back: what counts is what can be had again.
  Status put(Manifest& manifest, const std::string& key, const std::string& packed) {
    HQL_ASSIGN(written, hash_file(env_, packed));
    manifest.bytes += written.size;
    ++objects_;
    HQL_TRY(for_each_store(manifest.id, [&](Store& store) { return put_into(store, key, packed, written); }));
    return env_.remove(packed);
  }

  Status put_into(Store& store, const std::string& key, const std::string& packed, const FileHash& written) {
    const std::string back = params_.folder + "/back";
    HQL_TRY(store.put(key, packed));
    FileHash read;
    for (int look = 0; look < 2 && !(read == written); ++look) {  // the way back may have changed it
      HQL_TRY(store.get(key, back));
      HQL_ASSIGN(hash, hash_file(env_, back));
      HQL_TRY(env_.remove(back));
      read = hash;
    }
    if (read == written) return {};
    return base::make_error(
        Code::kCorrupt, store.name() + " does not return " + key + " as it was stored: " + std::to_string(read.size) +
                            " bytes of " + std::to_string(written.size) + ", or others; the backup does not count");
  }

  // A store that fails gets no more of this backup, and loses what it has of it. An error when none is left.
  template <class Do>
  Status for_each_store(const std::string& id, const Do& act) {
    for (Store* const store : std::vector<Store*>(stores_)) {
      HQL_TRY(source_.may_go_on());
      const Status done = act(*store);
      if (done) continue;
      HQL_TRY(source_.may_go_on());
      static_cast<void>(remove_backup(*store, id));
      std::erase(stores_, store);
      if (everywhere_) everywhere_ = done;
      if (stores_.empty()) return everywhere_;
    }
    return {};
  }

  Status store(Manifest& manifest, const Replay& replay) {
    HQL_TRY(store_databases(manifest, replay));
    HQL_TRY(store_shared(manifest, replay));
    return store_manifest(manifest);
  }

  Status store_databases(Manifest& manifest, const Replay& replay) {
    for (const node::CatalogueRow& row : manifest.catalogue.rows) {
      params_.progress("storing " + row.name);
      HQL_TRY(source_.may_go_on());
      const std::string plain = replay.path(row.id);
      HQL_TRY(params_.check(plain, row.name));
      const std::string packed = plain + ".zst";
      HQL_TRY(pack(env_, plain, packed, params_.keys));
      HQL_TRY(env_.remove(plain));
      HQL_TRY(check_packed(env_, packed, params_.keys, row));
      HQL_TRY(put(manifest, database_key(manifest.id, row.name), packed));
    }
    return {};
  }

  Status store_shared(Manifest& manifest, const Replay& replay) {
    manifest.catalogue.shared = manifest.catalogue.at.index;
    const std::string plain = params_.folder + "/shared";
    HQL_TRY(cache::write_file(env_, plain, cache::save(*replay.ledger().shared(), manifest.catalogue.at.index)));
    HQL_TRY(pack(env_, plain, plain + ".zst", params_.keys));
    return put(manifest, shared_key(manifest.id), plain + ".zst");
  }

  Status store_manifest(Manifest& manifest) {
    const std::string text = to_json(manifest);
    HQL_TRY(base::write_file_atomic(env_, params_.folder, "manifest.json", base::view_of(text)));
    return for_each_store(manifest.id, [&](Store& store) -> Status {
      // Somebody may have tidied up there meanwhile.
      HQL_ASSIGN(objects, list_objects(store, manifest.id));
      if (objects.size() != objects_)
        return base::make_error(Code::kIo, store.name() + " has " + std::to_string(objects.size()) + " of the " +
                                               std::to_string(objects_) + " objects of backup " + manifest.id +
                                               ", which does not count therefore; make another one");
      return store.put(manifest_key(manifest.id), params_.folder + "/manifest.json");
    });
  }

  base::SpareRoom& env_;
  Source& source_;
  const MakerParams& params_;
  base::Index newest_;          // of all copies
  std::size_t objects_ = 0;     // stored, in each store
  std::vector<Store*> stores_;  // that have everything so far
  Status everywhere_;           // else the error of the first one that failed
};

}  // namespace

Result<Made> make_backup(base::SpareRoom& env, Source& source, const MakerParams& params) {
  return Maker(env, source, params).run();
}

WorkFolder::~WorkFolder() { static_cast<void>(empty_folder(base::posix_env(), path_)); }

Status empty_folder(base::Env& env, const std::string& folder) {
  HQL_TRY(env.make_dir(folder));
  HQL_ASSIGN(names, env.list(folder));
  const std::string inside = folder + "/";
  for (const std::string& name : names)
    if (is_work_file(name)) HQL_TRY(env.remove(inside + name));
  return {};
}

void remove_work_folder(base::Env& env, const std::string& folder) {
  if (!env.list(folder) || !empty_folder(env, folder)) return;
  static_cast<void>(env.remove(folder + "/"));  // with the slash, a link to a folder stays
}

}  // namespace backup
