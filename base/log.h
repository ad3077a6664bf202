// The log, for people: a level and a text, written to stderr, a file
// or a function (the node's event log and tests use a function).
// Any thread. One line is one write(2), so lines of several processes
// do not mix. An error is either returned or logged, never both.
//   2026-11-21T03:52:10.123456Z W raft: node 2 unreachable for 3 s
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace base {

enum class Level : std::uint8_t { kDebug, kInfo, kWarn, kError, kOff };

// The name in configuration and on the command line: debug, info, warn, error, off.
std::string_view level_name(Level level);
std::optional<Level> parse_level(std::string_view name);

// Lines below `level` are dropped. The first level is kWarn: a library in another program's process should be quiet.
void set_level(Level level);
[[nodiscard]] Level level();
// Ask this before building a text that is costly to make.
[[nodiscard]] inline bool log_enabled(Level wanted) { return wanted >= level(); }

// kJson, for programs that collect logs: {"time":"2026-11-21T03:52:10.123456Z","level":"warn","pid":71,"message":"raft: ..."}
enum class LogFormat : std::uint8_t { kText, kJson };
void set_log_format(LogFormat format);

// Sets where lines go. A sink function runs on the logging thread
// under the log's mutex, so it must not log and must not block.
using Sink = std::function<void(Level level, const std::string& text)>;
void set_sink(Sink sink);
void set_sink_stderr();
// Appends to `path`, made with mode 0600 when missing. Errors: kIo, kNotFound, kPermission; the sink is then as before.
Status set_sink_file(const std::string& path);

void log(Level level, const std::string& text);
inline void log_debug(const std::string& text) { log(Level::kDebug, text); }
inline void log_info(const std::string& text) { log(Level::kInfo, text); }
inline void log_warn(const std::string& text) { log(Level::kWarn, text); }
inline void log_error(const std::string& text) { log(Level::kError, text); }

// Prints a text for the person at this program, for cases where the
// host cannot show the text of an error. One line on standard error,
// whatever the sink is. Dropped when the log level is above kWarn.
// A library must not fill the output of its host: each text is
// printed once, and at most 64 texts in the life of a process.
// Takes no lock, so a forked child may call it.
void tell_once(const std::string& text);

}  // namespace base
