// See page_file.h.
#include "server/backup/full/page_file.h"

#include <algorithm>

#include "server/backup/file_copy.h"

namespace backup {

using base::Bytes;
using base::Code;
using base::Result;
using base::Status;

namespace {

constexpr std::uint64_t kVersionsAt = 18;  // in SQLite's header: how the file is written and read; 1: journal, 2: WAL

}  // namespace

Result<std::unique_ptr<PageFile>> PageFile::create(base::Env& env, const std::string& path, std::uint32_t page_size) {
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kCreate));
  HQL_TRY(file->truncate(0));
  return std::make_unique<PageFile>(std::move(file), page_size);
}

Result<std::unique_ptr<PageFile>> PageFile::open_unhashed(base::Env& env, const std::string& path,
                                                          std::uint32_t page_size) {
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kReadWrite));
  HQL_ASSIGN(size, file->size());
  if (page_size == 0 || size % page_size != 0)
    return base::make_error(Code::kCorrupt,
                            path + ": its length, " + std::to_string(size) + " bytes, is no number of pages");
  auto opened = std::make_unique<PageFile>(std::move(file), page_size);
  opened->page_count_ = static_cast<pages::PageNo>(size / page_size);
  opened->hashed_ = false;
  return opened;
}

Result<std::unique_ptr<PageFile>> PageFile::open(base::Env& env, const std::string& path, std::uint32_t page_size) {
  HQL_ASSIGN(opened, open_unhashed(env, path, page_size));
  opened->hashed_ = true;
  const std::uint64_t size = std::uint64_t{opened->page_count_} * page_size;
  Bytes piece(std::max<std::size_t>(kPieceSize, page_size));
  for (std::uint64_t at = 0; at < size;) {
    HQL_ASSIGN(read, opened->file_->read(at, piece));
    if (read < page_size) return base::make_error(Code::kIo, path + " became shorter while it was read");
    for (std::size_t begin = 0; begin + page_size <= read; begin += page_size, at += page_size) {
      const auto page = static_cast<pages::PageNo>(at / page_size + 1);
      opened->sums_.set(page, pages::page_hash(page, base::ByteView(piece).subspan(begin, page_size)));
    }
  }
  return std::move(opened);
}

Status PageFile::read(pages::PageNo page, base::MutableByteView out) {
  HQL_ASSIGN(size, file_->read(offset(page), out));
  std::fill(out.begin() + static_cast<std::ptrdiff_t>(size), out.end(), std::byte{0});  // beyond the end are zeros
  return {};
}

Status PageFile::tell(pages::PageNo page) {
  if (!watch_ || page > page_count_) return {};
  Bytes before(page_size_);
  HQL_TRY(read(page, before));
  return watch_(page, before);
}

Status PageFile::write(pages::PageNo first, base::ByteView images) {
  const auto count = static_cast<pages::PageNo>(images.size() / page_size_);
  for (pages::PageNo i = 0; i < count; ++i) HQL_TRY(tell(first + i));
  HQL_TRY(file_->write(offset(first), images));
  page_count_ = std::max(page_count_, first + count - 1);
  for (pages::PageNo i = 0; hashed_ && i < count; ++i)
    sums_.set(first + i, pages::page_hash(first + i, images.subspan(std::size_t{i} * page_size_, page_size_)));
  return {};
}

Status PageFile::apply(const pages::Patch& patch) {
  Bytes image(page_size_);
  if (patch.page == 0) return base::make_error(Code::kCorrupt, "a transaction changes page 0");
  if (patch.kind == pages::PatchKind::kRuns) HQL_TRY(read(patch.page, image));
  HQL_TRY(pages::apply_patch(patch, image));
  return write(patch.page, image);
}

Status PageFile::resize(pages::PageNo page_count) {
  if (page_count == page_count_) return {};
  for (pages::PageNo page = page_count_; watch_ && page > page_count; --page) HQL_TRY(tell(page));
  page_count_ = page_count;
  if (hashed_) sums_.resize(page_count);
  return file_->truncate(std::uint64_t{page_count} * page_size_);
}

Status leave_wal_mode(base::Env& env, const std::string& path) {
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kReadWrite));
  HQL_ASSIGN(size, file->size());
  if (size == 0) return {};
  const Bytes versions(2, std::byte{1});
  HQL_TRY(file->write(kVersionsAt, versions));
  return file->sync();
}

}  // namespace backup
