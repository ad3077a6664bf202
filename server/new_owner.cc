// Starts `hiqlite serve`, which belongs to nobody: it must outlive the process that starts it, and must not be a child that the host would have to
// wait for. So a short-lived shell starts it in a session of its own.
#include "server/new_owner.h"

#include <dlfcn.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/os/spawn.h"
#include "base/text/quoting.h"
#include "server/mark.h"
#include "server/start/protection.h"

namespace server {
namespace {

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
  if (!missing && watch.starts > 0 && client::SocketClient(watch.place.data_dir).connect(0)) watch.starts = 0;
  watch.missed = missing;
  watch.each_time();
  watch.lane.post_at(base::now() + kWatchEvery, [watch] { look_at_owner(watch); });
}

class OwnerClient final : public client::SocketClient {
 public:
  explicit OwnerClient(const NodePlace& place)
      : SocketClient(Traits{client::Transport::kSocket, place.data_dir, true}),
        place_(place),
        program_(place.config.empty() ? std::string() : find_program()) {}

  [[nodiscard]] base::Error no_node(const base::Error& /*last*/) const override {
    if (const std::string why = program_.empty() ? "" : why_no_replacement(place_); !why.empty())
      return base::make_error(base::Code::kNotStarted, "the process that owned the node of " + place_.data_dir +
                                                           " has gone, and nothing was written; " + why);
    return base::make_error(
        base::Code::kNotStarted,
        "the process that owned the node of " + place_.data_dir +
            " has gone, and no other one answers; start `hiqlite serve" +
            (place_.config.empty() || place_.config[0] == '{' ? "" : " -c " + base::shell_word(place_.config)) +
            base::data_dir_option(place_.data_dir) + "`, then go on; nothing was written");
  }

 private:
  base::Result<client::SharedConnection> connect(base::Micros deadline) override {
    auto connection = SocketClient::connect(deadline);
    if (connection && was_away_) {
      // For a moment after its start the node is behind its own log. If that lasts, the call itself says why.
      static_cast<void>((*connection)->ask({.op = rpc::Op::kWaitIndex, .timeout_ms = client::ms_until(deadline)}));
      was_away_ = false;
      start_at_ = 0;
    }
    // A long path is not found before the first owner has made the directory.
    if (!client::failed_with(connection, base::Code::kNotStarted) &&
        !client::failed_with(connection, base::Code::kNotFound))
      return connection;
    was_away_ = true;
    if (!program_.empty() && base::now() >= start_at_ && is_vacant(place_.data_dir)) {
      start_at_ = base::now() + kStartAgain;
      HQL_TRY(start_server(program_, place_));
    }
    return base::make_error(base::Code::kNotStarted, connection.error().message);
  }

  const NodePlace place_;
  const std::string program_;
  std::atomic<bool> was_away_{false};
  std::atomic<base::Micros> start_at_{0};  // not earlier
};

}  // namespace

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
  HQL_TRY(OwnerClient(place).ask({rpc::Op::kStatus}, client::ms_until(deadline)));
  return {};
}

std::shared_ptr<client::Client> owner_client(const NodePlace& place) { return std::make_shared<OwnerClient>(place); }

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
