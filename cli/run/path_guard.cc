// See path_guard.h.
#include "cli/run/path_guard.h"

#include <sys/inotify.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/os/posix_env.h"
#include "cli/run/child.h"
#include "cli/run/preloading.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

using vfs::AtPath;

constexpr std::uint32_t kEvents = IN_OPEN | IN_ATTRIB | IN_CREATE | IN_MODIFY | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO;

}  // namespace

PathGuard::PathGuard(const std::vector<MappedPath>& paths, std::string data_dir, std::string options)
    : data_dir_(std::move(data_dir)), options_(std::move(options)), fd_(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {
  for (const MappedPath& mapped : paths) guarded_.push_back({mapped});
}

PathGuard::~PathGuard() {
  if (fd_ >= 0) ::close(fd_);
}

base::Status PathGuard::follow(Guarded& guarded) const {
  const std::string place = guarded.mapped.place();
  if (place == guarded.place) return {};
  const std::string folder = std::filesystem::path(place).parent_path().string();
  std::error_code error;
  if (!guarded.place.empty() && !std::filesystem::exists(folder, error)) return {};  // a link is being switched
  std::filesystem::create_directories(folder, error);
  if (error) return base::make_error(base::Code::kPermission, "cannot create " + folder + ": " + error.message());
  guarded = {guarded.mapped, place, ::inotify_add_watch(fd_, folder.c_str(), kEvents)};
  if (guarded.watch < 0)
    say("cannot watch " + folder + " (fs.inotify.max_user_instances, max_user_watches); " + guarded.mapped.given +
        " is checked only twice a second");
  return {};
}

base::Status PathGuard::update(const std::set<std::string>& existing) {
  for (Guarded& guarded : guarded_) {
    HQL_TRY(follow(guarded));
    const std::string& name = guarded.mapped.name;
    const bool existed = guarded.exists;
    guarded.exists = existed && existing.count(name) != 0;
    HQL_TRY(check_one(guarded));
    const AtPath found = vfs::look_at(guarded.place);
    if (existed && !guarded.exists && found == AtPath::kPlaceholder) {
      say("the database " + name + " was dropped; removing " + guarded.mapped.given);
      ::unlink(guarded.place.c_str());
    }
    if (guarded.exists || (existing.count(name) == 0 && found != AtPath::kEmpty)) continue;
    guarded.exists = existing.count(name) != 0;
    vfs::PathRecord(data_dir_).add_path(name, guarded.place);
    HQL_TRY(vfs::put_placeholder(guarded.place, guarded.exists ? AtPath::kPlaceholder : AtPath::kReserved, name,
                                 data_dir_));
  }
  return {};
}

void PathGuard::note_event(int watch, std::uint32_t mask, const std::string& file) {
  for (Guarded& guarded : guarded_) {
    const std::string own = guarded.place.substr(guarded.place.rfind('/') + 1);
    if (guarded.watch != watch) continue;
    if ((mask & IN_CREATE) != 0 && (file == own + "-journal" || file == own + "-wal")) guarded.had_journal = true;
    if ((mask & IN_ATTRIB) != 0 && file == own) guarded.opened_at = 0;
    if ((mask & IN_OPEN) == 0 || file != own || guarded.opened_at != 0) continue;
    const AtPath found = vfs::look_at(guarded.place);
    if (found == AtPath::kPlaceholder || found == AtPath::kReserved) guarded.opened_at = base::now();
  }
}

void PathGuard::report_opens(base::Micros until) {
  for (Guarded& guarded : guarded_) {
    if (guarded.opened_at == 0 || guarded.opened_at > until || std::exchange(guarded.was_reported, true)) continue;
    say(guarded.mapped.given +
        " was opened as a plain file, but it is only a placeholder. A copy of it is no backup: "
        "use `hiqlite export" +
        options_ + " --db " + guarded.mapped.name +
        " -o copy.db`. If a program says \"file is "
        "not a database\", its SQLite was not reached: it has no symbols, or LD_PRELOAD was removed. " +
        kReachRemedy);
  }
}

base::Status PathGuard::read_events() {
  alignas(inotify_event) std::array<char, 16384> buffer{};
  const ssize_t size = ::read(fd_, buffer.data(), buffer.size());
  for (ssize_t at = 0; at < size;) {
    const auto* const event = reinterpret_cast<const inotify_event*>(&buffer[static_cast<std::size_t>(at)]);
    if (event->len > 0) note_event(event->wd, event->mask, event->name);
    at += static_cast<ssize_t>(sizeof *event + event->len);
  }
  return check();
}

base::Status PathGuard::check_one(Guarded& guarded) const {
  const MappedPath& mapped = guarded.mapped;
  const AtPath found = vfs::look_at(guarded.place);
  if (found == AtPath::kOther || guarded.had_journal)
    return base::make_error(
        base::Code::kRefused,
        mapped.given +
            " has become a plain file, which is not replicated. It is kept: move it "
            "away, or adopt it with --import. Either it was put there, or the program's SQLite was not "
            "reached. " +
            kReachRemedy);
  if (!guarded.exists || (found != AtPath::kNothing && found != AtPath::kEmpty)) return {};
  if (mapped.place() != guarded.place) return {};  // the folder of a former release was removed
  std::error_code ignored;
  std::filesystem::create_directories(std::filesystem::path(guarded.place).parent_path(), ignored);
  static_cast<void>(vfs::put_placeholder(guarded.place, AtPath::kPlaceholder, mapped.name, data_dir_));
  return base::make_error(base::Code::kRefused, mapped.given + " was deleted, but the database " + mapped.name +
                                                    " still has all its data. To "
                                                    "delete that on all nodes: hiqlite exec" +
                                                    options_ + " \"SELECT hql_drop_database('" + mapped.name +
                                                    "')\"; to replace it: hiqlite import" + options_ + " --db " +
                                                    mapped.name + " --replace FILE");
}

base::Status PathGuard::check() {
  for (Guarded& guarded : guarded_)
    if (!guarded.place.empty()) HQL_TRY(check_one(guarded));
  return {};
}

}  // namespace cli
