// See page_spool.h.
#include "node/snapshot/page_spool.h"

#include <algorithm>
#include <memory>

namespace node {
namespace {

base::Status read_spooled(base::File& file, const std::string& path, std::uint64_t offset, base::MutableByteView out) {
  HQL_ASSIGN(size, file.read(offset, out));
  if (size == out.size()) return base::ok();
  return base::make_error(base::Code::kCorrupt, path + ": it is shorter than what was written");
}

}  // namespace

std::string spool_folder(const std::string& data_dir) { return data_dir + "/db/@snapshot"; }

base::Status remove_spools(base::Env& env, const std::string& folder, const std::set<base::DatabaseId>& keep) {
  const auto names = env.list(folder);
  if (!names) return names.error().code == base::Code::kNotFound ? base::ok() : base::Status(names.error());
  std::set<std::string> unused(names->begin(), names->end());
  for (const base::DatabaseId db : keep) unused.erase(std::to_string(db.value));
  const std::string inside = folder + "/";
  for (const std::string& name : unused) HQL_TRY(env.remove(inside + name));
  return unused.size() == names->size() ? env.remove(folder) : base::ok();
}

void PageSpool::set_hash(pages::PageNo page, std::uint64_t hash) {
  if (page >= hashes_.size()) hashes_.resize(std::size_t{page} + 1);
  hashes_[page] = hash;
}

base::Status PageSpool::hash_inherited(const std::vector<WantedPage>& wanted) {
  if (inherited_ == 0U) return base::ok();
  const auto opened = env_.open(path_, base::OpenMode::kReadOnly);
  if (!opened) {
    if (opened.error().code != base::Code::kNotFound) return opened.error();
    inherited_ = 0;
    hashes_.clear();
    return base::ok();
  }
  base::File& file = **opened;
  if (!inherited_) {
    HQL_ASSIGN(size, file.size());
    file.drop_cache();  // after a failed sync the cache may have pages that the disk lacks (R13)
    inherited_ = size / page_size_;
  }
  base::Bytes image(page_size_);
  for (const WantedPage& each : wanted) {
    if (each.page > *inherited_ || hash_of(each.page) != 0) continue;
    // A page that cannot be read is fetched again.
    if (read_spooled(file, path_, offset_of(each.page), image)) set_hash(each.page, pages::page_hash(each.page, image));
  }
  return base::ok();
}

base::Result<std::vector<WantedPage>> PageSpool::missing(std::vector<WantedPage> wanted) {
  HQL_TRY(hash_inherited(wanted));
  std::erase_if(wanted, [this](const WantedPage& each) { return hash_of(each.page) == each.hash; });
  return wanted;
}

base::Result<bool> PageSpool::holds(pages::PageNo size, std::uint64_t digest) {
  std::vector<WantedPage> all(size);
  for (pages::PageNo i = 0; i < size; ++i) all[i].page = i + 1;
  HQL_TRY(hash_inherited(all));
  for (const WantedPage& each : all) digest ^= hash_of(each.page);
  return size > 0 && digest == 0;
}

base::Result<bool> PageSpool::add(const std::vector<WantedPage>& wanted, base::ByteView images) {
  HQL_TRY(env_.make_dir(folder_));
  HQL_ASSIGN(file, env_.open(path_, base::OpenMode::kCreate));
  for (const WantedPage& each : wanted) set_hash(each.page, 0);  // a write may fail halfway
  for (std::size_t first = 0, end = 1; first < wanted.size(); first = end++) {
    while (end < wanted.size() && wanted[end].page == wanted[end - 1].page + 1) ++end;
    HQL_TRY(file->write(offset_of(wanted[first].page), images.subspan(first * page_size_, (end - first) * page_size_)));
  }
  bool as_wanted = true;
  for (std::size_t i = 0; i < wanted.size(); ++i) {
    const std::uint64_t hash = pages::page_hash(wanted[i].page, images.subspan(i * page_size_, page_size_));
    set_hash(wanted[i].page, hash);
    as_wanted = as_wanted && hash == wanted[i].hash;
  }
  unsynced_bytes_ += images.size();
  if (unsynced_bytes_ >= kSliceBytes) HQL_TRY(sync(*file));
  return as_wanted;
}

// A failed sync cannot be repeated (R13), so the file is given up.
base::Status PageSpool::sync(base::File& file) {
  unsynced_bytes_ = 0;
  base::Status synced = file.sync();
  if (!synced) static_cast<void>(remove());
  return synced;
}

base::Result<bool> PageSpool::seal(pages::PageNo size, std::uint64_t digest, pages::PageFile& sealed) {
  HQL_ASSIGN(file, env_.open(path_, base::OpenMode::kReadWrite));
  if (sealed.path.empty()) {
    hashes_ = std::vector<std::uint64_t>();  // frees the memory
    sealed = {path_, page_size_, pages::PageSums(page_size_)};
    HQL_TRY(file->truncate(std::uint64_t{size} * page_size_));
    HQL_TRY(sync(*file));
  }
  base::Bytes image(page_size_);
  for (std::uint32_t left = kSliceBytes / page_size_; left > 0 && sealed.sums.page_count() < size; --left) {
    const pages::PageNo page = sealed.sums.page_count() + 1;
    HQL_TRY(read_spooled(*file, path_, offset_of(page), image));
    sealed.sums.set(page, pages::page_hash(page, image));
  }
  if (sealed.sums.page_count() < size) return false;
  if (sealed.sums.digest() == digest) return true;
  return base::make_error(base::Code::kCorrupt, path_ + ": some pages have changed since they were received");
}

std::function<base::Status(pages::PageNo, base::MutableByteView)> PageSpool::reader() const {
  static constexpr std::uint64_t kDiscardBytes = std::uint64_t{1} << 20;
  struct Reading {
    std::unique_ptr<base::File> file;
    std::uint64_t discarded_to = 0;
    std::uint64_t bytes = 0;
  };
  // The copies of the function share `reading`.
  return [env = &env_, path = path_, reading = std::make_shared<Reading>()](pages::PageNo page,
                                                                            base::MutableByteView out) -> base::Status {
    if (!reading->file) {
      HQL_ASSIGN(file, env->open(path, base::OpenMode::kReadWrite));
      reading->file = std::move(file);
    }
    const std::uint64_t offset = std::uint64_t{page - 1} * out.size();
    reading->bytes += out.size();
    if (reading->bytes % kDiscardBytes == 0 && offset > reading->discarded_to) {
      reading->file->discard(reading->discarded_to, offset - reading->discarded_to);
      reading->discarded_to = offset;
    }
    return read_spooled(*reading->file, path, offset, out);
  };
}

base::Status PageSpool::remove() {
  hashes_.clear();
  inherited_ = 0;
  const base::Status removed = env_.remove(path_);
  return !removed && removed.error().code == base::Code::kNotFound ? base::ok() : removed;
}

}  // namespace node
