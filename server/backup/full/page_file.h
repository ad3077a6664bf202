// PageFile: a database as a file of pages, with their hashes, while it is copied and while log entries are applied to it. One thread, blocking.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/env.h"
#include "base/result.h"
#include "pages/sums.h"

namespace backup {

class PageFile {
 public:
  static base::Result<std::unique_ptr<PageFile>> create(base::Env& env, const std::string& path,
                                                        std::uint32_t page_size);
  // Reads and hashes all pages of a file that is there. kCorrupt: it does not end at the end of a page.
  static base::Result<std::unique_ptr<PageFile>> open(base::Env& env, const std::string& path, std::uint32_t page_size);
  // Reads nothing, and keeps no hashes: sums() is empty, and the memory does not grow with the file.
  static base::Result<std::unique_ptr<PageFile>> open_unhashed(base::Env& env, const std::string& path,
                                                               std::uint32_t page_size);
  PageFile(std::unique_ptr<base::File> file, std::uint32_t page_size)
      : file_(std::move(file)), page_size_(page_size), sums_(page_size) {}

  // Told of every page that is about to change or to be cut off: the bytes that it has.
  using Watch = std::function<base::Status(pages::PageNo page, base::ByteView before)>;
  void watch(Watch watch) { watch_ = std::move(watch); }
  base::Status read(pages::PageNo page, base::MutableByteView out);
  // `images`: of one or more pages, from `first` on.
  base::Status write(pages::PageNo first, base::ByteView images);
  // Applies what a transaction did to one page. kCorrupt.
  base::Status apply(const pages::Patch& patch);
  base::Status resize(pages::PageNo page_count);
  [[nodiscard]] const pages::PageSums& sums() const { return sums_; }
  [[nodiscard]] std::uint32_t page_size() const { return page_size_; }
  base::Status sync() { return file_->sync(); }

 private:
  base::Status tell(pages::PageNo page);
  [[nodiscard]] std::uint64_t offset(pages::PageNo page) const { return std::uint64_t{page - 1} * page_size_; }

  std::unique_ptr<base::File> file_;
  const std::uint32_t page_size_;
  pages::PageNo page_count_ = 0;
  bool hashed_ = true;
  pages::PageSums sums_;
  Watch watch_;
};

// Makes the file one that needs no `-wal` beside it: as after PRAGMA journal_mode=DELETE. Afterwards no log entry can be applied to it.
base::Status leave_wal_mode(base::Env& env, const std::string& path);

}  // namespace backup
