// See claim.h.
#include "cli/serve/claim.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <optional>
#include <utility>

#include "base/os/posix_env.h"
#include "cli/command_words.h"
#include "cli/process_ids.h"
#include "cli/run/descriptor.h"
#include "net/client_socket.h"
#include "server/start/data_dir_lock.h"

namespace cli {
namespace {

using server::Holder;
using Step = server::Ownership::Step;

constexpr long kClaimLookMs = 20;
constexpr long kHoldLookMs = 200;
constexpr base::Micros kClaimSayAfter = 3 * base::kSecond;

// "pid 7, node 1"
std::string lock_text(const std::string& data_dir) {
  std::string text;
  std::ifstream file(data_dir + "/" + server::kOwner);
  std::getline(file, text);
  return text;
}

// Nothing: the lock is free.
std::optional<std::int64_t> lock_length(const std::string& data_dir) {
  const Descriptor file(::open((data_dir + "/" + server::kOwner).c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
  struct flock lock {};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  if (::fcntl(file.get(), F_OFD_GETLK, &lock) != 0 || lock.l_type == F_UNLCK) return std::nullopt;
  return lock.l_len;
}

// The id in the lock is of the holder's PID namespace. Nothing: it does not answer. 0: it has no id here.
std::optional<int> pid_of_holder(const std::string& data_dir) {
  const auto connection = net::ClientSocket::open_local(data_dir + "/sock", base::now() + base::kSecond);
  const auto pid = connection ? (*connection)->peer_process() : connection.error();
  return pid ? std::optional(*pid) : std::nullopt;
}

Holder holder_of_earlier_release(int pid) {
  if (pid <= 0 || process_ids("self").size() != 1) return Holder::kUnknown;  // /proc cannot say what it is
  const std::vector<std::string> words = words_in_proc(std::to_string(pid));
  if (words.empty()) return Holder::kUnknown;
  return std::find(words.begin(), words.end(), "--while-used") != words.end() ? Holder::kOlderReplacement
                                                                              : Holder::kLasting;
}

// `pid`: as Claim::holder_pid_.
base::Error refusal_for(const std::string& data_dir, int pid) {
  std::string holder = lock_text(data_dir);
  const std::size_t end = std::min(holder.find(','), holder.size());
  if (pid == 0) holder.insert(end, " of another container (PID namespace)");
  if (pid > 0) holder.replace(0, end, "pid " + std::to_string(pid));
  std::error_code ignored;
  return base::make_error(base::Code::kOwned,
                          "data_dir \"" + std::filesystem::canonical(data_dir, ignored).string() + "\" is used by " +
                              holder + "; that process must end first, and another node needs its own data_dir");
}

}  // namespace

Claim::Claim(server::Claimant claimant, std::string data_dir, const sigset_t& signals)
    : claimant_(claimant),
      data_dir_(std::move(data_dir)),
      signals_(signals),
      rule_(claimant),
      mark_(data_dir_, server::kServer) {}

bool Claim::is_signalled(long wait_ms) const {
  const timespec pause{0, wait_ms * 1'000'000};
  return ::sigtimedwait(&signals_, nullptr, &pause) > 0;
}

// Before the first start the directory is the user's, so a service sets its mark only beside a lock.
Step Claim::next_step() {
  server::OwnershipLook look{.time = base::now()};
  if (claimant_ == server::Claimant::kReplacement)
    look.service_wants = server::is_marked(data_dir_, server::kServer);
  else if (!mark_.is_set() && lock_text(data_dir_).starts_with("pid "))
    static_cast<void>(mark_.set());  // without it a replacement stays, and the wait says so
  if (const auto length = is_running_ ? std::nullopt : lock_length(data_dir_)) {
    holder_pid_ = length == server::kTemporaryLockLength ? -1 : pid_of_holder(data_dir_).value_or(-1);
    look.holder = length == server::kTemporaryLockLength ? Holder::kTemporary
                  : length == server::kLastingLockLength ? Holder::kLasting
                                                         : holder_of_earlier_release(holder_pid_);
  }
  return rule_.next(look);
}

base::Result<bool> Claim::acquire(const std::function<base::Status()>& start) {
  const base::Micros began = base::now();
  for (bool has_said = false; true;) {
    const Step step = next_step();
    if (step == Step::kLeave) return false;
    if (step == Step::kSignal) ::kill(holder_pid_, SIGTERM);
    if (step == Step::kRefuse) return refusal_for(data_dir_, holder_pid_);
    if (step == Step::kStart) {
      const base::Status started = start();
      if (started) break;
      if (started.error().code != base::Code::kOwned || !server::is_marked(data_dir_, server::kOwner))
        return started.error();
    }
    if (base::now() > began + kClaimSayAfter && !std::exchange(has_said, true))
      tell_user("waiting for the end of " + lock_text(data_dir_) + ", which runs the node of " + data_dir_);
    if (is_signalled(kClaimLookMs)) return false;
  }
  is_running_ = true;
  rule_.started();
  if (claimant_ == server::Claimant::kService) static_cast<void>(mark_.set());
  return true;
}

bool Claim::hold() {
  for (long waited_ms = 0; waited_ms < 1000; waited_ms += kHoldLookMs)
    if (is_signalled(kHoldLookMs) || next_step() != Step::kRun) return false;
  return true;
}

}  // namespace cli
