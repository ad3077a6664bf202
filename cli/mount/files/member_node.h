// A file that matches a pattern, and is no database yet. An empty file becomes a database with SQLite's first lock, and stays a
// local file with any other write. A SQLite file is a template, which the launcher imports or refuses. Any thread.
#pragma once

#include <memory>

#include "cli/mount/files/database_file.h"
#include "cli/mount/files/plain_node.h"

namespace cli::mount {

SharedNode make_member_node(std::shared_ptr<DatabaseFile> file, std::shared_ptr<Place> place,
                            std::shared_ptr<PlainNode> plain);

}  // namespace cli::mount
