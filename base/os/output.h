// Writes lines to standard error or standard output without depending on their reader. Any thread, also in a forked child.
//
// The descriptors belong to the host, so their flags stay as they are (R2), and a write(2) may block for ever. The thread hql-output makes
// that call. It exists only while lines are queued. The caller waits for its line, which keeps the order with the host's own output.
// After a wait of 50 ms nobody waits until the queue is empty again. A full queue drops lines until it is empty; then one line says how many.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace base {

// About 30,000 lines. Standard output has a queue of its own, because it may have another reader.
constexpr std::size_t kOutputQueueBytesMax = std::size_t{4} << 20;

// Adds no newline. `fd` must stay open until flush_output() has returned true.
void write_output(int fd, std::string line);

// Waits for the queued lines for `timeout` at most, and gives up once a single write has taken 2 s. False: some are left.
// exit() calls it. Call it before any other end of the process, and before an exec.
bool flush_output(Micros timeout = 10 * kSecond);

// The lines of this process that found the queue full, or whose write failed.
[[nodiscard]] std::uint64_t dropped_lines();

// Writes a short text to standard error, past the queue, if there is room within 2 s. Allocates nothing; safe in a signal handler.
void write_last_words(std::string_view text) noexcept;

// The warning that follows dropped lines, in the format of the log. Defined in base/log.cc.
std::string dropped_lines_warning(std::uint64_t count);

}  // namespace base
