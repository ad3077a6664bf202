// Maps the file that server/lease_page.h describes.
#include "server/lease_page.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <utility>

#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "server/mark.h"
#include "server/rpc/call.h"

namespace server {
namespace {

constexpr auto kSize = static_cast<off_t>(sizeof(vfs::LeasePage));
// An owner that stands still costs one transaction kAnswerMs. The others do not ask it for kQuietTime.
constexpr std::int64_t kAnswerMs = 2000;
constexpr base::Micros kQuietTime = 30 * base::kSecond;

// Returns 0 or an errno. A store to a mapped hole would kill the process on a full disk, so the owner allocates the block.
int check_size(int fd, int flags) {
  if ((flags & O_CREAT) != 0) return ::posix_fallocate(fd, 0, kSize);
  struct stat info {};
  if (::fstat(fd, &info) != 0) return errno;
  return info.st_size >= kSize ? 0 : ENODATA;
}

base::Result<std::shared_ptr<vfs::LeasePage>> map_page(const std::string& data_dir, int flags, int protection) {
  const std::string path = data_dir + "/" + kWriters;
  const auto failed = [&path](int number) {
    return base::make_error(base::Code::kIo, "cannot map " + path + ": " + base::errno_text(number));
  };
  const int fd = ::open(path.c_str(), flags | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0) return failed(errno);
  if ((flags & O_CREAT) != 0) base::give_to_owner_of(data_dir, fd);
  int number = check_size(fd, flags);
  void* const address = number == 0 ? ::mmap(nullptr, kSize, protection, MAP_SHARED, fd, 0) : MAP_FAILED;
  if (number == 0 && address == MAP_FAILED) number = errno;
  ::close(fd);
  if (number != 0) return failed(number);
  return std::shared_ptr<vfs::LeasePage>(static_cast<vfs::LeasePage*>(address),
                                         [](vfs::LeasePage* page) { ::munmap(page, kSize); });
}

}  // namespace

base::Result<std::shared_ptr<vfs::LeasePage>> create_lease_page(const std::string& data_dir) {
  return map_page(data_dir, O_RDWR | O_CREAT, PROT_READ | PROT_WRITE);
}

// An owner that writes the page runs, whatever happened before.
bool OwnersLease::is_current(base::DatabaseId db) const {
  const base::Micros now = base::posix_env().now();
  const vfs::LeasePage* const page = page_.load();
  if (page != nullptr && now < page->until.load()) return page->is_current(db, now);
  return now < quiet_until_.load();
}

base::Result<base::Bytes> OwnersLease::ask_owner(base::DatabaseId db) {
  std::unique_ptr<net::LocalClient> line;
  {
    const base::MutexLock lock(mutex_);
    line = std::move(idle_);
  }
  const base::Bytes call = rpc::encode(rpc::Call{.op = rpc::Op::kExpectWrite, .number = db.value});
  if (line == nullptr) {
    HQL_ASSIGN(fresh, net::LocalClient::connect(data_dir_ + "/sock", kAnswerMs));
    line = std::move(fresh);
  }
  auto reply = line->call(call, kAnswerMs);
  const base::MutexLock lock(mutex_);
  if (reply) idle_ = std::move(line);
  return reply;
}

// The page is mapped only after an answer: before that, it may be left from an earlier boot of the machine.
void OwnersLease::catch_up(base::DatabaseId db) {
  const base::Micros begin = base::posix_env().now();
  if (const auto reply = ask_owner(db); !reply) {
    const base::Micros now = base::posix_env().now();
    const bool older_owner = reply.error().code == base::Code::kDropped;  // it looked for a database without a name
    if (older_owner || now - begin >= kAnswerMs * base::kMillisecond) quiet_until_.store(now + kQuietTime);
    return;
  }
  const base::MutexLock lock(mutex_);
  if (mapping_ != nullptr) return;
  // Without the page every transaction asks. The owner has reported why there is none.
  if (auto mapped = map_page(data_dir_, O_RDONLY, PROT_READ)) mapping_ = std::move(*mapped);
  page_.store(mapping_.get());
}

}  // namespace server
