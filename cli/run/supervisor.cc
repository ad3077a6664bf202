// See supervisor.h.
#include "cli/run/supervisor.h"

#include <poll.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <utility>

#include "base/os/posix_env.h"
#include "cli/node_files.h"
#include "ext/preload/settings.h"

namespace cli {
namespace {

constexpr base::Micros kTick = 100 * base::kMillisecond;
constexpr base::Micros kQuickTick = 5 * base::kMillisecond;  // while the program waits for its start
constexpr base::Micros kAskEvery = 500 * base::kMillisecond;
constexpr base::Micros kPauseForFile = base::kMillisecond / 4;  // after a complete listing, which each drop causes
// A program that has dropped a database may delete the file next, and must find it. The launcher's turn comes with the next answer.
constexpr base::Micros kDropGrace = kAskEvery;
constexpr base::Micros kSayAfter = 2 * base::kSecond;
constexpr base::Micros kSayEvery = 30 * base::kSecond;
// A template that the program does not open is imported when nobody has written it for so long.
constexpr base::Micros kTemplateRest = 5 * base::kSecond;
constexpr base::Micros kTrialTime = 10 * base::kSecond;
constexpr base::Micros kRejoinWait = 3 * base::kSecond;  // a server may restart its node by itself (cli/serve/serve.cc)

}  // namespace

Supervisor::Supervisor(const Parsed& parsed, const node::Config& config, const std::string& data_dir,
                       const std::vector<MappedPath>& paths, Adopt adopt)
    : data_dir_(data_dir),
      paths_(paths),
      adopt_(std::move(adopt)),
      is_pod_(config.in_stateful_set()),
      restarts_(parsed.has("restart")),
      signals_(take_over_signals()),
      node_(parsed, data_dir, config.backup_restore),
      guard_(parsed, paths, data_dir, [this] { kill_descendants({node_.pid()}); }),
      resetter_(parsed, paths, data_dir, guard_, [this] { return pause_for_node(); }),
      distant_reads_(parsed, data_dir),
      asker_(base::ThreadLane::start("hql-ask")) {}

bool Supervisor::program_runs() const { return !running_.empty() && running_.front()->pid != 0; }

// Kubernetes would restart a removed pod, and that start would join again.
void Supervisor::watch_membership(const base::Status& answer) {
  if (answer || answer.error().code != base::Code::kSuperseded || is_pod_)
    superseded_since_ = 0;
  else if (superseded_since_ == 0)
    superseded_since_ = base::now();
  if (superseded_since_ == 0 || base::now() < superseded_since_ + kRejoinWait || ending_) return;
  fail(answer.error());
  if (::access((data_dir_ + "/end-of-life").c_str(), F_OK) != 0)
    ending_ = Ending{kRemovedExit};  // else the next start joins
}

void Supervisor::begin_trial() { trial_ends_at_ = base::now() + kTrialTime; }

void Supervisor::pause_before_restart(base::Micros time) {
  trial_ends_at_ = 0;
  kill_descendants({node_.pid()});
  for (const base::Micros end = base::now() + time; !ending_ && base::now() < end;) turn(kTick);
}

void Supervisor::update_guard(const base::Result<DatabaseListing>& listing) {
  watch_membership(listing ? base::ok() : listing.error());
  if (!listing) return check(guard_.check());
  if (!listing->names.empty()) empty_node_ = {};
  check(guard_.update(*listing, program_runs() ? kDropGrace : 0));
  cursor_ = listing->cursor;
  answer_ = nullptr;  // it is older
  const auto count = static_cast<base::Micros>(listing->is_complete ? listing->names.size() : 0);
  ask_at_ = base::now() + std::max(count * kPauseForFile, kAskEvery);
}

void Supervisor::fail(const base::Error& error) {
  const bool runs = program_runs();
  kill_descendants({node_.pid()});
  for (Child* const child : running_) child->pid = 0;
  const int code = report(error);
  if (!ending_) ending_ = Ending{code};
  if (runs) say("the program was killed");
}

void Supervisor::check(const base::Status& status) {
  if (!status && !ending_) fail(status.error());
}

std::shared_ptr<Supervisor::Answer> Supervisor::ask_node() {
  auto answer = std::make_shared<Answer>();
  asker_->post([this, answer, since = cursor_] { answer->set(list_databases(data_dir_, paths_, since)); });
  return answer;
}

void Supervisor::reap() {
  int status = 0;
  for (pid_t pid = ::waitpid(-1, &status, WNOHANG); pid > 0; pid = ::waitpid(-1, &status, WNOHANG)) {
    if (pid == node_.pid())
      if (const auto code = node_.ended(status)) ending_ = Ending{*code};
    for (Child* const child : running_) {
      if (pid != child->pid) continue;
      child->pid = 0;
      child->ending = child->watchdog ? child->watchdog->ending() : ending_of(status);
    }
  }
}

void Supervisor::take_signals() {
  for (signalfd_siginfo info{}; ::read(signals_.get(), &info, sizeof info) == sizeof info;) {
    const auto number = static_cast<int>(info.ssi_signo);
    if (number == SIGCHLD) reap();
    if (number == SIGCHLD || number == SIGPIPE) continue;
    const bool stops = number == SIGTERM || number == SIGINT || number == SIGQUIT;
    if (stops) stop_signal_ = number;
    if (stops) ready_check_.reach(ReadyCheck::Stage::kStopping);
    // The terminal signals a whole process group, and a shell waits for its child to end by that. An exclusive process has its own group.
    const bool of_terminal = info.ssi_code == SI_KERNEL && number != SIGHUP;
    const Child* const child = running_.empty() ? nullptr : running_.front();
    if (child != nullptr && child->pid != 0 && child->watchdog)
      child->watchdog->pass_signal(of_terminal ? -number : number);
    if (child != nullptr && child->pid != 0 && !child->watchdog && !of_terminal) ::kill(child->pid, number);
    if (stops && (child == nullptr || holds_program_)) ending_ = Ending{128 + number, number};
  }
}

// A node without data leaves its own cluster for an older one that lists it (node/cluster/older_cluster.h).
void Supervisor::check_same_node() {
  if (!empty_node_) return;
  const auto identity = read_identity(base::posix_env(), data_dir_ + "/id");
  if (!identity || identity->incarnation == empty_node_) return;
  check(base::make_error(
      base::Code::kSuperseded,
      "the program was started without a database, and its node now joins a cluster that may have one; "
      "start the launcher again"));
}

void Supervisor::turn_guard() {
  check_same_node();
  if (guard_.read_events()) update_guard(list_databases(data_dir_, paths_, cursor_));
  if (!ending_) check(resetter_.reset_deleted());
  if (answer_ == nullptr && base::now() >= ask_at_) answer_ = ask_node();
  const auto listing = answer_ != nullptr ? answer_->poll() : std::nullopt;
  if (!listing || ending_) return;
  answer_ = nullptr;
  ask_at_ = base::now() + kAskEvery;
  update_guard(*listing);
  guard_.report_reads(base::now() - kSayAfter, kSayEvery);
}

void Supervisor::turn(base::Micros patience, int notes_fd) {
  std::array<pollfd, 3> waiting{
      {{signals_.get(), POLLIN, 0}, {guards_ ? guard_.fd() : -1, POLLIN, 0}, {notes_fd, POLLIN, 0}}};
  ::poll(waiting.data(), waiting.size(), static_cast<int>(patience / base::kMillisecond));
  take_signals();
  if (!ending_) check(node_.tick());
  if (!ending_ && trial_ends_at_ != 0 && base::now() >= trial_ends_at_) node_.end_trial();
  if (!ending_ && guards_) turn_guard();
}

// A turn without the guard, whose step is waiting.
bool Supervisor::pause_for_node() {
  const bool guards = std::exchange(guards_, false);
  turn(kTick);
  guards_ = guards;
  return !ending_ && stop_signal_ == 0;
}

std::optional<Names> Supervisor::await_quorum(const Question& question) {
  base::Micros said_at = base::now();
  std::string said;
  for (turn(0); !ending_; turn(said.empty() ? kQuickTick : kTick)) {
    const auto answer = std::make_shared<base::Future<base::Result<Names>>>();  // shared with the thread
    asker_->post([this, answer, question] { answer->set(question ? question() : existing_of(data_dir_, paths_)); });
    auto existing = answer->poll_until(base::now() + kTick);
    for (; !existing && !ending_; existing = answer->poll_until(base::now() + kTick)) turn(0);
    if (ending_) break;
    const base::Code code = *existing ? base::Code::kInternal : existing->error().code;
    // Until its first answer the node may be starting, and nobody has the directory.
    if (code == base::Code::kPermission || code == base::Code::kDiverged) fail(existing->error());
    watch_membership(*existing ? base::ok() : existing->error());
    if (code != base::Code::kNotStarted && !ending_) check(node_.answered());
    if (*existing && !ending_) return **existing;
    if (ending_ || base::now() < said_at + (existing->error().message == said ? kSayEvery : kSayAfter)) continue;
    said = existing->error().message;
    said_at = base::now();
    const bool lacks_quorum = code == base::Code::kNoQuorum || code == base::Code::kWaitingForNodes;
    say((lacks_quorum ? "waiting for a quorum: " : "waiting: ") + said);
  }
  return std::nullopt;
}

void Supervisor::guard_paths(Names existing) {
  if (!guards_) check(resetter_.start(existing));
  if (ending_) return;
  if (!guards_ && existing.empty())
    if (const auto identity = read_identity(base::posix_env(), data_dir_ + "/id")) empty_node_ = identity->incarnation;
  guard_.make_all_due();
  update_guard(DatabaseListing{std::move(existing)});
  guards_ = true;
}

std::string Supervisor::make_folders() {
  const auto first = guard_.make_folders();
  if (!first) check(first.error());
  return first ? *first : "";
}

base::Status Supervisor::set_marks() {
  for (const MappedPath& mapped : paths_) HQL_TRY(marks_.emplace_back(data_dir_, mapped.mark()).set());
  return {};
}

void Supervisor::await_lock(const ClusterLock& lock, const std::string& waiting) {
  const base::Micros begin = base::now();
  for (bool has_said = false; !ending_ && !lock.is_lost() && !lock.is_held();) {
    if (base::now() - begin >= kSayAfter && !std::exchange(has_said, true)) say(waiting);
    turn(has_said ? 4 * kQuickTick : kQuickTick);
  }
}

void Supervisor::adopt(const MappedPath& mapped) {
  holds_program_ = true;
  if (!ending_) adopt_(mapped);
  holds_program_ = false;
  guard_.end_adoption(mapped);
}

// The process of a note may wait for its end.
void Supervisor::serve_program(base::Micros quiet_since) {
  for (Note& note : notes_.take()) {
    if (ending_ || !note.problem.empty()) continue;
    if (note.wait == WAIT_FOR_FOLDERS) make_folders();
    // The program may have dropped this database and deleted its file a moment ago.
    if (note.wait == WAIT_FOR_PATH && guard_.read_events()) update_guard(list_databases(data_dir_, paths_, cursor_));
    const auto mapped = file_at(paths_, note.path);
    if (mapped && *mapped && note.wait.empty() && node_.give_to(note.user, note.path)) {
      reap();  // the stop of the node has taken SIGCHLD
      holds_program_ = true;
      await_quorum();
      holds_program_ = false;
    }
    const auto adoptable = guard_.note_use(note.path);
    if (!adoptable) check(adoptable.error());
    if (adoptable && *adoptable) adopt(**adoptable);
    if (note.wait == WAIT_FOR_RESET && !ending_) check(resetter_.prepare_use(note.path));
    if (note.wait == WAIT_FOR_PATH && !ending_) check(guard_.make_folder_for(note.path));
    if (!note.wait.empty()) held_.push_back(std::move(note));
  }
  std::erase_if(held_, [this](const Note& note) { return ending_ || guard_.may_open(note.path); });
  for (const MappedPath& mapped : guard_.take_templates(quiet_since)) adopt(mapped);
}

// The watchdog ends the process in time. The launcher does that too, in case the watchdog is stopped or killed.
void Supervisor::wait_for(Child& child, const ClusterLock* lock) {
  const bool is_program = guards_ && running_.size() == 1;
  const auto time_left = [lock] { return lock != nullptr ? lock->time_left() - lock->timer().margins().kill : kTick; };
  while (child.pid != 0 && !ending_ && time_left() > 0) {
    const bool is_usable = lock == nullptr || lock->is_held();
    if (!is_usable) ::kill(child.pid, SIGCONT);  // the watchdog, whose SIGTERM is due
    if (is_program) ready_check_.set_process(is_usable ? ReadyCheck::Process::kRuns : ReadyCheck::Process::kAbsent);
    if (is_program) distant_reads_.tick(*asker_);
    turn(std::clamp<base::Micros>(time_left(), 0, kTick), is_program ? notes_.fd() : -1);
    if (is_program && !ending_) serve_program(base::now() - kTemplateRest);
  }
  if (is_program) ready_check_.set_process(ReadyCheck::Process::kAbsent);
  if (child.ending) return;
  if (running_.size() > 1 && !ending_)
    fail(base::make_error(base::Code::kNoQuorum, "no quorum confirms the lock of the import"));
  kill_descendants({node_.pid()});
  child.pid = 0;
  if (!ending_ && guards_ && lock != nullptr) say("the program was ended, because " + lock->why_ended());
}

// Judges what the program has done at its very end.
void Supervisor::look_again() {
  if (paths_.back().is_pattern())
    if (const auto existing = existing_of(data_dir_, paths_)) guard_paths(*existing);
  if (!ending_) turn_guard();
  if (!ending_) serve_program(base::now());
  while (!ending_ && guard_.awaits_copy()) turn(kTick);
  held_.clear();
  // The sqlite3 shell of another launcher reads the placeholder first, and excuses that later.
  while (!ending_ && guard_.awaits_excuse(base::now() - kSayAfter) &&
         std::any_of(marks_.begin(), marks_.end(), std::mem_fn(&server::Mark::is_shared)))
    turn(kTick);
  const base::Micros excused_until = base::now();
  if (!ending_) check(resetter_.finish());
  answer_ = nullptr;  // it may be older than a drop of that step
  guard_.report_reads(excused_until, 0);
  if (!ending_ && stop_signal_ == 0) distant_reads_.finish();
}

std::optional<Ending> Supervisor::run(const std::vector<std::string>& words,
                                      const std::vector<std::string>& environment, const ClusterLock* lock,
                                      std::optional<base::FileOwner> user, Process process) {
  Child child;
  const auto started = lock != nullptr ? child.watchdog.emplace().start(lock->timer(), words, environment, user)
                                       : start_child(Role::kProgram, words, environment, user);
  if (!started) return ending_of(started.error());
  child.pid = *started;
  running_.push_back(&child);
  if (running_.size() == 1) resetter_.set_lock(lock);
  wait_for(child, lock);
  // The program's file locks have ended with the mount.
  if (const int signal = child.ending ? child.ending->signal : 0;
      process == Process::kMount && signal != 0 && !is_passed_on(signal)) {
    kill_descendants({node_.pid()});
    say("hql-mount, which serves the mount, has died by signal " + std::to_string(signal) +
        ", so the program was killed");
  }
  if (child.ending && guards_ && running_.size() == 1) look_again();
  running_.pop_back();
  if (running_.empty()) resetter_.set_lock(nullptr);
  if (!child.ending && stop_signal_ != 0 && !ending_) ending_ = Ending{128 + stop_signal_, stop_signal_};
  if (ending_) return std::nullopt;
  const bool restarts = restarts_ && child.ending && child.ending->code != 0 && stop_signal_ == 0;
  if (!restarts && lock == nullptr && running_.empty() && node_.pid() != 0 && own_children().size() > 1)
    say(child.ending && child.ending->signal == SIGKILL
            ? "the program was killed. The node of its other processes stops now"
            : "the program has left processes behind, and their node stops now; keep the program in the foreground");
  return child.ending;
}

}  // namespace cli
