// See upload.h.
#include "server/http/upload.h"

#include <exception>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "base/os/posix_env.h"
#include "base/os/spare_room.h"
#include "server/http/copy_file.h"

namespace http {
namespace {

constexpr std::size_t kWaitingMax = std::size_t{256} << 10;  // bytes of one upload that wait for the lane

}  // namespace

class Upload::Disk {
 public:
  explicit Disk(const Options& options)
      : options_(options), place_(options.data_dir), room_(base::posix_env(), options.data_dir) {}

  // Returns whether write_waiting() has to be posted; or the error of an earlier write.
  base::Result<bool> add(std::string_view part) {
    const base::MutexLock lock(mutex_);
    if (!status_) return status_.error();
    const bool first = waiting_.empty() && !part.empty();
    waiting_ += part;
    return first;
  }

  [[nodiscard]] bool has_room() {
    const base::MutexLock lock(mutex_);
    return waiting_.size() < kWaitingMax;
  }

  // Any thread but the loop. Returns how many bytes the file has.
  base::Result<std::uint64_t> write_waiting() {
    const base::MutexLock writing(file_mutex_);
    std::string part;
    base::Status status;
    {
      const base::MutexLock lock(mutex_);
      part.swap(waiting_);
      status = status_;
    }
    if (part.size() >= kWaitingMax) options_.on_room();
    if (status && !file_) status = room_.want(options_.announced);
    if (status && !part.empty()) status = write(part);
    if (status) return written_;
    {
      const base::MutexLock lock(mutex_);
      status_ = status;
    }
    options_.on_room();
    return status.error();
  }

  [[nodiscard]] const std::string& path() const { return place_.path(); }

 private:
  base::Status write(std::string_view part) REQUIRES(file_mutex_) {
    if (!file_) {
      HQL_ASSIGN(file, room_.open(path(), base::OpenMode::kCreate));
      file_ = std::move(file);
    }
    HQL_TRY(file_->write(written_, base::view_of(part)));
    written_ += part.size();
    return {};
  }

  const Options options_;
  const CopyFile place_;
  base::SpareRoom room_;
  base::Mutex file_mutex_;  // before mutex_; the loop never takes it
  std::unique_ptr<base::File> file_ GUARDED_BY(file_mutex_);
  std::uint64_t written_ GUARDED_BY(file_mutex_) = 0;
  base::Mutex mutex_;
  std::string waiting_ GUARDED_BY(mutex_);
  base::Status status_ GUARDED_BY(mutex_);
};

Upload::Upload(std::shared_ptr<base::Lane> lane, const Options& options)
    : lane_(std::move(lane)), disk_(std::make_shared<Disk>(options)) {
  post_write();  // checks the announced size before the first byte
}

void Upload::post_write() {
  lane_->post([disk = disk_] { static_cast<void>(disk->write_waiting()); });  // `disk` keeps the error
}

// To remove a large file takes long, so the lane does it.
Upload::~Upload() {
  try {
    lane_->post([disk = std::move(disk_)] {});
  } catch (const std::exception&) {  // no memory: it was removed here
  }
}

base::Status Upload::take(std::string& body) {
  HQL_ASSIGN(first, disk_->add(body));
  size_ += body.size();
  body.clear();
  if (first) post_write();
  return {};
}

bool Upload::has_room() const { return disk_->has_room(); }

base::Result<std::string> Upload::finish() {
  HQL_ASSIGN(written, disk_->write_waiting());
  if (written == size_) return disk_->path();
  return base::make_error(base::Code::kIo, "the node had no memory for a part of the file; send it again");
}

}  // namespace http
