// See file_tracer.h. It keeps no table of descriptors: /proc answers for each call, also after a fork or a dup.
#include "cli/check/file_tracer.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "base/os/output.h"
#include "cli/process_ids.h"
#include "cli/run/child.h"
#include "ext/preload/settings.h"

namespace cli {
namespace {

constexpr long kTraceOptions =
    PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACEEXEC | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK | PTRACE_O_TRACECLONE;
constexpr int kSystemCallStop = SIGTRAP | 0x80;
constexpr long kPendingByte = 0x40000000;  // SQLite locks it before each first read (os.h)

// PTRACE_GET_SYSCALL_INFO, and its word for the entry of a call. The headers of glibc before 2.31 lack them.
constexpr long kGetCall = 0x420e;
constexpr std::uint8_t kCallEntry = 1;

[[noreturn]] void run_traced(std::vector<std::string>& words, std::vector<std::string>& environment, int tracer) {
  ::prctl(PR_SET_PDEATHSIG, SIGTERM);
  if (char go = 0; ::read(tracer, &go, 1) != 1) ::_exit(1);
  std::replace(environment.begin(), environment.end(), "LISTEN_PID=" + std::to_string(::getppid()),
               "LISTEN_PID=" + std::to_string(::getpid()));
  std::vector<char*> arguments(words.size() + 1);
  std::vector<char*> variables(environment.size() + 1);
  const auto text_of = [](std::string& text) { return text.data(); };
  std::transform(words.begin(), words.end(), arguments.begin(), text_of);
  std::transform(environment.begin(), environment.end(), variables.begin(), text_of);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::execvpe(words[0].c_str(), arguments.data(), variables.data());
  const int why = errno;
  say("cannot run " + words[0] + ": " + std::strerror(why));
  base::flush_output();
  ::send(tracer, "!", 1, MSG_NOSIGNAL);
  ::_exit(why == ENOENT ? 127 : 126);
}

// The descriptor that the call reads, or locks as SQLite does. Negative: none.
int descriptor_of(pid_t thread, const TracedCall& call) {
  const auto& arguments = call.arguments;
  switch (call.number) {
    case SYS_read:
    case SYS_readv:
    case SYS_pread64:
    case SYS_preadv:
    case SYS_preadv2:
    case SYS_splice:
    case SYS_copy_file_range:
      return static_cast<int>(arguments[0]);
    case SYS_sendfile:
      return static_cast<int>(arguments[1]);
    case SYS_mmap:
      return static_cast<int>(arguments[4]);
    case SYS_fcntl: {
      const auto command = static_cast<int>(arguments[1]);
      const bool locks = command == F_SETLK || command == F_SETLKW || command == F_OFD_SETLK || command == F_OFD_SETLKW;
      const std::uint64_t start = arguments[2] + offsetof(struct flock, l_start);
      return locks && ::ptrace(PTRACE_PEEKDATA, thread, start, 0L) == kPendingByte ? static_cast<int>(arguments[0])
                                                                                   : -1;
    }
    default:
      return -1;
  }
}

bool is_marked(const std::string& fdinfo) {
  std::string skipped;
  int flags = 0;
  std::ifstream(fdinfo) >> skipped >> skipped >> skipped >> std::oct >> flags;  // pos: 0 flags: 02
  return (flags & CHECK_OPEN_FLAG) != 0;
}

}  // namespace

base::Result<pid_t> FileTracer::start(std::vector<std::string> words, std::vector<std::string> environment) {
  std::array<int, 2> ends{-1, -1};
  const pid_t child = ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) == 0 ? ::fork() : -1;
  const Descriptor theirs(ends[1]);
  if (child == 0) {
    ::close(ends[0]);
    run_traced(words, environment, ends[1]);
  }
  child_ = Descriptor(ends[0]);
  if (child < 0) return base::make_error(base::Code::kIo, "cannot run " + words[0] + ": " + std::strerror(errno));
  if (process_ids("self").size() != 1)
    gap_ = "/proc is not that of this PID namespace";
  else if (::ptrace(PTRACE_SEIZE, child, 0L, kTraceOptions) != 0)
    gap_ = std::string("the system refuses ptrace: ") + std::strerror(errno);
  ::send(child_.get(), "!", 1, MSG_NOSIGNAL);
  return child;
}

bool FileTracer::has_failed_to_start() const {
  char sign = 0;
  return ::recv(child_.get(), &sign, 1, MSG_DONTWAIT) == 1;
}

std::optional<FileUse> FileTracer::resume(pid_t thread, int status) {
  const int number = WSTOPSIG(status);
  const int event = status >> 16;
  std::optional<FileUse> use = number == kSystemCallStop ? inspect_call(thread) : std::nullopt;
  if (event == 0 && (number == SIGINT || number == SIGTERM) && mount_uses_ != nullptr) mount_uses_->note_signal(thread);
  if (event == PTRACE_EVENT_STOP && number != SIGTRAP)
    ::ptrace(PTRACE_LISTEN, thread, 0L, 0L);  // job control: it stays stopped until SIGCONT
  else
    ::ptrace(PTRACE_SYSCALL, thread, 0L, event == 0 && number != kSystemCallStop ? long{number} : 0L);
  return use;
}

std::optional<FileUse> FileTracer::inspect_call(pid_t thread) {
  TracedCall call{};
  if (::syscall(SYS_ptrace, kGetCall, long{thread}, sizeof call, &call) < 0 && errno == EIO)
    gap_ = "tracing needs Linux 5.3 or newer";
  if (call.op == kCallEntry && mount_uses_ != nullptr) mount_uses_->note(thread, call);
  const int fd = call.op == kCallEntry ? descriptor_of(thread, call) : -1;
  if (fd < 0) return std::nullopt;
  const std::string process = "/proc/" + std::to_string(thread);
  std::error_code error;
  const std::string path = std::filesystem::read_symlink(process + "/fd/" + std::to_string(fd), error).string();
  if (error == std::errc::permission_denied)
    gap_ = "a process has changed its user or forbids inspection, and the check lacks CAP_SYS_PTRACE";
  if (!path.starts_with('/') || is_marked(process + "/fdinfo/" + std::to_string(fd))) return std::nullopt;
  const std::filesystem::path program = std::filesystem::read_symlink(process + "/exe", error);
  // The stock shell reads the header, and goes on whatever it finds. Its SQLite uses pread().
  if (error || (call.number == SYS_read && program.filename() == "sqlite3")) return std::nullopt;
  return FileUse{program.string(), path, call.number == SYS_fcntl};
}

}  // namespace cli
