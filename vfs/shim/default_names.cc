// See default_names.h.
#include "vfs/shim/default_names.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/mutex.h"
#include "base/os/forked_mutex.h"
#include "pages/tx.h"

namespace vfs {
namespace {

struct Names {
  base::Mutex mutex;
  base::ForkedMutex in_child{mutex};
  std::vector<std::string> patterns GUARDED_BY(mutex);
};
Names& names() {
  static Names* const only = new Names;  // never destroyed
  return *only;
}

std::string file_of(const std::string& path) { return path.substr(path.rfind('/') + 1); }

}  // namespace

base::Status set_default_names(sqlite3_vfs* lower, std::vector<std::string> patterns) {
  for (std::string& pattern : patterns) {
    if (pattern.find_first_of("*?[") == std::string::npos) HQL_TRY(pages::valid_database_name(file_of(pattern)));
    if (pattern.find('/') == std::string::npos) continue;
    std::string full(static_cast<std::size_t>(lower->mxPathname) + 1, '\0');
    const int rc = lower->xFullPathname(lower, pattern.c_str(), static_cast<int>(full.size()), full.data());
    if ((rc & 0xff) != SQLITE_OK)
      return base::make_error(base::Code::kArgument, "\"" + pattern + "\" is no path that SQLite can complete");
    full.resize(std::strlen(full.c_str()));
    pattern = std::move(full);
  }
  Names& all = names();
  const base::MutexLock lock(all.mutex);
  all.patterns = std::move(patterns);
  return base::ok();
}

bool is_default_name(const std::string& path) {
  const std::string file = file_of(path);
  Names& all = names();
  const base::MutexLock lock(all.mutex);
  return std::any_of(all.patterns.begin(), all.patterns.end(), [&](const std::string& pattern) {
    const bool whole = pattern.find('/') != std::string::npos;
    return sqlite3_strglob(pattern.c_str(), (whole ? path : file).c_str()) == 0;
  });
}

}  // namespace vfs
