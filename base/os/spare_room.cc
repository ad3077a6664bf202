// See spare_room.h.
#include "base/os/spare_room.h"

namespace base {
namespace {

constexpr std::uint64_t kLeft = std::uint64_t{64}
                                << 20;  // for writers: some segments of the log, and a -wal that grows
constexpr std::uint64_t kLook = std::uint64_t{64} << 10;

std::string mib(std::uint64_t bytes) {
  constexpr std::uint64_t kMib = std::uint64_t{1} << 20;
  return std::to_string(bytes / kMib) + "." + std::to_string(bytes % kMib * 10 / kMib) + " MiB";
}

class SparingFile final : public File {
 public:
  SparingFile(SpareRoom& room, std::unique_ptr<File> file) : room_(room), file_(std::move(file)) {}
  Result<std::size_t> read(std::uint64_t offset, MutableByteView out) override { return file_->read(offset, out); }
  Status write(std::uint64_t offset, ByteView bytes) override {
    HQL_TRY(room_.take(bytes.size()));
    return file_->write(offset, bytes);
  }
  Status sync() override { return file_->sync(); }
  Status truncate(std::uint64_t size) override { return file_->truncate(size); }
  Result<std::uint64_t> size() override { return file_->size(); }
  void drop_cache() override { file_->drop_cache(); }

 private:
  SpareRoom& room_;
  const std::unique_ptr<File> file_;
};

}  // namespace

Status SpareRoom::want(std::uint64_t bytes) {
  HQL_ASSIGN(free, env_.free_bytes(data_dir_));
  if (free >= kLeft && free - kLeft >= bytes) return {};
  return make_error(Code::kFull, data_dir_ + " has " + mib(free) + " free; this needs " + mib(bytes) + ", and leaves " +
                                     mib(kLeft) + " to those who write; make room there");
}

Result<std::unique_ptr<File>> SpareRoom::open(const std::string& path, OpenMode mode) {
  HQL_ASSIGN(file, env_.open(path, mode));
  if (mode == OpenMode::kReadOnly) return std::move(file);
  return std::unique_ptr<File>(std::make_unique<SparingFile>(*this, std::move(file)));
}

Status SpareRoom::take(std::uint64_t bytes) {
  if (taken_.fetch_add(bytes) + bytes < kLook) return {};
  taken_ = 0;
  return want(bytes);
}

}  // namespace base
