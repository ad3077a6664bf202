// See progress_line.h.
#include "cli/progress_line.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include "base/os/output.h"
#include "base/os/posix_env.h"

namespace cli {
namespace {

constexpr base::Micros kRedraw = base::kSecond / 10;
constexpr std::size_t kBarWidth = 20;

std::size_t columns() {
  winsize size{};
  return ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 1 ? size.ws_col : 80;
}

std::string amount_of(std::uint64_t done, std::uint64_t total) {
  const std::string percent = std::to_string(done * 100 / total) + "%";
  return total >> 20U == 0 ? percent : percent + " of " + std::to_string(total >> 20U) + " MiB";
}

}  // namespace

ProgressLine::ProgressLine() : is_terminal_(::isatty(STDERR_FILENO) == 1) {}

void ProgressLine::show(const std::string& what, std::uint64_t done, std::uint64_t total) {
  const base::Micros now = base::posix_env().now();
  const std::uint64_t tenth = total == 0 ? 0 : done * 10 / total;
  const bool is_new = what != what_;
  if (!is_new && (is_terminal_ ? now < shown_at_ + kRedraw : tenth == tenth_ || now < shown_at_ + base::kSecond))
    return;
  what_ = what;
  shown_at_ = now;
  tenth_ = tenth;
  if (!is_terminal_) {
    base::write_output(STDERR_FILENO, (is_new || total == 0 ? what : what + ", " + amount_of(done, total)) + "\n");
    return;
  }
  std::string line;
  if (total != 0) {
    const std::size_t filled = done * kBarWidth / total;
    line = "[" + std::string(filled, '#') + std::string(kBarWidth - filled, '.') + "] " + amount_of(done, total) + "  ";
  }
  base::write_output(STDERR_FILENO, "\r\033[K" + (line + what).substr(0, columns() - 1));
}

void ProgressLine::clear() {
  if (is_terminal_ && !what_.empty()) base::write_output(STDERR_FILENO, "\r\033[K");
  what_.clear();
}

}  // namespace cli
