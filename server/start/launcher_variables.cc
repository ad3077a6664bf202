// See launcher_variables.h.
#include "server/start/launcher_variables.h"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <sstream>

#include "base/os/posix_env.h"
#include "base/os/spawn.h"
#include "base/text/c_locale.h"

namespace server {
namespace {

constexpr base::Micros kLauncherAnswerMax = 10 * base::kSecond;

// False: see errno.
bool await_launcher(int fd, short event, base::Micros deadline) {
  for (base::Micros left = deadline - base::now(); left > 0; left = deadline - base::now())
    if (pollfd waiting{fd, event, 0}; ::poll(&waiting, 1, static_cast<int>(left / base::kMillisecond) + 1) > 0)
      return true;
  errno = ETIMEDOUT;
  return false;
}

// The size of the reply. Negative: see errno.
ssize_t ask_launcher(int fd, const sockaddr_un& launcher, const std::string& request, std::string& reply) {
  const base::Micros deadline = base::now() + kLauncherAnswerMax;
  const auto* const address = reinterpret_cast<const sockaddr*>(&launcher);
  // With only a family, bind() chooses a name for the reply.
  if (::bind(fd, address, sizeof launcher.sun_family) != 0 || ::connect(fd, address, sizeof launcher) != 0) return -1;
  while (::send(fd, request.data(), request.size(), MSG_NOSIGNAL) < 0)
    if (errno != EAGAIN || !await_launcher(fd, POLLOUT, deadline)) return -1;
  return await_launcher(fd, POLLIN, deadline) ? ::recv(fd, reply.data(), reply.size(), 0) : -1;
}

base::Error no_launcher(const std::string& why) {
  return base::make_error(base::Code::kConfig,
                          "environment: `hiqlite run` keeps the node's secrets, and does not answer: " + why +
                              "; restart this program under it, or set the secrets and unset " + kWithheldVariable);
}

}  // namespace

std::string attach_only_dir() {
  const char* const data_dir = std::getenv(kAttachVariable);
  return data_dir != nullptr ? data_dir : "";
}

node::Variables own_variables() {
  node::Variables variables;
  for (char* const* entry = base::process_environment(); *entry != nullptr; ++entry) {
    const std::string text = *entry;
    if (const auto equals = text.find('='); equals != std::string::npos)
      variables.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  return variables;
}

base::Status add_withheld(node::Variables& variables) {
  const auto given = variables.find(kWithheldVariable);
  if (given == variables.end()) return {};
  std::string socket_name;
  std::string request_token;
  std::string reply_token;
  std::istringstream(given->second) >> socket_name >> request_token >> reply_token;
  std::string reply(kWithheldSizeMax, '\0');
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return no_launcher(base::errno_text(errno));
  const ssize_t size = ask_launcher(fd, withheld_address(socket_name), request_token, reply);
  const int number = errno;
  ::close(fd);
  if (size < 0) return no_launcher(base::errno_text(number));
  reply.resize(static_cast<std::size_t>(size));
  if (!reply.starts_with(reply_token + '\0')) return no_launcher("another process has its socket");
  std::istringstream fields(reply.substr(reply_token.size() + 1));
  for (std::string name, value; std::getline(fields, name, '\0') && std::getline(fields, value, '\0');)
    variables.emplace(name, value);
  return {};
}

sockaddr_un withheld_address(const std::string& name) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  name.copy(&address.sun_path[1], sizeof address.sun_path - 1);
  return address;
}

}  // namespace server
