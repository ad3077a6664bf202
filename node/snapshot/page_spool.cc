// Pages in slots, in the order in which they came.
#include "node/snapshot/page_spool.h"

namespace node {

base::Result<std::unique_ptr<PageSpool>> PageSpool::create(base::Env& env, const std::string& path,
                                                           std::uint32_t page_size) {
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kCreate));
  HQL_TRY(file->truncate(0));
  return std::unique_ptr<PageSpool>(new PageSpool(env, path, page_size, std::move(file)));
}

PageSpool::~PageSpool() {
  file_.reset();
  static_cast<void>(env_.remove(path_));
}

std::optional<std::uint64_t> PageSpool::hash_of(pages::PageNo page) const {
  const auto it = slots_.find(page);
  return it == slots_.end() ? std::nullopt : std::optional(it->second.hash);
}

base::Status PageSpool::add(pages::PageNo page, std::uint64_t hash, base::ByteView image) {
  const auto [it, is_new] = slots_.try_emplace(page, Slot{slots_.size(), 0});
  base::Status written = file_->write(it->second.number * page_size_, image);
  it->second.hash = written ? hash : 0;  // what is there after a failed write is unknown
  return written;
}

base::Status PageSpool::read(pages::PageNo page, base::MutableByteView out) {
  const auto it = slots_.find(page);
  if (it == slots_.end())
    return base::make_error(base::Code::kNotFound, path_ + ": page " + std::to_string(page) + " did not come");
  HQL_ASSIGN(size, file_->read(it->second.number * page_size_, out));
  if (size == out.size()) return base::ok();
  return base::make_error(base::Code::kCorrupt, path_ + ": it is shorter than what was written");
}

}  // namespace node
