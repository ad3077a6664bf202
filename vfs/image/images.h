// The real pages::ImageFactory: SQLite files in one directory. Start-up and the apply lane.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "pages/image.h"
#include "vfs/image/database.h"

namespace vfs {

// `params`: leave name, id and page_size empty. The factory keeps a table of the open databases, for NodeBinding::find.
class Images : public pages::ImageFactory {
 public:
  static std::unique_ptr<Images> make(DatabaseParams params);
  // Any thread. Null when no database of that name is open. The pointer keeps a dropped database alive, but only until close_all().
  virtual std::shared_ptr<Database> find(const std::string& name) = 0;
  // Stops all databases (Database::close). They share one deadline.
  virtual void close_all(base::Micros deadline = INT64_MAX) = 0;
  // Visits the databases whose files are open. `visit` must not call this object, nor wait. Any thread.
  virtual void for_each_open(const std::function<void(Database&)>& visit) = 0;
  // From now on, deleted and replaced files are noticed and repaired. Call it once; stop the maintenance lane before this object goes.
  virtual void watch_files() = 0;
};

}  // namespace vfs
