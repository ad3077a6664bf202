// The process's one log (base/log.h). Its state is never destroyed (R2).
#include "base/log.h"

#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <system_error>

#include "base/mutex.h"
#include "base/os/forked_mutex.h"
#include "base/os/output.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "base/text/utc_time.h"

namespace base {
namespace {

constexpr std::array<std::string_view, 5> kLevelNames = {"debug", "info", "warn", "error", "off"};
constexpr char kLevelLetters[] = "DIWE";
// A longer text is cut: one message must not fill a terminal.
constexpr std::size_t kLineSizeMax = 8192;

std::atomic<Level> g_level{Level::kWarn};
std::atomic<LogFormat> g_format{LogFormat::kText};

// Hashes of the texts that tell_once() has printed; 0 is a free place.
constexpr std::size_t kToldMax = 64;
std::array<std::atomic<std::size_t>, kToldMax> g_told{};

// False: this text was printed before, or the table is full.
bool first_time(const std::string& text) {
  const std::size_t hash = std::hash<std::string>()(text) | 1;
  for (auto& place : g_told) {
    std::size_t there = 0;
    if (place.compare_exchange_strong(there, hash)) return true;
    if (there == hash) return false;
  }
  return false;
}

struct State {
  Mutex mutex;
  ForkedMutex in_child{mutex};
  Sink sink GUARDED_BY(mutex);  // empty: lines go to `fd`
  int fd GUARDED_BY(mutex) = STDERR_FILENO;
};

State& state() {
  static State* const the = new State;
  return *the;
}

// "2026-11-21T03:52:10.123456Z"
std::string stamp_of(Micros wall_clock) {
  return utc_text(wall_clock / kSecond) + "." + std::to_string(kSecond + wall_clock % kSecond).substr(1) + "Z";
}

// A text may contain bytes from peers or files. Replace control bytes
// by spaces: one message stays one line and cannot control a terminal.
void append_clean(std::string& line, std::string_view text) {
  for (const char c : text.substr(0, kLineSizeMax)) {
    const auto byte = static_cast<unsigned char>(c);
    line += byte < 0x20 || byte == 0x7F ? ' ' : c;
  }
}

std::string line_of(Level level, const std::string& text) {
  const std::string when = stamp_of(posix_env().wall_clock());
  std::string clean;
  append_clean(clean, text);
  if (g_format == LogFormat::kText)
    return when + ' ' + kLevelLetters[static_cast<std::size_t>(level)] + ' ' + clean + '\n';
  return "{\"time\":" + json_string(when) + ",\"level\":" + json_string(level_name(level)) +
         ",\"pid\":" + std::to_string(::getpid()) + ",\"message\":" + json_string(clean) + "}\n";
}

// A file that still has queued lines stays open: its number must not pass to another file.
void close_file(int fd) {
  if (fd > STDERR_FILENO && flush_output()) ::close(fd);
}

}  // namespace

std::string_view level_name(Level level) { return kLevelNames[static_cast<std::size_t>(level)]; }

std::optional<Level> parse_level(std::string_view name) {
  for (std::size_t i = 0; i < kLevelNames.size(); ++i)
    if (kLevelNames[i] == name) return static_cast<Level>(i);
  return std::nullopt;
}

void set_level(Level level) { g_level.store(level, std::memory_order_relaxed); }
Level level() { return g_level.load(std::memory_order_relaxed); }

void set_log_format(LogFormat format) { g_format = format; }

void set_sink(Sink sink) {
  State& log = state();
  const MutexLock lock(log.mutex);
  log.sink = std::move(sink);
}

void set_sink_stderr() {
  State& log = state();
  const MutexLock lock(log.mutex);
  log.sink = nullptr;
  close_file(log.fd);
  log.fd = STDERR_FILENO;
}

Status set_sink_file(const std::string& path) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (fd < 0) {
    const int error_number = errno;
    Code code = Code::kIo;
    if (error_number == EACCES || error_number == EPERM || error_number == EROFS) code = Code::kPermission;
    if (error_number == ENOENT || error_number == ENOTDIR) code = Code::kNotFound;
    return make_error(code, "log file " + path + ": " + std::generic_category().message(error_number));
  }
  State& log = state();
  const MutexLock lock(log.mutex);
  log.sink = nullptr;
  close_file(log.fd);
  log.fd = fd;
  return ok();
}

void log(Level level, const std::string& text) {
  if (!log_enabled(level) || level >= Level::kOff) return;
  State& log = state();
  MutexLock lock(log.mutex);
  if (log.sink) return log.sink(level, text);
  if (log.fd != STDERR_FILENO) return write_output(log.fd, line_of(level, text));  // the lock keeps the file open
  lock.unlock();
  write_output(STDERR_FILENO, line_of(level, text));
}

std::string dropped_lines_warning(std::uint64_t count) {
  return line_of(Level::kWarn, "log: " + std::to_string(count) + (count == 1 ? " line was" : " lines were") +
                                   " dropped, because this output was not read in time or could not be written");
}

void tell_once(const std::string& text) {
  if (!log_enabled(Level::kWarn) || !first_time(text)) return;
  if (g_format == LogFormat::kJson) return write_output(STDERR_FILENO, line_of(Level::kWarn, text));
  std::string line;
  append_clean(line, text);
  line += '\n';
  write_output(STDERR_FILENO, line);
}

}  // namespace base
