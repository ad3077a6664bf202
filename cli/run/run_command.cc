// hiqlite run: the steps from the command line to the end of the program (ARCHITECTURE 9, "Unmodified programs").
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "base/text/quoting.h"
#include "cli/check/check.h"
#include "cli/command.h"
#include "cli/host.h"
#include "cli/join/join_by_token.h"
#include "cli/join/node_place.h"
#include "cli/mount/mounting.h"
#include "cli/run/adoption.h"
#include "cli/run/database_listing.h"
#include "cli/run/pending_imports.h"
#include "cli/run/preloading.h"
#include "cli/run/program_file.h"
#include "cli/run/supervisor.h"
#include "cli/serve/systemd_unit.h"
#include "ext/preload/launch_state.h"
#include "ext/preload/settings.h"
#include "server/start/data_dir_lock.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/placeholder.h"
#include "vfs/pipeline_mode.h"
#include "vfs/process/launcher_fence.h"
#include "vfs/read_level.h"

namespace cli {
namespace {

using vfs::kInitLock;

constexpr char kSingletonLock[] = "hiqlite-run/singleton/";
constexpr int kFilesInProgress = 20;
constexpr std::size_t kSingletonNameMax = 64;
constexpr char kInitWait[] = "waiting for the --init or --import of another launcher";
// A lease outlasts an election, a restart of the node, and a brief fault with TCP's retransmissions.
// That of --singleton leaves time for both an election and the next start within 6 s.
constexpr long kSingletonLeaseMs = 5000;
constexpr long kInitLeaseMs = 6000;
constexpr int kElectionsInLease = 6;
// Beside nodes that run already, nothing tells of a launcher that starts a moment later.
constexpr base::Micros kOtherImportsWait = 5 * base::kSecond;
constexpr base::Micros kRestartPauseMin = base::kSecond;
constexpr base::Micros kRestartPauseMax = 16 * base::kSecond;
constexpr long kLeaseMsMin = 1000;
constexpr long kLeaseMsMax = 600'000;

base::Micros lease_of(const node::Config& config, long wanted_ms) {
  return std::clamp(long{kElectionsInLease} * config.election_timeout_ms, wanted_ms, kLeaseMsMax) * base::kMillisecond;
}

bool is_plain_file(const MappedPath& mapped) { return vfs::look_at(mapped.path) == vfs::AtPath::kOther; }

class Launch {
 public:
  Launch(const Parsed& parsed, const node::Config& config, std::string data_dir, const std::vector<MappedPath>& paths,
         std::vector<vfs::Mapping> mappings, const Preloading& preloading, std::optional<MountSettings> mount)
      : parsed_(parsed),
        data_dir_(std::move(data_dir)),
        singleton_lease_(parsed.has("lease-ms")
                             ? parsed.number("lease-ms", 0, kLeaseMsMin, kLeaseMsMax) * base::kMillisecond
                             : lease_of(config, kSingletonLeaseMs)),
        init_lease_(std::max(lease_of(config, kInitLeaseMs), singleton_lease_)),
        no_functions_(parsed.has("no-functions") || !config.sql_functions),
        paths_(paths),
        mappings_(std::move(mappings)),
        preloading_(preloading),
        mount_(std::move(mount)),
        supervisor_(parsed, config, data_dir_, paths, [this](const MappedPath& mapped) { import_files({mapped}); }) {}

  Ending run() {
    if (!succeeds(supervisor_.ready_check().start(parsed_, data_dir_))) return *supervisor_.ending();
    if (!prepare_paths()) return *supervisor_.ending();
    if (parsed_.has("init")) supervisor_.ready_check().reach(ReadyCheck::Stage::kInit);
    if (parsed_.has("init")) {
      const char* const fence_key = parsed_.has("init-exclusive") ? vfs::kExclusiveInitLock : kInitLock;
      const Ending ended = until_success("--init", [&] {
        return run_exclusive(kInitLock, fence_key, kInitWait, {"/bin/sh", "-c", parsed_.get("init")});
      });
      if (const int number = supervisor_.stop_signal(); number != 0) return {128 + number, number};
      if (ended.code != 0 && !supervisor_.ending())
        say("--init has failed with exit code " + std::to_string(ended.code) +
            "; what it has committed stays, and the program is not started");
      if (ended.code != 0) return ended;
      supervisor_.take_empty_backup();  // it was reported, and a migration that has succeeded is no reason to stay down
    }
    const Ending ended = until_success("the program", [this] { return run_program(); });
    if (ended.code != 0 || supervisor_.stop_signal() != 0 || !supervisor_.take_empty_backup()) return ended;
    say("the program has ended with 0, but a copy beside the database has no data; exit code 1");
    return Ending{kFailed};
  }

  // A stop of the launcher's own node that loses writes is no clean end, however the program has ended.
  Ending run_and_stop() {
    const Ending ended = run();
    supervisor_.ready_check().reach(ReadyCheck::Stage::kStopping);
    supervisor_.clear_marks();
    return supervisor_.stop_node() || (ended.code != 0 && supervisor_.stop_signal() == 0) ? ended : Ending{kFailed};
  }

 private:
  // With --restart the node runs on meanwhile. A singleton's lock is free during the pause, so a standby takes it.
  Ending until_success(const std::string& what, const std::function<Ending()>& attempt) {
    for (base::Micros pause = kRestartPauseMin;; pause = std::min(2 * pause, kRestartPauseMax)) {
      const base::Micros began = base::now();
      const Ending ended = attempt();
      const bool was_started = ended.code != 126 && ended.code != 127;  // as shells say it
      if (ended.code != 0 && was_started && !supervisor_.ending() && supervisor_.stop_signal() == 0)
        if (const std::string folder = supervisor_.make_folders(); !folder.empty())
          say((what + " has failed, and may have needed the folder ")
                  .append(folder)
                  .append(
                      " before its first open. It exists now; an installer that creates it needs it removed first"));
      if (const std::string folder = std::exchange(made_folder_, {}); mount_ && !folder.empty() && ended.code != 0 &&
                                                                      was_started && !supervisor_.ending() &&
                                                                      supervisor_.stop_signal() == 0)
        say(what + " has failed. " + advice_on_folder(folder));
      if (ended.code == 0 || !parsed_.has("restart") || supervisor_.ending() || supervisor_.stop_signal() != 0)
        return ended;
      if (base::now() - began > kRestartPauseMax) pause = kRestartPauseMin;
      say(what + " has ended " +
          (ended.signal != 0 ? "by signal " + std::to_string(ended.signal)
                             : "with exit code " + std::to_string(ended.code)) +
          "; it restarts in " + std::to_string(pause / base::kSecond) + " s, and the node runs on");
      supervisor_.pause_before_restart(pause);
      if (supervisor_.ending()) return *supervisor_.ending();
    }
  }

  Ending run_program() {
    supervisor_.begin_trial();
    supervisor_.ready_check().reach(ReadyCheck::Stage::kProgram);
    const std::string name = parsed_.get("singleton");
    if (!name.empty())
      return run_exclusive(kSingletonLock + name, kSingletonLock + name,
                           "standing by: " + name +
                               " runs elsewhere, or its last lease has not ended, or there is no quorum. Each election "
                               "restarts that lease",
                           parsed_.words);
    const std::optional<Ending> ended = run_reached(parsed_.words, nullptr);
    return ended ? *ended : *supervisor_.ending();
  }

  // The mount leaves the placeholder of a new database to the guard.
  std::optional<Ending> run_reached(const std::vector<std::string>& words, const ClusterLock* lock) {
    if (!mount_) return supervisor_.run(words, environment(lock), lock);
    MountSettings settings = *mount_;
    settings.has_lock = lock != nullptr;
    settings.is_init = runs_init_;
    settings.program = words;
    const std::optional<Ending> ended =
        supervisor_.run(settings.command(), environment(lock), lock, std::nullopt, Supervisor::Process::kMount);
    const auto is_reserved = [](const MappedPath& mapped) {
      return vfs::look_at(mapped.path) == vfs::AtPath::kReserved;
    };
    if (ended && std::any_of(paths_.begin(), paths_.end(), is_reserved))
      if (const auto existing = existing_of(data_dir_, paths_)) supervisor_.guard_paths(*existing);
    return supervisor_.ending() ? std::nullopt : ended;
  }

  // Every commit of a process that runs under a lock counts only while that lock is held.
  std::vector<std::string> environment(const ClusterLock* lock) const {
    static_assert(std::string_view(HQL_RUN_FENCE) == vfs::kLauncherFenceVariable);
    std::vector<std::string> variables =
        mount_ ? preloading_.environment_without_library()
               : preloading_.environment(data_dir_, mappings_, supervisor_.notes_address());
    if (lock != nullptr) set_variable(variables, HQL_RUN_FENCE, vfs::launcher_fence_text(data_dir_, lock->fence()));
    if (no_functions_) set_variable(variables, HQL_RUN_NO_FUNCTIONS, "1");
    if (parsed_.has("reader-functions")) set_variable(variables, HQL_READER_FUNCTIONS, "1");
    return variables;
  }

  // False: the launcher must end.
  bool succeeds(const base::Status& status) {
    if (!status && !supervisor_.ending()) supervisor_.fail(status.error());
    return !supervisor_.ending();
  }

  // A service may take the node over at any time. So `step` runs again when a node answers, and must be repeatable.
  base::Status with_node(const std::function<base::Status()>& step) {
    using base::Code;
    constexpr std::array kPassing = {Code::kNotStarted, Code::kStopped,         Code::kUnknownOutcome,
                                     Code::kNoQuorum,   Code::kWaitingForNodes, Code::kTimeout};
    for (;;) {
      base::Status status = step();
      if (status || std::find(kPassing.begin(), kPassing.end(), status.error().code) == kPassing.end() || !await_node())
        return status;
    }
  }

  // Waits for no import. Nothing: the launcher must end.
  std::optional<Names> await_node() {
    return supervisor_.await_quorum(
        [data_dir = data_dir_, paths = paths_] { return existing_of(data_dir, paths, vfs::Purpose::kImport); });
  }

  // A connection of the launcher itself. Null: it must end.
  base::Connection attach() {
    auto host = open_attached_host(data_dir_);
    if (host) return std::move(*host);
    supervisor_.fail(host.error());
    return nullptr;
  }

  // Null: the launcher must end.
  std::unique_ptr<ClusterLock> take_lock(const std::string& key, const std::string& fence_key,
                                         const std::string& waiting) {
    while (!supervisor_.ending()) {
      auto lock =
          std::make_unique<ClusterLock>(data_dir_, key, fence_key, key == kInitLock ? init_lease_ : singleton_lease_);
      supervisor_.await_lock(*lock, waiting);
      if (!supervisor_.ending() && !lock->is_lost()) return lock;
    }
    return nullptr;
  }

  // False: the launcher must end.
  bool members_obey_holds() {
    const auto older = supervisor_.await_quorum([data_dir = data_dir_] { return members_without_holds(data_dir); });
    if (!older || older->empty()) return older.has_value();
    return succeeds(base::make_error(base::Code::kRefused,
                                     "--init-exclusive: " + *older->begin() +
                                         " runs an earlier release, whose writers would not wait; upgrade every node "
                                         "first, or leave the option out. --init was not run"));
  }

  // The process starts again if its lock was lost.
  Ending run_exclusive(const std::string& key, const std::string& fence_key, const std::string& waiting,
                       const std::vector<std::string>& words) {
    if (fence_key != key && !members_obey_holds()) return *supervisor_.ending();
    while (const auto lock = take_lock(key, fence_key, waiting)) {
      // The holder before may have created a database.
      if (const auto existing = supervisor_.await_quorum()) supervisor_.guard_paths(*existing);
      if (supervisor_.ending()) break;
      if (!lock->is_held()) continue;
      runs_init_ = key == kInitLock;
      const auto ended = run_reached(words, lock.get());
      runs_init_ = false;
      if (ended) return *ended;
    }
    return *supervisor_.ending();
  }

  base::Status run_import(const MappedPath& mapped, const ClusterLock* lock) {
    // Standard output is the program's.
    std::vector<std::string> words = {own_program(), "import", "--quiet",    "--db",    mapped.name,
                                      "--format",    "sqlite", "--data-dir", data_dir_, mapped.place()};
    if (parsed_.has("config")) words.insert(words.end(), {"-c", parsed_.get("config")});
    say("importing " + mapped.given + " into the database " + mapped.name);
    const auto ended = supervisor_.run(words, own_environment(), lock, user_for_root(data_dir_));
    if (ended && ended->code == 0) return {};
    if (ended ? ended->signal != 0 : lock != nullptr)
      return base::make_error(
          base::Code::kUnknownOutcome,
          "the import of " + mapped.given + " was ended" +
              (ended ? " by signal " + std::to_string(ended->signal) : ", because " + lock->why_ended()) +
              ". The file stays where it is; start the launcher again");
    return base::make_error(
        base::Code::kExists,
        mapped.given + " stays where it is, and the program cannot use it. If the database " + mapped.name +
            " already has the data that you want, move the file away. To replace its data, first run: hiqlite import" +
            config_option(parsed_) + " --db " + mapped.name + " --replace " + base::shell_word(mapped.given) +
            ", and then move the file away");
  }

  // The command of --init has the lock already.
  bool import_files(const std::vector<MappedPath>& files) {
    if (!parsed_.has("import") || std::none_of(files.begin(), files.end(), is_plain_file)) return true;
    const auto lock = runs_init_ ? nullptr : take_lock(kInitLock, kInitLock, kInitWait);
    const base::Connection host = runs_init_ || lock != nullptr ? attach() : nullptr;
    const auto count = std::count_if(files.begin(), files.end(), is_plain_file);
    std::ptrdiff_t done = 0;
    return host != nullptr && std::all_of(files.begin(), files.end(), [&](const MappedPath& mapped) {
             if (is_plain_file(mapped) && ++done % kFilesInProgress == 0)
               say("file " + std::to_string(done) + " of " + std::to_string(count));
             return succeeds(adopt(
                 host.get(), mapped, data_dir_, [&] { return run_import(mapped, lock.get()); },
                 [this](const auto& step) { return with_node(step); }));
           });
  }

  // A file that is refused must not keep the other nodes waiting.
  bool announce(const std::vector<MappedPath>& files, const Names& existing) {
    const base::Connection host = attach();
    Names absent;
    for (const MappedPath& mapped : files) {
      const bool exists = existing.contains(mapped.name);
      const auto check = [&]() -> base::Status {
        HQL_TRY(check_placeholder(parsed_, mapped, data_dir_, exists));
        return check_not_dropped(parsed_, host.get(), mapped, data_dir_);
      };
      if (host == nullptr || !succeeds(with_node(check))) return false;
      if (!exists) absent.insert(mapped.name);
    }
    const auto announced = supervisor_.await_quorum([data_dir = data_dir_, absent]() -> base::Result<Names> {
      HQL_TRY(announce_imports(data_dir, absent));
      return absent;
    });
    return announced.has_value();
  }

  // The mark is there before the node starts (pending_imports.h).
  bool import_at_start() {
    auto files = files_of(paths_, {});
    if (!files) return succeeds(files.error());
    std::erase_if(*files, [](const MappedPath& mapped) { return !is_plain_file(mapped); });
    if (files->empty()) return true;
    server::Mark importer(data_dir_, server::kImporters);
    // The first files of a sidecar's directory decide whose it is.
    const bool awaits_directory =
        parsed_.has("attach") && ::access((data_dir_ + "/" + server::kOwner).c_str(), F_OK) != 0;
    if (!awaits_directory && !(succeeds(server::make_data_dir(data_dir_)) && succeeds(importer.set()))) return false;
    const auto existing = await_node();
    if (!existing || !announce(*files, *existing)) return false;
    importer.clear();
    return import_files(*files);
  }

  // In the middle of a deployment, another launcher would take a placeholder from this one for the proof of a deletion.
  void await_copies(const std::vector<MappedPath>& files, const Names& existing) const {
    constexpr int kLookEveryMs = 10;
    const base::Micros end = base::now() + vfs::kCopyWaitMax;
    for (const MappedPath& mapped : files)
      while (existing.contains(mapped.name) && vfs::is_incomplete(mapped.path) && base::now() < end &&
             server::is_marked(data_dir_, mapped.mark()) &&
             vfs::PathRecord(data_dir_).has_path(mapped.name, mapped.place()))
        ::poll(nullptr, 0, kLookEveryMs);
  }

  bool prepare_paths() {
    const StartRules rules{!parsed_.has("no-create"), parsed_.has("import") ? base::now() + kOtherImportsWait : 0};
    if (parsed_.has("import") && !import_at_start()) return false;
    const auto existing = supervisor_.await_quorum(
        [data_dir = data_dir_, paths = paths_, rules] { return ready_to_start(data_dir, paths, rules); });
    if (!existing) return false;
    const auto files = files_of(paths_, *existing);
    if (!files) return succeeds(files.error());
    if (!parsed_.has("allow-reset")) await_copies(*files, *existing);
    if (!succeeds(supervisor_.set_marks())) return false;
    for (const MappedPath& mapped : *files)
      if (!succeeds(with_node(
              [&] { return check_placeholder(parsed_, mapped, data_dir_, existing->contains(mapped.name)); })))
        return false;
    if (!succeeds(renew_copies(parsed_, *files, *existing, data_dir_))) return false;
    for (const MappedPath& mapped : *files)
      if (parsed_.has("import") && !mapped.is_member && existing->count(mapped.name) == 0 &&
          vfs::look_at(mapped.path) == vfs::AtPath::kNothing)
        say("there is no file " + mapped.given + " to import; the database " + mapped.name + " begins empty" +
            (mount_ ? ". The program cannot copy a template to the mount; put that file there before the start"
                    : ", unless the program copies a template there") +
            ". To wait for the file of another machine, give --no-create");
    supervisor_.guard_paths(*existing);
    // The mount needs a file to cover, and a template is copied before any open.
    if (!supervisor_.ending() && (mount_ || parsed_.has("import"))) made_folder_ = supervisor_.make_folders();
    return !supervisor_.ending();
  }

  const Parsed& parsed_;
  const std::string data_dir_;
  const base::Micros singleton_lease_;
  const base::Micros init_lease_;
  const bool no_functions_;
  const std::vector<MappedPath>& paths_;
  const std::vector<vfs::Mapping> mappings_;
  const Preloading& preloading_;
  const std::optional<MountSettings> mount_;  // nothing: the library is preloaded
  bool runs_init_ = false;
  std::string made_folder_;  // in advance
  Supervisor supervisor_;
};

base::Result<std::vector<vfs::Mapping>> mappings_of(const Parsed& parsed, const std::vector<MappedPath>& paths) {
  std::vector<vfs::Mapping> mappings;
  for (const MappedPath& mapped : paths) {
    vfs::Mapping mapping{
        mapped.path, mapped.name, true, {{"consistency", parsed.get("consistency", "current")}}, mapped.pattern};
    // The library knows when a driver would miss a full disk.
    mapping.parameters["lost_write"] = parsed.get("lost-write") == "error" ? "error" : "exit";
    if (parsed.has("no-create") && !mapped.is_pattern()) mapping.parameters["hql_no_create"] = "1";
    if (parsed.has("pipeline")) mapping.parameters["pipeline"] = parsed.get("pipeline");
    mappings.push_back(std::move(mapping));
  }
  if (parsed.has("no-create") && !paths.empty() && paths.front().is_pattern())
    return base::make_error(base::Code::kArgument, "--no-create is for single files, and " + paths.front().given +
                                                       " is a pattern; add --db for the file to wait for");
  if (const std::string level = parsed.get("consistency", "current"); !vfs::parse_read_level(level))
    return base::make_error(base::Code::kArgument, "--consistency \"" + level + "\": expected " + vfs::kReadLevelNames);
  if (parsed.has("pipeline") && !vfs::parse_pipeline_mode(parsed.get("pipeline")))
    return base::make_error(base::Code::kArgument,
                            "--pipeline \"" + parsed.get("pipeline") + "\": expected safe, full or off");
  if (const std::string action = parsed.get("lost-write", "exit");
      action != "exit" && action != "strict" && action != "error")
    return base::make_error(base::Code::kArgument,
                            "--lost-write \"" + action + "\": expected exit or error, or strict");
  return mappings;
}

std::string wrong_usage(const Parsed& parsed) {
  if (parsed.words.empty()) return "PROGRAM is missing: put it behind --";
  for (const char* const option : {"init", "singleton"}) {
    if (parsed.every.count(option) > 1) return "--" + std::string(option) + " is given twice";
    if (parsed.has(option) && parsed.get(option).empty()) return "--" + std::string(option) + " is empty";
  }
  if (parsed.has("init-exclusive") && !parsed.has("init")) return "--init-exclusive is for --init: add --init COMMAND";
  if (parsed.get("singleton").size() > kSingletonNameMax) return "--singleton: NAME is longer than 64 bytes";
  if (parsed.has("lease-ms") && !parsed.has("singleton") && !parsed.has("init") && !parsed.has("import"))
    return "--lease-ms is for --singleton, --init and --import";
  static_cast<void>(parsed.number("lease-ms", 0, kLeaseMsMin, kLeaseMsMax));  // exits if it is wrong
  return ReadyCheck::wrong_usage(parsed);
}

// A typing error must neither add a member nor be repeated for ever. But --init may create the program.
base::Status check_program_exists(const Parsed& parsed) {
  const std::string& program = parsed.words.front();
  const bool lasts = has_token(parsed) || parsed.has("restart") || parsed.has("install-service");
  if (!lasts || parsed.has("init") || ::access(find_in_path(program).c_str(), F_OK) == 0) return {};
  return base::make_error(base::Code::kNotFound, "cannot run " + program + ": " + base::errno_text(ENOENT));
}

base::Result<Ending> launch(const Parsed& parsed, const std::vector<MappedPath>& paths,
                            const std::vector<vfs::Mapping>& mappings) {
  HQL_ASSIGN(way, choose_way(parsed, paths));
  const bool mounts = way != Way::kPreloading;
  HQL_TRY(find_node_place(parsed));
  HQL_ASSIGN(config, load_config(parsed));
  std::error_code error;
  const std::string data_dir =
      std::filesystem::weakly_canonical(std::filesystem::absolute(config.data_dir, error), error).string();
  if (error)
    return base::make_error(base::Code::kPermission, "data_dir \"" + config.data_dir + "\": " + error.message());
  for (const MappedPath& mapped : paths)
    if (const auto own = file_at({mapped}, data_dir + "/db/" + config.filename_db);
        is_below(mapped.place(), data_dir + "/db") || !own || *own)
      return base::make_error(base::Code::kArgument,
                              "--db " + mapped.given + " is a file of the node; give the path that the program opens");
  HQL_ASSIGN(files, files_of(paths, {}));
  for (const MappedPath& mapped : files) HQL_TRY(check_file(parsed, mapped));
  warn_of_embedded_node(parsed, config);
  Preloading preloading;
  if (!mounts) HQL_TRY(preloading.find_library());
  HQL_TRY(preloading.protect_node(parsed, config, data_dir));
  const auto mount = mounts ? std::optional(MountSettings::of(parsed, config, data_dir, paths)) : std::nullopt;
  return Launch(parsed, config, data_dir, paths, mappings, preloading, mount).run_and_stop();
}

}  // namespace

int run_run(const Parsed& parsed) {
  const auto paths = parsed.has("check") && !parsed.has("db") ? std::vector<MappedPath>() : mapped_paths(parsed);
  const auto mappings = paths ? mappings_of(parsed, *paths) : paths.error();
  if (!mappings) return usage_error(*parsed.command, mappings.error().message);
  if (const std::string wrong = wrong_usage(parsed); !wrong.empty()) return usage_error(*parsed.command, wrong);
  if (parsed.has("check")) return check_program(parsed, *paths, *mappings);
  if (const base::Status found = check_program_exists(parsed); !found) return ending_of(found.error()).code;
  if (parsed.has("install-service") || parsed.has("service-user")) return install_service(parsed);
  const auto ending = launch(parsed, *paths, *mappings);
  return ending ? end_like(*ending) : report(ending.error());
}

}  // namespace cli
