// See process_state.h.
#include "server/activity/process_state.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>
#include <utility>

#include "base/os/descriptors.h"

namespace server {
namespace {

// Empty if the file cannot be read.
std::string read_proc_status(const std::string& folder) {
  constexpr std::size_t kStatusMax = 16384;
  std::string text(kStatusMax, '\0');
  const int fd = base::open_tracked(("/proc/" + folder + "/status").c_str(), O_RDONLY);
  if (fd < 0) return {};
  const ssize_t size = ::read(fd, text.data(), text.size());
  base::close_tracked(fd);
  text.resize(size > 0 ? static_cast<std::size_t>(size) : 0);
  return text;
}

// The text after the name of a field; empty without that field.
std::string_view proc_field(std::string_view status, const std::string& name) {
  const std::string start = "\n" + name + ":\t";
  const std::size_t at = status.find(start);
  return status.substr(at == std::string_view::npos ? status.size() : at + start.size());
}

// How often the thread has slept. Nothing: it does not run now, or cannot be seen.
std::optional<std::uint64_t> sleeps_of_running(std::uint32_t pid, std::uint32_t thread) {
  const std::string status = read_proc_status(std::to_string(pid) + "/task/" + std::to_string(thread));
  if (!proc_field(status, "State").starts_with('R')) return std::nullopt;
  const std::string_view field = proc_field(status, "voluntary_ctxt_switches");
  std::uint64_t sleeps = 0;
  if (std::from_chars(field.data(), field.data() + field.size(), sleeps).ec != std::errc()) return std::nullopt;
  return sleeps;
}

}  // namespace

bool process_runs(std::uint32_t pid) {
  const std::string status = read_proc_status(std::to_string(pid));
  const std::string_view state = proc_field(status, "State");
  return state.starts_with('R') || state.starts_with('S') || state.starts_with('D');
}

base::Micros BusyThread::sample(std::uint32_t pid, std::uint32_t thread, base::Micros age, base::Micros worked) {
  const base::Micros idle_before = std::exchange(idle_, std::max<base::Micros>(0, age - worked));
  const auto sleeps_before = std::exchange(sleeps_, thread == 0 ? std::nullopt : sleeps_of_running(pid, thread));
  if (sleeps_ && sleeps_ == sleeps_before) unmetered_ += idle_ - idle_before;
  unmetered_ = std::clamp<base::Micros>(unmetered_, 0, idle_);
  return age - idle_ + unmetered_;
}

}  // namespace server
