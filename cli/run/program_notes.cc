// See program_notes.h.
#include "cli/run/program_notes.h"

#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <sstream>

#include "base/os/posix_env.h"
#include "cli/run/child.h"
#include "ext/preload/settings.h"

namespace cli {
namespace {

constexpr std::size_t kSilentMax = 256;  // a stranger can connect and say nothing

std::string random_text() { return base::hex16(base::posix_env().random()) + base::hex16(base::posix_env().random()); }

}  // namespace

ProgramNotes::ProgramNotes()
    : name_("hiqlite-run-" + random_text()),
      secret_(random_text()),
      events_(::epoll_create1(EPOLL_CLOEXEC)),
      listener_(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  std::memcpy(&address.sun_path[1], name_.data(), name_.size());
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name_.size());
  if (::bind(listener_.get(), reinterpret_cast<const sockaddr*>(&address), size) == 0 &&
      ::listen(listener_.get(), SOMAXCONN) == 0)
    watch(listener_.get(), EPOLL_CTL_ADD);
  else
    say(std::string("cannot listen on a Unix socket, so the launcher does not learn what the program opens: ") +
        std::strerror(errno));
}

std::string ProgramNotes::address() const { return std::to_string(::geteuid()) + " " + name_ + " " + secret_; }

void ProgramNotes::watch(int fd, int operation) const {
  epoll_event event{.events = EPOLLIN, .data = {}};
  ::epoll_ctl(events_.get(), operation, fd, &event);
}

std::vector<Note> ProgramNotes::take() {
  for (std::size_t left = kSilentMax; left > 0; --left) {
    const int fd = ::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) break;
    watch(silent_.emplace_back(fd).get(), EPOLL_CTL_ADD);
  }
  std::vector<Note> notes;
  for (Descriptor& connection : std::exchange(silent_, {})) {
    std::string packet(NOTE_SIZE_MAX, '\0');
    const ssize_t size = ::recv(connection.get(), packet.data(), packet.size(), 0);
    if (size < 0 && errno == EAGAIN) {
      if (silent_.size() == kSilentMax) silent_.pop_front();
      silent_.push_back(std::move(connection));
      continue;
    }
    watch(connection.get(), EPOLL_CTL_DEL);
    std::array<std::string, kNoteFields> fields;
    std::istringstream in(packet);
    for (std::string& field : fields) std::getline(in, field, '\0');
    ucred peer{};
    socklen_t peer_size = sizeof peer;
    if (fields[kNoteSecret] != secret_ ||
        ::getsockopt(connection.get(), SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) != 0)
      continue;
    notes.push_back({fields[kNoteLibrary],
                     static_cast<int>(std::strtol(fields[kNoteVersion].c_str(), nullptr, 10)),
                     fields[kNoteProblem],
                     fields[kNotePath],
                     fields[kNoteWait],
                     {peer.uid, peer.gid},
                     std::move(connection)});
  }
  return notes;
}

}  // namespace cli
