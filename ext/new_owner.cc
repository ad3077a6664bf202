// Starts `hiqlite serve`, which belongs to nobody: it must outlive the process that starts it, and must not be a child that the host would have to
// wait for. So a short-lived shell starts it in a session of its own.
#include "ext/new_owner.h"

#include <dlfcn.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "base/log.h"
#include "base/posix_env.h"
#include "base/spawn.h"
#include "ext/ask.h"

namespace ext {
namespace {

constexpr long kLookAgainNs = 20'000'000;
constexpr base::Micros kStartAgain =
    2 * base::kSecond;  // the first one may have lost the race for the directory, and its winner have died
const int kHere = 0;

// A relative data_dir may depend on a current directory that the host has left since, so the directory is named.
base::Status start(const std::string& program, const std::string& config, const std::string& data_dir) {
  const std::string script = "\"$0\" serve --while-used -c \"$1\" --data-dir \"$2\" </dev/null >/dev/null 2>&1 &";
  HQL_ASSIGN(child, base::spawn({.words = {"/bin/sh", "-c", script, program, config, data_dir}, .own_session = true}));
  while (::waitpid(child, nullptr, 0) < 0 && errno == EINTR) continue;
  return {};
}

}  // namespace

std::string find_program() {
  if (const char* const given = ::getenv("HQL_BIN")) return given;
  Dl_info info{};
  if (::dladdr(&kHere, &info) == 0 || info.dli_fname == nullptr) return {};
  const std::string library = info.dli_fname;
  const std::string folder = library.substr(0, library.rfind('/') + 1);
  for (const char* const place : {"hiqlite", "../bin/hiqlite", "../../bin/hiqlite", "../../../bin/hiqlite"})
    if (::access((folder + place).c_str(), X_OK) == 0) return folder + place;
  return {};
}

base::Status find_new_owner(const std::string& data_dir, const std::string& config, base::Micros deadline) {
  const auto now = [] { return base::posix_env().now(); };
  const std::string program = config.empty() ? std::string() : find_program();
  const std::string starts = "the owner of " + data_dir + " has gone; starting " + program + " serve";
  base::Micros start_at = now();
  while (now() < deadline) {
    if (ask(data_dir, {Op::kStatus}, 0)) return {};
    if (!program.empty() && now() >= start_at) {
      base::log_info(starts);
      HQL_TRY(start(program, config, data_dir));
      start_at = now() + kStartAgain;
    }
    const timespec pause{0, kLookAgainNs};
    ::nanosleep(&pause, nullptr);  // tidy: allow(sleep) another process cannot tell this one
  }
  return base::make_error(base::Code::kNotStarted, "the process that owned the node of " + data_dir +
                                                       " has gone, and no other one answers; start " +
                                                       "`hiqlite serve" + (config.empty() ? "" : " -c " + config) +
                                                       "`, then go on; nothing was written");
}

}  // namespace ext
