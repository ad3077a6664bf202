// See client_stack.h. Stacks grow down:
//
//   | guard: no access | kLast | deep | the half that statements may use |
//                      ^ end
#include "cli/serve/client_stack.h"

#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <memory>

#include "base/os/output.h"
#include "base/os/posix_env.h"

namespace cli {
namespace {

#ifdef HQL_SANITIZED
constexpr bool kSanitized = true;  // a sanitizer handles the signal itself
#else
constexpr bool kSanitized = false;
#endif

constexpr std::size_t kStackSize = std::size_t{8} << 20;
constexpr std::size_t kGuardSize = std::size_t{256} << 10;  // no frame jumps over it
constexpr std::size_t kLast = std::size_t{32} << 10;
constexpr std::size_t kSignalStackSize = std::size_t{64} << 10;
constexpr int kSilenceMax = 60;  // s

thread_local std::uintptr_t t_stack_end = 0;  // 0: not guarded
std::atomic<int> g_signs_of_life{0};

// It does not sleep: by its processor time the node tells a statement that never ends from one that waits. Safe in a signal handler.
[[noreturn]] void stay() {
  constexpr char kWhat[] =
      "hiqlite: a statement is nested too deeply for the stack; its thread is lost until the node restarts\n";
  base::write_last_words(kWhat);
  base::Env& env = base::posix_env();
  for (int silent = 0; silent < kSilenceMax;) {
    const int before = g_signs_of_life;
    for (const base::Micros end = env.now() + base::kSecond; env.now() < end;) {
    }
    silent = g_signs_of_life == before ? silent + 1 : 0;
  }
  std::abort();
}

void on_fault(int number, siginfo_t* fault, void*) {
  const auto address = reinterpret_cast<std::uintptr_t>(fault->si_addr);
  if (fault->si_code > 0 && address < t_stack_end && t_stack_end - address <= kGuardSize) stay();
  std::signal(number, SIG_DFL);  // any other fault ends the process, as without this handler
  std::raise(number);
}

// Where the handler runs when the thread's own stack is full.
class SignalStack {
 public:
  SignalStack() { use(0); }
  ~SignalStack() { use(SS_DISABLE); }
  SignalStack(const SignalStack&) = delete;
  SignalStack& operator=(const SignalStack&) = delete;

 private:
  void use(int flags) {
    const stack_t stack{memory_.get(), flags, kSignalStackSize};
    if (memory_) ::sigaltstack(&stack, nullptr);
  }
  const std::unique_ptr<char[]> memory_{new (std::nothrow) char[kSignalStackSize]};
};

}  // namespace

void guard_client_stacks() {
  if (kSanitized) return;
  pthread_attr_t attributes;
  ::pthread_attr_init(&attributes);
  ::pthread_attr_setstacksize(&attributes, kStackSize);
  ::pthread_attr_setguardsize(&attributes, kGuardSize);
  ::pthread_setattr_default_np(&attributes);
  ::pthread_attr_destroy(&attributes);
  struct sigaction action {};
  action.sa_sigaction = on_fault;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  ::sigaction(SIGSEGV, &action, nullptr);
}

void guard_own_stack() {
  pthread_attr_t attributes;
  if (kSanitized || ::pthread_getattr_np(::pthread_self(), &attributes) != 0) return;
  void* end = nullptr;
  std::size_t size = 0;
  ::pthread_attr_getstack(&attributes, &end, &size);
  ::pthread_attr_destroy(&attributes);
  t_stack_end = reinterpret_cast<std::uintptr_t>(end);
  thread_local const SignalStack signal_stack;
  sigset_t fault;  // a lane begins with all signals blocked
  sigemptyset(&fault);
  sigaddset(&fault, SIGSEGV);
  ::pthread_sigmask(SIG_UNBLOCK, &fault, nullptr);
}

bool own_stack_is_deep() {
  const std::uintptr_t left = reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0)) - t_stack_end;
  if (left < kLast) stay();
  return left < kStackSize / 2;
}

void note_sign_of_life() { ++g_signs_of_life; }

}  // namespace cli
