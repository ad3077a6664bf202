// OwnFiles: notices when the files of one database have lost their names or were overwritten, and puts copies at these names
// (ARCHITECTURE 7, "Deleted and replaced files"). file_repair.cc decides when. Any thread; put_back() on one at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "pages/sums.h"
#include "vfs/repair/file_ids.h"
#include "vfs/shim/shim_database.h"

namespace vfs {

class OwnFiles {
 public:
  // Writes the content of a new, empty file.
  using Fill = std::function<base::Status(int fd)>;
  // The first `size` bytes of that file.
  static Fill copy_of(int from, std::uint64_t size);

  // `params` outlives the object.
  explicit OwnFiles(const DatabaseParams& params) : params_(params), path_(params.dir + "/" + params.name) {}

  // The node has opened these files.
  void remember(const FileIds& ids);
  // Such as "<path>-wal was deleted". Empty: every name leads to its file.
  [[nodiscard]] std::string loss();
  [[nodiscard]] bool database_has_its_name();
  // False: data_dir was deleted or moved. Its path may belong to another node now.
  [[nodiscard]] bool owns_directory();
  // Puts new files at all names, durably, and quarantines files of others. The -shm is empty, and `.sums` has only the record.
  // kFull, kIo: the old files are still the node's.
  base::Status put_back(const Fill& database, const Fill& wal, const pages::SumsRecord& record);

  // Around each write of the node to the database file.
  void before_write();
  void after_write();
  // True once after somebody else has changed that file's time or size, when they are as at the call before, or the size is the old one.
  bool take_foreign_write();
  [[nodiscard]] bool has_foreign_write();
  // Nobody else has written since take_foreign_write() was last true.
  [[nodiscard]] bool is_as_known();

 private:
  using Version = std::pair<std::int64_t, std::int64_t>;  // mtime in ns, size
  struct Known {
    FileIds ids;
    std::uint64_t sums = 0;
    std::uint64_t lock = 0;  // of data_dir
  };
  Known known();
  [[nodiscard]] Version version() const;
  [[nodiscard]] std::string parent() const { return params_.dir.substr(0, params_.dir.rfind('/')); }
  [[nodiscard]] std::string spare(const char* suffix) const { return params_.dir + "/." + params_.name + suffix; }
  base::Status make_directory() const;
  base::Status write_spare(const char* suffix, const Fill& fill) const;
  base::Status write_spares(const Fill& database, const Fill& wal, const pages::SumsRecord& record) const;
  base::Status rename_spares();

  const DatabaseParams& params_;
  const std::string path_;
  base::Mutex mutex_;
  Known known_ GUARDED_BY(mutex_);
  Version written_ GUARDED_BY(mutex_);       // as the node has left the file
  Version seen_ GUARDED_BY(mutex_);          // by the last take_foreign_write()
  bool suspect_ GUARDED_BY(mutex_) = false;  // somebody else has written before the node's last write
};

}  // namespace vfs
