// Maker: makes the files of one backup of a running node, beside its readers and writers. upload.h stores them. One thread, blocking.
//
//   pages, of moments between the record and now --+
//   shared state of the record --------------------+--> replay up to one index --> check and pack
//   entries of the log since the record -----------+
//
// One bad database makes the backup partial, and does not stop it. The manifest names every database of the log.
// One that fails its check is stored as it is. One that this node cannot read has no object. Both get a damage marker.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/os/spare_room.h"
#include "server/backup/keys.h"
#include "server/backup/source.h"
#include "server/backup/store/manifest.h"
#include "server/backup/work_folder.h"

namespace backup {

struct MakerParams {
  std::string folder;  // gets a work folder that needs as much room as all databases have
  Keys keys;
  // Looks into a database with SQLite (PRAGMA integrity_check). Called for every database, on another thread.
  std::function<base::Status(const std::string& path, const std::string& name)> check;
  std::function<void(const std::string& what)> progress;  // for people
};

struct PackedFile {
  Object object;  // that it becomes
  std::string path;
  std::optional<node::CatalogueRow> database;  // nothing: it is the shared state
};

// Its files go with it.
struct PackedBackup {
  Manifest manifest;
  std::vector<PackedFile> files;
  std::unique_ptr<WorkFolder> folder;
  std::map<std::string, base::Error> flaws;  // by the name of the database

  // An error with the flaws, if there are any.
  [[nodiscard]] base::Status completeness() const;
};

// Errors: kFull, kIo, kCorrupt, kDiverged, kBusy, kStopped. Every file is written by `env`.
base::Result<PackedBackup> make_backup(base::SpareRoom& env, Source& source, const MakerParams& params);

}  // namespace backup
