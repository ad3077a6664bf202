// Folders for the temporary files of backups, restores and shadows (changes/). Only files with our own names are removed from them:
// the data directory may be a folder of the user's. Any thread, blocking.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/env.h"
#include "server/backup/store/store.h"

namespace backup {

// Removes the work files from a folder, and creates it when it is missing.
base::Status empty_folder(base::Env& env, const std::string& folder);
// The same, and removes the folder if it is empty then. Best effort. Does nothing when `folder` is missing or no folder.
void remove_work_folder(base::Env& env, const std::string& folder);
// Removes what an earlier process has left in `parent`: work files, and the folders of WorkFolder::inside().
void remove_leftovers(base::Env& env, const std::string& parent);

// A folder for large files that nobody needs when the object ends.
class WorkFolder {
 public:
  explicit WorkFolder(std::string path) : path_(std::move(path)) {}
  // Creates `parent`, and a folder with a new name in it.
  static base::Result<std::unique_ptr<WorkFolder>> inside(const std::string& parent);
  ~WorkFolder();
  WorkFolder(const WorkFolder&) = delete;
  WorkFolder& operator=(const WorkFolder&) = delete;
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  const std::string path_;
};

// Stores a small object, by way of a file in `folder`. One thread at a time for each folder.
base::Status put_text(Store& store, const std::string& key, std::string_view text, const std::string& folder);

}  // namespace backup
