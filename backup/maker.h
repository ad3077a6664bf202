// Maker: makes one backup of a running node, beside its readers and writers: copies of all databases and of the shared state, brought to one index
// of the log by its entries (replay.h), checked, packed and stored. One thread, blocking.
//
//   pages, of moments between the record and now --+
//   shared state of the record --------------------+--> replay up to one index --> check --> pack --> store --> manifest
//   entries of the log since the record -----------+
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "backup/keys.h"
#include "backup/manifest.h"
#include "backup/source.h"
#include "backup/store.h"
#include "base/spare_room.h"

namespace backup {

struct MakerParams {
  std::string folder;  // for unpacked copies: as much room as all databases have; it is emptied before and after
  Keys keys;
  std::vector<Store*> stores;  // each gets the backup
  // Looks into a database with SQLite (PRAGMA integrity_check). Called for every database.
  std::function<base::Status(const std::string& path, const std::string& name)> check;
  std::function<void(const std::string& what)> progress;  // for people
};

struct Made {
  Manifest manifest;
  std::vector<Store*> stores;  // that have the backup; at least one
  base::Status everywhere;     // else why the first of the others has it not
};
// A store that fails is left out, and the others get the backup all the same. Errors: kFull, kIo, kDiverged, kStopped, that of the last store which
// failed; then no backup counts. Every file is written by `env`.
base::Result<Made> make_backup(base::SpareRoom& env, Source& source, const MakerParams& params);

// Removes the work files of backups, restores and shadows (changes/) from a folder, and creates it when it is missing.
// Files with other names stay: the data directory may be a folder of the user's.
base::Status empty_folder(base::Env& env, const std::string& folder);
// The same, and removes the folder if it is empty then. Best effort. Does nothing when `folder` is missing or no folder.
void remove_work_folder(base::Env& env, const std::string& folder);

// A folder for large files that nobody needs when the object ends.
class WorkFolder {
 public:
  explicit WorkFolder(std::string path) : path_(std::move(path)) {}
  ~WorkFolder();
  WorkFolder(const WorkFolder&) = delete;
  WorkFolder& operator=(const WorkFolder&) = delete;
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  const std::string path_;
};

}  // namespace backup
