// See upload.h.
#include "server/backup/full/upload.h"

#include <algorithm>

#include "server/backup/full/digest.h"
#include "server/backup/packed.h"
#include "server/backup/store/download.h"
#include "server/backup/store/retention.h"

namespace backup {
namespace {

using base::Code;
using base::Status;
using Say = std::function<Status(const std::string&)>;

Status check_next(Download& download, const PackedFile& file, const Keys& keys) {
  download.next();
  if (!file.database) {
    Discard discard;  // zstd has a checksum
    return unpack(download, discard, keys);
  }
  Digest digest(file.database->page_size);
  HQL_TRY(unpack(download, digest, keys));
  if (digest.matches(file.database->size, file.database->digest)) return {};
  return base::make_error(Code::kCorrupt, download.name() + " is damaged: it does not hold the database as it was");
}

Status read_back(const PackedBackup& backup, Store& store, const Keys& keys, const Say& say) {
  std::vector<Object> objects;
  objects.reserve(backup.files.size());
  for (const PackedFile& file : backup.files) objects.push_back(file.object);
  Download download(store, std::move(objects));
  std::uint64_t done = 0;
  download.watch([&](std::size_t bytes) {
    done += bytes;
    return say("reading back from " + store.name() + ", " + std::to_string(done * 100 / backup.manifest.bytes) + "%");
  });
  for (const PackedFile& file : backup.files) HQL_TRY(check_next(download, file, keys));
  return {};
}

// A restore goes by the listing. And somebody may have tidied up there meanwhile.
Status check_listed(const PackedBackup& backup, Store& store) {
  HQL_ASSIGN(listed, store.list(kBackups + backup.manifest.id + "/"));
  for (const PackedFile& file : backup.files) {
    const auto found = std::lower_bound(listed.begin(), listed.end(), file.object.key,
                                        [](const Object& object, const std::string& key) { return object.key < key; });
    if (found == listed.end() || found->key != file.object.key || found->bytes != file.object.bytes)
      return base::make_error(Code::kIo, store.name() + " does not list " + file.object.key +
                                             " as it was stored; the backup does not count; make another one");
  }
  return {};
}

Status store_all(const PackedBackup& backup, Store& store, const Keys& keys, const std::string& folder,
                 const Say& say) {
  HQL_TRY(say("storing in " + store.name()));
  HQL_TRY(in_parallel(backup.files.size(), [&](std::size_t number) {
    return store.put(backup.files[number].object.key, backup.files[number].path);
  }));
  Status same = read_back(backup, store, keys, say);
  if (!same && same.error().code == Code::kCorrupt)
    same = read_back(backup, store, keys, say);  // the way back may have changed it
  if (!same && same.error().code == Code::kCorrupt)
    return base::make_error(
        Code::kCorrupt, same.error().message + "; the backup does not count; check the store, and make another one");
  if (!same) return same.error();
  HQL_TRY(check_listed(backup, store));
  // A marker is not encrypted, and a finding names tables and columns. So the marker does not quote it.
  for (const auto& [name, flaw] : backup.flaws)
    HQL_TRY(put_text(store, database_key(backup.manifest.id, name) + kDamagedMark,
                     "this database was damaged or unreadable when the backup was made; the log of the node says why\n",
                     folder));
  return put_text(store, manifest_key(backup.manifest.id), to_json(backup.manifest), folder);
}

}  // namespace

Status upload(const PackedBackup& backup, Store& store, const Keys& keys, const std::string& folder,
              const Say& progress) {
  const Status stored = store_all(backup, store, keys, folder, progress);
  if (stored) return {};
  static_cast<void>(remove_backup(store, backup.manifest.id));  // else retention does it
  base::Error error = stored.error();
  if (error.code == Code::kFull)
    error.message = store.name() + " did not get backup " + backup.manifest.id + ": " + error.message +
                    "; remove old backups, or make room";
  return error;
}

}  // namespace backup
