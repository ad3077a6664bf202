// Files that a user names, treated as Unix tools treat them: links are followed, and a replaced file keeps its permissions.
// The node's own files go through Env (base/env.h), which follows no link. Any thread.
#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "base/bytes.h"
#include "base/result.h"

namespace base {

// The file that the link `path` leads to; it need not exist. `path` itself if it is no link, or one that the kernel does not follow.
std::string follow_links(const std::string& path);

// read_file() behind links.
Result<Bytes> read_named_file(const std::string& path, std::size_t size_max);

// Creates or replaces the file behind `path` atomically. `write` creates and syncs the file `temporary`, in a folder that only this
// user can enter. A new file has the mode that `write` gave it. A replaced file keeps its mode and ACL, and its owner and group where
// this user may set them. If `write` or the rename fails, nothing has changed.
Status replace_file(const std::string& path, const std::function<Status(const std::string& temporary)>& write);

}  // namespace base
