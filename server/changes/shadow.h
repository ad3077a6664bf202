// Shadow: a copy of one database in files of its own, at some entry of the log, which follows the log entry by entry. After each commit it has the
// changed pages as they were before, and as they are now. The copy may be behind the database by as much as the log goes back.
// One thread, blocking.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "server/backup/restore/replay.h"
#include "server/backup/source.h"
#include "server/changes/log_reading.h"
#include "server/changes/page_map.h"

namespace changes {

// Pages as they were before a commit: in memory, and when they are many in a file.
class FormerPages {
 public:
  explicit FormerPages(std::string path) : path_(std::move(path)) {}
  ~FormerPages() { clear(); }
  FormerPages(const FormerPages&) = delete;
  FormerPages& operator=(const FormerPages&) = delete;
  // Counts the first time that it is called for a page.
  base::Status keep(PageNo page, base::ByteView image);
  // Null: it was not kept.
  base::Result<base::SharedBytes> read(PageNo page) const;
  [[nodiscard]] std::vector<PageNo> pages() const;
  void clear();

 private:
  struct Kept {
    base::SharedBytes image;  // null: in the file, at `number` times its size
    std::uint64_t number = 0;
  };
  const std::string path_;
  std::map<PageNo, Kept> pages_;
  std::size_t in_memory_ = 0;  // bytes
  std::uint64_t in_file_ = 0;  // pages
  std::size_t page_size_ = 0;
  std::unique_ptr<base::File> file_;
};

enum class Former : std::uint8_t { kKept, kForgotten };

class Shadow {
 public:
  // Copies the present state into `folder`, which is emptied. The log has everything after at().
  // kNotFound: there is no such database. kBusy: try again. Errors of backup::copy_database().
  static base::Result<std::unique_ptr<Shadow>> take(backup::Source& source, const std::string& database,
                                                    std::string folder, Former former);
  // Goes on with the copy that is there. `catalogue` is what the one before it had: catalogue(). The pages may be newer (R14); then the copy is
  // whole() after some entries.
  static base::Result<std::unique_ptr<Shadow>> open(const node::Catalogue& catalogue, std::string folder,
                                                    Former former);
  Shadow(const node::Catalogue& catalogue, std::string folder, Former former);
  Shadow(const Shadow&) = delete;
  Shadow& operator=(const Shadow&) = delete;

  // The next entry of the log. True: a commit of this database, which changes() describes until the next call.
  // kDropped: the entry has dropped the database. kCorrupt, kFull, kIo.
  base::Result<bool> apply(backup::Source& source, const base::Entry& entry);
  [[nodiscard]] PageChanges changes() const;

  [[nodiscard]] bool whole() const { return whole_; }
  base::Status sync() { return file_->sync(); }
  // Everything up to this entry of the log is in it.
  [[nodiscard]] base::LogId at() const { return replay_.ledger().at(); }
  // The last commit in it. The database has not changed from there to at().
  [[nodiscard]] base::Index last() const { return replay_.ledger().find(id_)->last.index; }
  [[nodiscard]] const std::string& database() const { return name_; }
  [[nodiscard]] std::string path() const { return replay_.path(id_); }
  [[nodiscard]] PageNo page_count() const;
  [[nodiscard]] base::Result<base::SharedBytes> read(PageNo page) const;
  // Nothing while a transaction of several entries is on its way (R15).
  [[nodiscard]] std::optional<node::Catalogue> catalogue() const;

 private:
  [[nodiscard]] bool as_the_log_says() const;
  base::Result<base::Entry> only_ours(backup::Source& source, const base::Entry& entry);

  const base::DatabaseId id_;
  const std::string name_;
  const std::uint32_t page_size_;
  FormerPages former_;
  Outcomes outcomes_{id_};
  backup::Replay replay_;
  backup::PageFile* file_ = nullptr;  // replay_'s
  bool whole_ = false;
  mutable std::map<PageNo, base::SharedBytes>
      recent_;  // read since the last entry: a commit's pages are read several times
};

}  // namespace changes
