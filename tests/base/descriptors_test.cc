// base/os/descriptors.h with real forks. The kernel is the judge: the child looks at what its descriptors are.
#include "base/os/descriptors.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <string>
#include <thread>

#include "base/os/posix_env.h"
#include "tests/base/temp_dir.h"

namespace base {
namespace {

constexpr int kDescriptorsMax = 256;  // this program has far fewer

// Runs `holds` in a forked child.
template <typename Condition>
bool in_child(const Condition& holds) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(holds() ? 0 : 1);
  int status = 0;
  return child > 0 && ::waitpid(child, &status, 0) == child && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

bool is_open_on(int fd, const char* path) {
  struct stat file {};
  struct stat opened {};
  return ::stat(path, &file) == 0 && ::fstat(fd, &opened) == 0 && opened.st_dev == file.st_dev &&
         opened.st_ino == file.st_ino;
}

// How many descriptors of this process are sockets, or open on `path`.
int count_held(const std::string& path) {
  int count = 0;
  for (int fd = 0; fd < kDescriptorsMax; ++fd) {
    struct stat opened {};
    if (::fstat(fd, &opened) == 0 && (S_ISSOCK(opened.st_mode) || is_open_on(fd, path.c_str()))) ++count;
  }
  return count;
}

TEST(Descriptors, Fork_ChildHasDevNull_ParentHasTheFile) {
  ASSERT_TRUE(watch_descriptors_for_fork());
  const testing_base::TempDir dir;
  const std::string path = dir / "f";
  const int fd = open_tracked(path.c_str(), O_RDWR | O_CREAT);
  EXPECT_TRUE(in_child([&] { return is_open_on(fd, "/dev/null"); }));
  EXPECT_TRUE(is_open_on(fd, path.c_str()));
  close_tracked(fd);
}

TEST(Descriptors, NumberReusedByTheHost_ChildKeepsIt) {
  ASSERT_TRUE(watch_descriptors_for_fork());
  const testing_base::TempDir dir;
  const std::string path = dir / "f";
  const int ours = open_tracked(path.c_str(), O_RDWR | O_CREAT);
  close_tracked(ours);
  const int hosts = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  ASSERT_EQ(hosts, ours);
  EXPECT_TRUE(in_child([&] { return is_open_on(hosts, path.c_str()); }));
  ::close(hosts);
}

TEST(Descriptors, ForkBesideOpenAndClose_ChildHoldsNone) {
  ASSERT_TRUE(watch_descriptors_for_fork());
  const testing_base::TempDir dir;
  const std::string path = dir / "f";
  ASSERT_TRUE(posix_env().open(path, OpenMode::kCreate));
  const int inherited = count_held(path);  // the standard streams may be sockets
  std::atomic<bool> done{false};
  std::atomic<int> rounds{0};
  std::thread opener([&] {
    for (; !done; ++rounds) {
      EXPECT_TRUE(posix_env().open(path, OpenMode::kReadWrite));
      close_tracked(socket_tracked(AF_UNIX, SOCK_STREAM));
    }
  });
  while (rounds == 0) std::this_thread::yield();
  int holders = 0;
  for (int turn = 0; turn < 200; ++turn) holders += in_child([&] { return count_held(path) == inherited; }) ? 0 : 1;
  done = true;
  opener.join();
  EXPECT_EQ(holders, 0);
}

}  // namespace
}  // namespace base
