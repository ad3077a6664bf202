// TracedCall: a system call of the program under --check, at its entry, while its thread is stopped. Main thread.
#pragma once

#include <array>
#include <cstdint>

namespace cli {

// The answer of PTRACE_GET_SYSCALL_INFO. The headers of glibc before 2.31 lack it.
struct TracedCall {
  std::uint8_t op;
  std::uint32_t architecture;
  std::uint64_t instruction_pointer;
  std::uint64_t stack_pointer;
  std::uint64_t number;
  std::array<std::uint64_t, 6> arguments;
};

}  // namespace cli
