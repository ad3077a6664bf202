// See call_filter.h.
#include "cli/mount/call_filter.h"

#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <array>
#include <cerrno>
#include <cstddef>

namespace cli::mount {
namespace {

// The interface of Linux 5.14. The headers of the portable build are older.
struct Notification {
  std::uint64_t id = 0;
  std::uint32_t thread = 0;
  std::uint32_t flags = 0;
  seccomp_data data = {};
};
struct Response {
  std::uint64_t id = 0;
  std::int64_t value = 0;
  std::int32_t error = 0;
  std::uint32_t flags = 0;
};
struct NewDescriptor {
  std::uint64_t id = 0;
  std::uint32_t flags = 0;
  std::uint32_t source = 0;
  std::uint32_t number = 0;
  std::uint32_t open_flags = 0;
};
constexpr unsigned long kReceive = _IOWR('!', 0, Notification);
constexpr unsigned long kSend = _IOWR('!', 1, Response);
constexpr unsigned long kIsValid = _IOW('!', 2, std::uint64_t);
constexpr unsigned long kAddDescriptor = _IOW('!', 3, NewDescriptor);
constexpr std::uint32_t kNotify = 0x7fc00000;
constexpr std::uint32_t kContinue = 1;
constexpr std::uint32_t kAddAndSend = 2;
constexpr long kKeepSpeculation = 4;
constexpr long kNewListener = 8;
constexpr long kPidfdOpen = 434;
constexpr long kPidfdGetfd = 438;

struct Numbers {
  std::uint32_t architecture;
  std::uint32_t flock;
  std::uint32_t open;
  std::uint32_t openat;
};
constexpr std::uint32_t kNoCall = 0x0fffffff;
// Each with the 32-bit programs that it runs. All are little-endian.
constexpr std::array<Numbers, 4> kNumbers = {{{AUDIT_ARCH_X86_64, 73, 2, 257},
                                              {AUDIT_ARCH_I386, 143, 5, 295},
                                              {AUDIT_ARCH_AARCH64, 32, kNoCall, 56},
                                              {AUDIT_ARCH_ARM, 143, 5, 322}}};
#if defined(__x86_64__) || defined(__AARCH64EL__)
constexpr bool kKnowsProcessor = true;
#else
constexpr bool kKnowsProcessor = false;
#endif

constexpr std::size_t kBlockLength = 16;

// A signal can end a held call with EINTR, which SQLite and Go repeat. So an open of Perl, say, must not be held. SQLite follows no link
// since 3.31, and gives a -wal the mode of its database. Older drivers in Go do neither, but their code has a low address.
// A jump names how many instructions it skips.
std::array<sock_filter, kBlockLength> block_for(const Numbers& numbers, CallFilter::Kinds kinds, bool is_openat) {
  constexpr std::uint16_t kLoad = BPF_LD | BPF_W | BPF_ABS;
  constexpr std::uint16_t kIfEqual = BPF_JMP | BPF_JEQ | BPF_K;
  const std::uint32_t flags = offsetof(seccomp_data, args) + (is_openat ? 16 : 8);
  return {{{kLoad, 0, 0, offsetof(seccomp_data, arch)},
           {kIfEqual, 0, 14, numbers.architecture},
           {kLoad, 0, 0, offsetof(seccomp_data, nr)},
           {kIfEqual, 11, 0, kinds.flock ? numbers.flock : kNoCall},
           {kIfEqual, 0, 11,
            !kinds.open ? kNoCall
            : is_openat ? numbers.openat
                        : numbers.open},
           {kLoad, 0, 0, flags},
           {BPF_ALU | BPF_AND | BPF_K, 0, 0, O_ACCMODE | O_CREAT | O_EXCL | O_TRUNC | O_APPEND | O_CLOEXEC},
           {kIfEqual, 0, 8, O_RDWR | O_CREAT | O_CLOEXEC},
           {kLoad, 0, 0, flags},
           {BPF_JMP | BPF_JSET | BPF_K, 5, 0, O_NOFOLLOW},
           {kLoad, 0, 0, offsetof(seccomp_data, instruction_pointer) + 4},
           {kIfEqual, 3, 0, 0},
           {kLoad, 0, 0, flags + 8},
           {kIfEqual, 2, 0, 0666},
           {kIfEqual, 1, 0, 0777},
           {BPF_RET | BPF_K, 0, 0, kNotify}}};
}

bool succeeds_in_child(bool (*attempt)()) {
  const pid_t child = ::fork();
  if (child == 0) {
    ::prctl(PR_SET_DUMPABLE, 0);
    ::_exit(attempt() ? 0 : 1);
  }
  int status = 1;
  return child > 0 && ::waitpid(child, &status, 0) == child && status == 0;
}

}  // namespace

bool CallFilter::is_possible() {
  return kKnowsProcessor && succeeds_in_child([] {
           CallFilter filter;
           if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || !filter.install({})) return false;
           NewDescriptor of_no_call{.flags = kAddAndSend, .source = static_cast<std::uint32_t>(filter.listener_.get())};
           return ::ioctl(filter.listener_.get(), kAddDescriptor, &of_no_call) != 0 && errno == ENOENT;
         });
}

bool CallFilter::can_copy_descriptors() {
  return succeeds_in_child([] { return copy_descriptor(::getpid(), ::open("/", O_PATH | O_CLOEXEC)).get() >= 0; });
}

Descriptor CallFilter::copy_descriptor(pid_t process, int fd) {
  const Descriptor handle(static_cast<int>(::syscall(kPidfdOpen, process, 0)));
  return Descriptor(static_cast<int>(::syscall(kPidfdGetfd, handle.get(), fd, 0)));
}

bool CallFilter::install(Kinds kinds) {
  std::array<sock_filter, 2 * kNumbers.size() * kBlockLength + 1> code{};
  std::size_t length = 0;
  for (const Numbers& numbers : kNumbers)
    for (const bool is_openat : {false, true})
      for (const sock_filter& instruction : block_for(numbers, kinds, is_openat)) code[length++] = instruction;
  code.back() = {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW};
  const sock_fprog program{code.size(), code.data()};
  listener_ = Descriptor(
      static_cast<int>(::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, kKeepSpeculation | kNewListener, &program)));
  return listener_.get() >= 0;
}

std::optional<CallFilter::Call> CallFilter::receive() {
  Notification note;
  if (::ioctl(listener_.get(), kReceive, &note) != 0) return std::nullopt;
  const auto number = static_cast<std::uint32_t>(note.data.nr);
  for (const Numbers& numbers : kNumbers) {
    if (numbers.architecture != note.data.arch) continue;
    const std::size_t first = number == numbers.openat ? 1 : 0;
    return Call{note.id, static_cast<pid_t>(note.thread), number == numbers.flock, note.data.args[first],
                static_cast<int>(note.data.args[first + 1])};
  }
  return std::nullopt;
}

bool CallFilter::is_waiting(const Call& call) { return ::ioctl(listener_.get(), kIsValid, &call.id) == 0; }

void CallFilter::pass_on(const Call& call) {
  Response response{.id = call.id, .flags = kContinue};
  ::ioctl(listener_.get(), kSend, &response);
}

void CallFilter::answer(const Call& call, int error) {
  Response response{.id = call.id, .error = -error};
  ::ioctl(listener_.get(), kSend, &response);
}

bool CallFilter::answer(const Call& call, const Descriptor& file) {
  NewDescriptor added{
      .id = call.id, .flags = kAddAndSend, .source = static_cast<std::uint32_t>(file.get()), .open_flags = O_CLOEXEC};
  if (::ioctl(listener_.get(), kAddDescriptor, &added) >= 0) return true;
  if (errno == ENOENT || errno == ESRCH) return false;
  return answer(call, errno), true;
}

}  // namespace cli::mount
