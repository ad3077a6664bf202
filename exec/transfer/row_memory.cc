// See row_memory.h.
#include "exec/transfer/row_memory.h"

#include <algorithm>
#include <string>

#include "base/os/memory_limit.h"
#include "exec/transfer/report.h"

namespace exec::transfer {
namespace {

constexpr std::int64_t kPieceMax = std::int64_t{256} << 20;    // the sandbox takes no longer value
constexpr std::int64_t kOtherMemory = std::int64_t{40} << 20;  // the program, the page cache and the commit
constexpr std::int64_t kCopies = 3;                            // as it is written, decoded, and as SQLite's record

std::int64_t memory_limit() {
  static const std::int64_t bytes = base::memory_of_process(base::Swap::kCounted);
  return bytes;
}

std::string advice() {
  return "; this process may use " + std::to_string(memory_limit() >> 20) +
         " MiB of memory: raise that limit, or split the row or statement";
}

}  // namespace

std::int64_t memory_for_rows() { return std::max(memory_limit() - kOtherMemory, memory_limit() / 2); }
std::size_t piece_size_max() { return static_cast<std::size_t>(std::min(memory_for_rows() / kCopies, kPieceMax)); }

base::Error too_long(std::uint64_t line, const char* piece, const char* other_cause) {
  const std::string why = " is longer than " + std::to_string(piece_size_max() >> 20) + " MiB, or " + other_cause;
  return at_line(line, {base::Code::kTooLarge, piece + why + (piece_size_max() < kPieceMax ? advice() : "")});
}

base::Error out_of_memory(std::uint64_t line) {
  const base::Error error{base::Code::kTooLarge,
                          "out of memory: a row or statement needs more than its share" + advice()};
  return line != 0 ? at_line(line, error) : error;
}

}  // namespace exec::transfer
