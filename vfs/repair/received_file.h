// Turns a file of pages from another node into the files of a closed database, and back. Apply lane.
#pragma once

#include <string>
#include <vector>

#include "pages/image.h"
#include "vfs/image/database.h"

namespace vfs {

// Renames `file` to the database of `params`, and writes its `.sums` with base `at`. Durable. After an error call take_back_file().
base::Status place_file(const DatabaseParams& params, base::LogId at, const pages::PageFile& file);
// Renames the file of a closed database to `to`, and removes its other files.
base::Status take_back_file(base::Env& env, const std::string& path, const std::string& to);
// As pages::ImageFactory::reclaim(), for the databases in `dir`.
base::Status reclaim_files(base::Env& env, const std::string& dir, const std::vector<std::string>& keep,
                           base::DatabaseId after, const std::string& folder);

}  // namespace vfs
