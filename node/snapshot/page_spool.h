// PageSpool: pages of one database that came from another node, in a file of this one until the database takes them. One thread at a time.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/env.h"
#include "pages/tx.h"

namespace node {

class PageSpool {
 public:
  // A new, empty file; the folder is there. kFull, kIo.
  static base::Result<std::unique_ptr<PageSpool>> create(base::Env& env, const std::string& path,
                                                         std::uint32_t page_size);
  ~PageSpool();  // removes the file
  PageSpool(const PageSpool&) = delete;
  PageSpool& operator=(const PageSpool&) = delete;

  // Nothing: the page is not here.
  [[nodiscard]] std::optional<std::uint64_t> hash_of(pages::PageNo page) const;
  // The latest image of a page counts. kFull, kIo.
  base::Status add(pages::PageNo page, std::uint64_t hash, base::ByteView image);
  base::Status read(pages::PageNo page, base::MutableByteView out);

 private:
  struct Slot {
    std::uint64_t number = 0;
    std::uint64_t hash = 0;
  };
  PageSpool(base::Env& env, std::string path, std::uint32_t page_size, std::unique_ptr<base::File> file)
      : env_(env), path_(std::move(path)), page_size_(page_size), file_(std::move(file)) {}

  base::Env& env_;
  const std::string path_;
  const std::uint32_t page_size_;
  std::unique_ptr<base::File> file_;
  std::map<pages::PageNo, Slot> slots_;
};

}  // namespace node
