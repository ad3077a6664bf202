// See client.h.
#include "vfs/activity/client.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/os/descriptors.h"
#include "vfs/process/fork.h"

namespace vfs {

// Not the command line, which may have secrets.
Client process_of(std::uint32_t pid) {
  Client client{.pid = pid};
  const int fd = base::open_tracked(("/proc/" + std::to_string(pid) + "/comm").c_str(), O_RDONLY);
  if (fd < 0) return client;
  std::array<char, 64> name{};
  const ssize_t size = ::read(fd, name.data(), name.size());
  base::close_tracked(fd);
  const auto is_control = [](char letter) { return static_cast<unsigned char>(letter) < ' '; };
  if (size > 0) client.program.assign(name.begin(), std::find_if(name.begin(), name.end(), is_control));
  return client;
}

Client this_process(std::string user) {
  thread_local Client own;
  thread_local unsigned forks = 0;
  if (std::exchange(forks, fork_count()) != fork_count() || own.pid == 0)
    own = process_of(static_cast<std::uint32_t>(::getpid()));
  return {.pid = own.pid, .program = own.program, .user = std::move(user)};
}

}  // namespace vfs
