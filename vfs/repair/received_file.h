// Turns a file of pages from another node into the files of a closed database. Apply lane.
#pragma once

#include <string>
#include <vector>

#include "pages/image.h"
#include "vfs/image/database.h"

namespace vfs {

// Renames `file` to the database of `params`, and writes its `.sums` with base `at`. Durable. After an error call remove_database_files().
base::Status place_file(const DatabaseParams& params, base::LogId at, const pages::PageFile& file);
// As pages::ImageFactory::remove_placed(), for the databases in `dir`.
base::Status remove_placed_files(base::Env& env, const std::string& dir, const std::vector<std::string>& keep,
                                 base::DatabaseId after);

}  // namespace vfs
