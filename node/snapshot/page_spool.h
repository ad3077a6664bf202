// PageSpool: the received pages of one database, each at its offset in the sparse file `<data_dir>/db/@snapshot/<id>`.
// The file outlives the process. It has no index and no state: a page in it counts only if it has the sender's hash.
// A spool holds no descriptor between calls. Maintenance lane.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/env.h"
#include "pages/image.h"

namespace node {

// Inside the folder of the databases, which may be a volume of its own: a complete spool is renamed into it.
std::string spool_folder(const std::string& data_dir);
// Removes the spools of all other databases, and the folder if that leaves it empty.
base::Status remove_spools(base::Env& env, const std::string& folder, const std::set<base::DatabaseId>& keep);

struct WantedPage {
  pages::PageNo page = 0;
  std::uint64_t hash = 0;
};

class PageSpool {
 public:
  // One task reads at most this much, and at most this much is not synced. So other work of the lane and the disk waits briefly.
  static constexpr std::uint32_t kSliceBytes = 8 << 20;

  PageSpool(base::Env& env, std::string folder, base::DatabaseId db, std::uint32_t page_size)
      : env_(env), folder_(std::move(folder)), path_(folder_ + "/" + std::to_string(db.value)), page_size_(page_size) {}

  // Those of `wanted` that the file does not have.
  base::Result<std::vector<WantedPage>> missing(std::vector<WantedPage> wanted);
  // Whether the file has a whole database of that size and digest. It may read all of it.
  base::Result<bool> holds(pages::PageNo size, std::uint64_t digest);
  // Stores the images of `wanted`, ascending. False: some of them have other hashes. kFull, kIo.
  base::Result<bool> add(const std::vector<WantedPage>& wanted, base::ByteView images);

  // For a new database: reads the next slice back into `sealed`. True: that was the last, and the file is cut to `size` and synced.
  // kCorrupt: the digest is another one.
  base::Result<bool> seal(pages::PageNo size, std::uint64_t digest, pages::PageFile& sealed);
  // For pages::Replacement::read. It frees the disk space of the pages that it has passed. Any thread.
  [[nodiscard]] std::function<base::Status(pages::PageNo, base::MutableByteView)> reader() const;
  base::Status remove();

 private:
  // Hashes those of `wanted` that an earlier transfer may have left in the file.
  base::Status hash_inherited(const std::vector<WantedPage>& wanted);
  base::Status sync(base::File& file);
  void set_hash(pages::PageNo page, std::uint64_t hash);
  [[nodiscard]] std::uint64_t hash_of(pages::PageNo page) const { return page < hashes_.size() ? hashes_[page] : 0; }
  [[nodiscard]] std::uint64_t offset_of(pages::PageNo page) const { return std::uint64_t{page - 1} * page_size_; }

  base::Env& env_;
  const std::string folder_;
  const std::string path_;
  const std::uint32_t page_size_;
  std::optional<std::uint64_t> inherited_;  // pages that the file had at its first use
  std::vector<std::uint64_t> hashes_;       // by page; 0: not known
  std::uint64_t unsynced_bytes_ = 0;
};

}  // namespace node
