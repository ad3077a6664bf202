// Starts `hiqlite serve`, which belongs to nobody: it must outlive the process that starts it, and must not be a child that the host would have to
// wait for. So a short-lived shell starts it in a session of its own.
#include "server/new_owner.h"

#include <dlfcn.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/os/spawn.h"
#include "server/idle_lines.h"
#include "server/mark.h"
#include "server/service/ask.h"
#include "server/start/protection.h"

namespace server {
namespace {

constexpr long kLookAgainNs = 20'000'000;
constexpr base::Micros kStartAgain =
    2 * base::kSecond;  // the first one may have lost the race for the directory, and its winner have died
// The watch starts an owner at its second look without one. A supervisor that restarts its service at once is faster.
constexpr base::Micros kWatchEvery = 250 * base::kMillisecond;
constexpr int kStartsBeforeWarning = 3;
const int kHere = 0;

// A relative data_dir may depend on a current directory that the host has left since, so the directory is named.
base::Status start_server(const std::string& program, const NodePlace& place) {
  base::log_info("the owner of " + place.data_dir + " has gone; starting " + program + " serve");
  const std::string script = "\"$0\" serve --while-used -c \"$1\" --data-dir \"$2\" </dev/null >/dev/null 2>&1 &";
  const bool is_there = ::access(place.directory.c_str(), X_OK) == 0;
  HQL_ASSIGN(child, base::spawn({.words = {"/bin/sh", "-c", script, program, place.config, place.data_dir},
                                 .directory = is_there ? place.directory : "/"}));
  while (::waitpid(child, nullptr, 0) < 0 && errno == EINTR) continue;
  return {};
}

// The program starts in another directory. A bare name is left to the search in PATH.
std::string absolute_program(const std::string& path) {
  if (path.find('/') == std::string::npos) return path;
  std::error_code error;
  const std::string whole = std::filesystem::absolute(path, error).string();
  return error ? path : whole;
}

std::uint32_t ms_left(base::Micros deadline) {
  return static_cast<std::uint32_t>(std::max<base::Micros>(1, (deadline - base::now()) / base::kMillisecond));
}

// A replacement server has no standard error, so this process finds out why it refuses. Empty: no reason is known.
std::string why_no_replacement(const NodePlace& place) {
  const base::Status may = check_automatic_start(place.config, place.data_dir);
  return may ? "" : may.error().message;
}

// What the watch knows. Its lane only.
struct OwnerWatch {
  base::Lane& lane;
  NodePlace place;
  std::string program;
  base::Task each_time;
  base::Micros start_at = 0;  // not earlier
  bool missed = false;        // at the last look
  int starts = 0;             // since an owner has answered
};

void look_at_owner(OwnerWatch watch) {
  // Without the file somebody has removed the node. That is no reason to start an empty one.
  const bool missing =
      ::access((watch.place.data_dir + "/" + kOwner).c_str(), F_OK) == 0 && is_vacant(watch.place.data_dir);
  if (missing && watch.missed && base::now() >= watch.start_at) {
    const base::Status started = start_server(watch.program, watch.place);
    watch.start_at = base::now() + kStartAgain;
    if (++watch.starts == kStartsBeforeWarning) {
      const std::string why = started ? why_no_replacement(watch.place) : started.error().message;
      base::log_warn("nobody runs the node of " + watch.place.data_dir + ", so reads may be stale: " +
                     (why.empty() ? "`hiqlite serve` does not stay up; run it by hand to see why" : why));
    }
  }
  if (!missing && watch.starts > 0 && line_to(watch.place.data_dir, 0)) watch.starts = 0;
  watch.missed = missing;
  watch.each_time();
  watch.lane.post_at(base::now() + kWatchEvery, [watch] { look_at_owner(watch); });
}

}  // namespace

void wait_for_next_owner() {
  const timespec pause{0, kLookAgainNs};
  ::nanosleep(&pause, nullptr);  // tidy: allow(sleep) another process cannot tell this one
}

std::string find_program() {
  if (const char* const given = ::getenv("HQL_BIN")) return absolute_program(given);
  Dl_info info{};
  if (::dladdr(&kHere, &info) == 0 || info.dli_fname == nullptr) return {};
  const std::string library = info.dli_fname;
  const std::string folder = library.substr(0, library.rfind('/') + 1);
  for (const char* const place : {"./hiqlite", "../bin/hiqlite", "../../bin/hiqlite", "../../../bin/hiqlite"})
    if (::access((folder + place).c_str(), X_OK) == 0) return absolute_program(folder + place);
  return {};
}

base::Status find_new_owner(const NodePlace& place, base::Micros deadline) {
  const std::string program = place.config.empty() ? std::string() : find_program();
  base::Micros start_at = base::now();
  while (base::now() < deadline) {
    if (ask(place.data_dir, {rpc::Op::kStatus}, 0)) return {};
    if (!program.empty() && base::now() >= start_at && is_vacant(place.data_dir)) {
      HQL_TRY(start_server(program, place));
      start_at = base::now() + kStartAgain;
    }
    wait_for_next_owner();
  }
  if (const std::string why = program.empty() ? "" : why_no_replacement(place); !why.empty())
    return base::make_error(base::Code::kNotStarted, "the process that owned the node of " + place.data_dir +
                                                         " has gone, and nothing was written; " + why);
  return base::make_error(base::Code::kNotStarted,
                          "the process that owned the node of " + place.data_dir +
                              " has gone, and no other one answers; start `hiqlite serve" +
                              (place.config.empty() || place.config[0] == '{' ? "" : " -c " + place.config) +
                              "`, then go on; nothing was written");
}

base::Result<std::unique_ptr<net::LocalClient>> line_to_owner(const NodePlace& place, std::uint32_t timeout_ms) {
  const base::Micros deadline = base::now() + base::Micros{timeout_ms} * base::kMillisecond;
  auto line = line_to(place.data_dir, timeout_ms);
  while (!line && line.error().code == base::Code::kNotStarted) {
    HQL_TRY(find_new_owner(place, deadline));
    // For a moment after its start the node is behind its own log. If that lasts, the call itself says why.
    const rpc::Call all_known{.op = rpc::Op::kWaitIndex, .number = 0, .timeout_ms = ms_left(deadline)};
    static_cast<void>(ask(place.data_dir, all_known, all_known.timeout_ms));
    line = line_to(place.data_dir, ms_left(deadline));
  }
  return line;
}

base::Result<base::Bytes> ask_owner(const NodePlace& place, const rpc::Call& request, std::uint32_t timeout_ms) {
  const base::Micros begin = base::now();
  const base::Micros deadline = begin + base::Micros{timeout_ms} * base::kMillisecond;
  std::optional<base::Error> lost;  // the answer to an attempt that may have been applied
  const auto failed = [&](const base::Error& error) { return rpc::final_error(request, lost, error); };
  std::optional<rpc::Call> later;  // with the time that is left
  while (true) {
    base::Result<std::unique_ptr<net::LocalClient>> line = take_idle_line(place.data_dir);
    const bool was_idle = *line != nullptr;
    if (!was_idle) line = line_to_owner(place, later ? ms_left(deadline) : timeout_ms);
    if (!line) return failed(line.error());
    if (!later && base::now() - begin >= kWatchEvery) later = request;
    if (later) later->timeout_ms = std::min(later->timeout_ms, ms_left(deadline));
    auto reply = later ? ask(**line, *later, ms_left(deadline)) : ask(**line, request, timeout_ms);
    if (reply) {
      // Locks and topics belong to the connection, and must end with it.
      if (request.op != rpc::Op::kLock && request.op != rpc::Op::kListen)
        keep_idle_line(place.data_dir, std::move(*line));
      return reply;
    }
    const bool unknown = reply.error().code == base::Code::kUnknownOutcome;
    // An owner that stops says that it does not know, and then that it has stopped. The next one knows.
    const bool gone = (*line)->connected() ? (lost || was_idle) && reply.error().code == base::Code::kStopped
                                           : reply.error().code == base::Code::kNotStarted;
    const bool goes_on = unknown ? rpc::may_repeat(request) : gone;
    if (!goes_on || base::now() >= deadline) return failed(reply.error());
    close_idle_lines(place.data_dir);
    if (unknown) lost = reply.error();
    if (!later) later = request;
    wait_for_next_owner();
  }
}

std::unique_ptr<base::ThreadLane> watch_owner(const NodePlace& place, base::Task each_time) {
  const std::string program = place.config.empty() ? std::string() : find_program();
  if (program.empty()) return nullptr;
  // Without memory the watch ends. Calls still start an owner then.
  auto lane = base::ThreadLane::start(
      "hql-watch", [](const std::string&) {}, base::ThreadLane::Urgency::kPatient);
  lane->post([watch = OwnerWatch{*lane, place, program, std::move(each_time)}] { look_at_owner(watch); });
  return lane;
}

}  // namespace server
