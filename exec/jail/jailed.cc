// See jailed.h. The main thread waits for the end of the node, while a lane runs the batch.
#include "exec/jail/jailed.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <memory>
#include <new>
#include <utility>

#include "base/lane.h"
#include "exec/jail/jail_frames.h"

namespace exec {
namespace {

// What harmless statements need at most: a value of 256 MiB and a copy of it.
constexpr rlim_t kMemoryMiB = 512;
constexpr int kLookMs = 1000;  // after the node

// More than it has now. SQLite then has no memory for the statement, which fails.
void limit_memory() {
  char text[64] = {};
  const int fd = ::open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  const ssize_t size = fd >= 0 ? ::read(fd, text, sizeof text - 1) : 0;
  if (fd >= 0) ::close(fd);
  rlimit limit{};
  if (size <= 0 || ::getrlimit(RLIMIT_AS, &limit) != 0) return;
  const rlim_t now = std::strtoull(text, nullptr, 10) * static_cast<rlim_t>(::sysconf(_SC_PAGESIZE));
  limit.rlim_cur = std::min(limit.rlim_cur, now + (kMemoryMiB << 20));
  ::setrlimit(RLIMIT_AS, &limit);
}

bool read_all(base::MutableByteView out) {
  while (!out.empty()) {
    const ssize_t got = ::read(STDIN_FILENO, out.data(), out.size());
    if (got > 0)
      out = out.subspan(static_cast<std::size_t>(got));
    else if (got == 0 || errno != EINTR)
      return false;
  }
  return true;
}

// The next batch. Nothing: the node has gone. A fork of its host may have a copy of the pipe, so this looks for the parent too.
std::optional<JailBatch> next_batch(pid_t node) {
  pollfd in{STDIN_FILENO, POLLIN, 0};
  while (::poll(&in, 1, kLookMs) <= 0)
    if (::getppid() != node) return std::nullopt;
  std::byte length[4];
  if (!read_all(length)) return std::nullopt;
  base::Bytes frame(std::min<std::size_t>(base::load_u32(length), kJailFrameMax));
  if (!read_all(frame)) return std::nullopt;
  auto batch = decode_jail_batch(frame);
  if (!batch) return std::nullopt;
  return std::move(*batch);
}

// When the node has gone, next_batch() notices it.
void say(const JailWord& word) {
  base::Writer frame;
  frame.blob(encode(word));
  for (base::ByteView rest = frame.view(); !rest.empty();) {
    const ssize_t written = ::write(STDOUT_FILENO, rest.data(), rest.size());
    if (written < 0 && errno != EINTR) return;
    if (written > 0) rest = rest.subspan(static_cast<std::size_t>(written));
  }
}

}  // namespace

std::string over_memory() { return "the statement needs more than " + std::to_string(kMemoryMiB) + " MiB of memory"; }

void run_jailed(ExecutorParams params) {
  const pid_t node = ::getppid();
  const auto loop = base::ThreadLane::start("hql-jailed");
  params.loop = loop.get();
  params.progress = [](const Progress& progress) { say({progress, {}}); };
  const auto executors = make_executors(std::move(params));
  limit_memory();
  std::set_new_handler([] { ::_exit(kJailNoMemory); });  // tidy: allow(exit) this process is there for that
  say({});
  std::unique_ptr<node::Executor> executor;
  std::string database;
  while (auto batch = next_batch(node)) {
    if (!executor || batch->database != database) {
      executor.reset();
      database = std::move(batch->database);
      executor = executors->make(database, batch->id);
    }
    executor->run(std::move(batch->requests), [](node::BatchResult result) { say({{}, std::move(result)}); });
  }
  ::_exit(0);  // tidy: allow(exit) whatever still runs
}

}  // namespace exec
