// base/os/output.h: readers that are absent, late or gone; fork and exit.
#include "base/os/output.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <thread>

#include "base/check.h"

namespace base {
namespace {

class OutputTest : public testing::Test {
 protected:
  static constexpr std::size_t kLineSize = 1024;
  static constexpr std::size_t kLinesQueued = kOutputQueueBytesMax / kLineSize;

  void SetUp() override { ASSERT_EQ(::pipe(ends_.data()), 0); }
  void TearDown() override {
    while (!flush_output()) std::this_thread::yield();
    for (const int fd : ends_) ::close(fd);
  }

  std::string write_lines(std::size_t count) {
    std::string all;
    for (std::size_t number = 0; number < count; ++number) {
      std::string line = std::to_string(number);
      line.resize(kLineSize - 1, '.');
      all += line + "\n";
      write_output(ends_[1], line + "\n");
    }
    return all;
  }

  std::string read_until(const std::string& end) {
    std::string text;
    std::array<char, 4096> part{};
    while (!text.ends_with(end)) {
      const ssize_t size = ::read(ends_[0], part.data(), part.size());
      if (size <= 0) break;
      text.append(part.data(), static_cast<std::size_t>(size));
    }
    return text;
  }

  void expect_counted_overflow() {
    const int flags = ::fcntl(ends_[1], F_GETFL);
    const std::string sent = write_lines(2 * kLinesQueued);
    EXPECT_EQ(::fcntl(ends_[1], F_GETFL), flags);
    EXPECT_FALSE(flush_output(0));
    ASSERT_GT(dropped(), 0U);
    const std::string text = read_until("could not be written\n");
    const std::size_t kept = sent.size() - dropped() * kLineSize;
    ASSERT_TRUE(text.starts_with(sent.substr(0, kept)));
    const std::string warning = text.substr(kept);
    EXPECT_EQ(std::count(warning.begin(), warning.end(), '\n'), 1);
    EXPECT_NE(warning.find(" W log: " + std::to_string(dropped()) + " lines were dropped"), std::string::npos);
    write_output(ends_[1], "next\n");
    EXPECT_EQ(read_until("\n"), "next\n");
  }

  [[nodiscard]] std::uint64_t dropped() const { return dropped_lines() - dropped_before_; }

  std::array<int, 2> ends_{};
  const std::uint64_t dropped_before_ = dropped_lines();
};

TEST_F(OutputTest, UnreadPipe_DropsAndCounts) { expect_counted_overflow(); }

TEST_F(OutputTest, UnreadNonBlockingPipe_DropsAndCounts) {
  ASSERT_EQ(::fcntl(ends_[1], F_SETFL, O_NONBLOCK), 0);
  expect_counted_overflow();
}

TEST_F(OutputTest, UnreadSocket_DropsAndCounts) {
  TearDown();
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends_.data()), 0);
  expect_counted_overflow();
}

TEST_F(OutputTest, StoppedTerminal_LineComesLater) {
  TearDown();
  ends_[0] = ::posix_openpt(O_RDWR | O_NOCTTY);
  ASSERT_EQ(::unlockpt(ends_[0]), 0);
  ends_[1] = ::open(::ptsname(ends_[0]), O_RDWR | O_NOCTTY);
  ASSERT_EQ(::tcflow(ends_[1], TCOOFF), 0);
  write_output(ends_[1], "held\n");
  EXPECT_FALSE(flush_output(0));
  ASSERT_EQ(::tcflow(ends_[1], TCOON), 0);
  EXPECT_EQ(read_until("\n"), "held\r\n");
}

TEST_F(OutputTest, BurstAndLateReader_LosesNothing) {
  const std::string sent = write_lines(kLinesQueued - 1);
  write_output(ends_[1], "end\n");
  ASSERT_EQ(dropped(), 0U);
  EXPECT_TRUE(read_until("end\n") == sent + "end\n");
}

TEST_F(OutputTest, ClosedReader_CountedWithoutSignal) {
  std::array<int, 2> broken{};
  ASSERT_EQ(::pipe(broken.data()), 0);
  ::close(broken[0]);
  write_output(broken[1], "lost\n");
  write_output(ends_[1], "next\n");
  EXPECT_NE(read_until("could not be written\n").find("1 line was dropped"), std::string::npos);
  EXPECT_EQ(dropped(), 1U);
  ::close(broken[1]);
}

TEST_F(OutputTest, ForkedChild_HasNoneOfTheQueuedLines) {
  const std::string sent = write_lines(kLinesQueued / 2);
  const pid_t child = ::fork();
  if (child == 0) ::_exit(flush_output(0) ? 0 : 1);
  int status = -1;
  EXPECT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  write_output(ends_[1], "end\n");
  EXPECT_TRUE(read_until("end\n") == sent + "end\n");
}

TEST_F(OutputTest, FailedCheckAndFullPipe_Aborts) {
  const std::string fill(static_cast<std::size_t>(::fcntl(ends_[1], F_GETPIPE_SZ)), '.');
  ASSERT_EQ(::write(ends_[1], fill.data(), fill.size()), std::ssize(fill));
  EXPECT_EXIT(CHECK(::dup2(ends_[1], STDERR_FILENO) < 0), testing::KilledBySignal(SIGABRT), "");
}

}  // namespace
}  // namespace base
