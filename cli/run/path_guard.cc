// See path_guard.h.
#include "cli/run/path_guard.h"

#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <iterator>
#include <system_error>
#include <tuple>
#include <utility>

#include "base/file_names.h"
#include "base/os/posix_env.h"
#include "base/text/quoting.h"
#include "cli/run/child.h"
#include "vfs/mapped/original.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

using vfs::AtPath;

// With IN_CLOSE the system does not merge two opens into one event.
constexpr std::uint32_t kChanges = IN_MODIFY | IN_DELETE | IN_MOVE;
constexpr std::uint32_t kEvents = IN_OPEN | IN_CLOSE | IN_ATTRIB | IN_CREATE | kChanges;
constexpr int kReportsMax = 3;                  // `tar` reads all files of a pattern
constexpr std::size_t kFilesInTurn = 16;        // of each update, for what causes no event
constexpr std::size_t kFilesBetweenReads = 64;  // the events of new placeholders must not fill the system's queue
constexpr base::Micros kSearchPauseForFile =
    base::kMillisecond / 2;  // so searches take the same share of time at any number
constexpr char kCheckAdvice[] = "`hiqlite run --check -- PROGRAM` says why, and what to do";

// Root gives a new folder to the owner of its parent, so that a program with its own user can write there.
base::Status make_folder(const std::filesystem::path& folder) {
  std::error_code error;
  if (std::filesystem::exists(folder, error)) return {};
  HQL_TRY(make_folder(folder.parent_path()));
  const bool is_new = std::filesystem::create_directory(folder, error);
  if (error)
    return base::make_error(base::Code::kPermission, "cannot create " + folder.string() + ": " + error.message());
  const auto owner = is_new && ::geteuid() == 0 ? base::owner_of(folder.parent_path().string()) : std::nullopt;
  if (owner) std::ignore = ::lchown(folder.c_str(), owner->user, owner->group);
  return {};
}

// A program may create an empty journal to give it a mode. No SQLite writes one beside a placeholder, but a deployment may bring one.
bool is_journal_in_use(const std::string& journal, const std::string& place) {
  const AtPath found = vfs::look_at(place);
  return found == AtPath::kOther || (found != AtPath::kPlaceholder && vfs::look_at(journal) != AtPath::kEmpty);
}

// rsync writes `.app.db.XXXXXX`, and renames that file.
bool is_temporary_of(const std::filesystem::path& copy, const std::filesystem::path& place) {
  const std::string name = copy.filename();
  const std::string prefix = "." + place.filename().string() + ".";
  return name.starts_with(prefix) && name.size() == prefix.size() + std::string_view("XXXXXX").size();
}

}  // namespace

PathGuard::PathGuard(const Parsed& parsed, std::vector<MappedPath> paths, std::string data_dir,
                     std::function<void()> kill_program)
    : paths_(std::move(paths)),
      data_dir_(std::move(data_dir)),
      options_(config_option(parsed)),
      imports_(parsed.has("import")),
      allows_reset_(parsed.has("allow-reset")),
      kill_program_(std::move(kill_program)),
      events_(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {}

// --- which files are due --------------------------------------------------------------------------------------------------

void PathGuard::make_all_due() {
  for (const auto& [name, guarded] : guarded_) due_.insert(name);
  search_at_ = 0;
}

void PathGuard::make_next_due() {
  for (std::size_t left = std::min(kFilesInTurn, guarded_.size()); left > 0; --left) {
    const auto next = guarded_.upper_bound(last_in_turn_);
    last_in_turn_ = (next != guarded_.end() ? next : guarded_.begin())->first;
    due_.insert(last_in_turn_);
  }
}

void PathGuard::note_listing(const DatabaseListing& listing) {
  if (listing.is_complete) {
    std::set_symmetric_difference(existing_.begin(), existing_.end(), listing.names.begin(), listing.names.end(),
                                  std::inserter(due_, due_.end()));
    existing_ = listing.names;
    return;
  }
  for (const MappedPath& mapped : paths_)
    if (!mapped.is_pattern()) existing_.erase(mapped.name);
  existing_.insert(listing.names.begin(), listing.names.end());
  due_.insert(listing.names.begin(), listing.names.end());
}

// A deployment that switches a link or swaps folders moves all files, without an event for any of them.
void PathGuard::note_pattern_folders() {
  decltype(pattern_folders_) folders;
  for (const MappedPath& mapped : paths_)
    if (struct stat info{}; mapped.is_pattern() && ::stat(mapped.path.c_str(), &info) == 0)
      folders.emplace_back(mapped.place(), info.st_ino);
  if (std::exchange(pattern_folders_, folders) != folders) make_all_due();
}

// Returns the places that are new or due.
std::vector<std::string> PathGuard::search_folders(const MappedPath& pattern, base::Micros now) {
  std::vector<std::string> places = files_on_disk(pattern);
  std::erase_if(places, [&](const std::string& place) {
    Guarded* const guarded = guarded_at(place);
    if (guarded != nullptr) guarded->searched_at = now;
    return guarded != nullptr && !due_.contains(guarded->mapped.name);
  });
  return places;
}

std::vector<PathGuard::Guarded*> PathGuard::guarded_among(const Names& names) {
  std::vector<Guarded*> found;
  for (const std::string& name : names)
    if (const auto each = guarded_.find(name); each != guarded_.end()) found.push_back(&each->second);
  return found;
}

// A single file is always due. That of a pattern stays due while something about it is undecided or unreported.
void PathGuard::finish_check(Guarded& guarded) {
  watch_folder(guarded);
  if (!guarded.mapped.is_member || guarded.is_adopting || guarded.was_changed || guarded.has_new_folder ||
      left_missing_.contains(guarded.mapped.name) || guarded.dropped_at != 0 || guarded.gone_at != 0 ||
      guarded.exists != existing_.contains(guarded.mapped.name) ||
      (may_be_template(guarded) && vfs::look_at(guarded.place) == AtPath::kOther))
    due_.insert(guarded.mapped.name);
}

// --- which files are guarded ----------------------------------------------------------------------------------------------

// A watch stays with its folder when a deployment renames another one to that path.
void PathGuard::watch_folder(Guarded& guarded) {
  const std::string folder = std::filesystem::path(guarded.place).parent_path().string();
  const int watch = ::inotify_add_watch(events_.get(), folder.c_str(), kEvents);
  if (watch < 0 || watch == guarded.watch) return;
  guarded.has_new_folder = guarded.watch >= 0 && guarded.has_placeholder;
  if (const auto former = folders_.find(guarded.watch); former != folders_.end() && former->second == folder) {
    ::inotify_rm_watch(events_.get(), guarded.watch);
    folders_.erase(former);
  }
  folders_[watch] = folder;
  guarded.watch = watch;
  guarded.is_open = false;
  if (without_folder_.erase(guarded.mapped.name) == 0) return;
  guarded.has_placeholder = vfs::look_at(guarded.place) == AtPath::kPlaceholder;
  guarded.written_at = base::now();
  touched_.insert(guarded.mapped.name);
  due_.insert(guarded.mapped.name);
}

void PathGuard::watch_new_folders() {
  std::erase_if(without_folder_, [this](const std::string& name) { return !guarded_.contains(name); });
  for (Guarded* const guarded : guarded_among(without_folder_)) watch_folder(*guarded);
}

// A folder that has had the placeholder may be missing between two renames of a deployment.
base::Status PathGuard::make_folder_for(const std::string& place) {
  Guarded* const guarded = guarded_at(place);
  if (guarded == nullptr || guarded->has_placeholder) return {};
  HQL_TRY(check_links(guarded->mapped, data_dir_));
  HQL_TRY(make_folder(std::filesystem::path(place).parent_path()));
  watch_folder(*guarded);
  return {};
}

base::Result<std::string> PathGuard::make_folders() {
  std::string first;
  for (const MappedPath& mapped : paths_) {
    const std::filesystem::path place = mapped.place();
    const std::filesystem::path folder = mapped.is_pattern() ? place : place.parent_path();
    if (std::error_code missing; std::filesystem::exists(folder, missing)) continue;
    HQL_TRY(mapped.is_pattern() ? make_folder(folder) : make_folder_for(place));
    if (std::error_code missing; first.empty() && std::filesystem::exists(folder, missing)) first = folder;
  }
  return first;
}

// Adds the file to `marked` if it is new here and has its placeholder.
base::Status PathGuard::follow(const MappedPath& mapped, std::vector<Guarded*>& marked) {
  const std::string place = mapped.place();
  if (mapped.is_member && places_.contains(place)) return {};  // perhaps by an earlier pattern
  Guarded& guarded = guarded_.try_emplace(mapped.name, Guarded{mapped}).first->second;
  due_.insert(mapped.name);
  if (place == guarded.place) return {};
  const std::filesystem::path folder = std::filesystem::path(place).parent_path();
  std::error_code error;
  if (!guarded.place.empty() && !std::filesystem::exists(folder, error)) return {};  // a link is being switched
  HQL_TRY(check_links(mapped, data_dir_));
  places_.erase(guarded.place);
  places_[place] = mapped.name;
  guarded = {.mapped = mapped, .place = place, .was_used = guarded.was_used, .written_at = base::now()};
  const bool has_folder = std::filesystem::exists(folder, error);
  if (!has_folder) without_folder_.insert(mapped.name);
  watch_folder(guarded);
  if (has_folder && guarded.watch < 0 && !std::exchange(lacks_watch_, true))
    say("cannot watch " + folder.string() +
        (::access(folder.c_str(), R_OK) != 0 ? ", which this user may not read; "
                                             : " (fs.inotify.max_user_instances, max_user_watches); ") +
        mapped.given + " is checked at most twice a second, and a copy of its placeholder is not noticed");
  if (vfs::look_at(place) == AtPath::kPlaceholder) marked.push_back(&guarded);
  return {};
}

// The events from before the look at a placeholder are no changes of it.
base::Status PathGuard::follow_all(const std::vector<MappedPath>& files) {
  std::vector<Guarded*> marked;
  for (const MappedPath& mapped : files) HQL_TRY(follow(mapped, marked));
  read_events();
  for (Guarded* const guarded : marked) guarded->has_placeholder = true;
  return {};
}

base::Status PathGuard::follow_due() {
  Names existing;
  Names known;
  for (const std::string& name : due_) {
    if (existing_.contains(name)) existing.insert(name);
    if (guarded_.contains(name)) known.insert(name);
  }
  const base::Micros now = base::now();
  const bool searches = now >= search_at_;
  const auto find = [&](const MappedPath& pattern) {
    return searches ? search_folders(pattern, now) : std::vector<std::string>();
  };
  HQL_ASSIGN(files, files_of(paths_, existing, known, find));
  HQL_TRY(follow_all(files));
  if (!searches) return {};
  search_at_ = now + static_cast<base::Micros>(guarded_.size()) * kSearchPauseForFile;
  for (const auto& [name, guarded] : guarded_)
    if (guarded.searched_at != now || guarded.watch < 0 || has_lost_events_) due_.insert(name);
  has_lost_events_ = false;
  return {};
}

base::Status PathGuard::update(const DatabaseListing& listing, base::Micros drop_grace) {
  node_watch_ = ::inotify_add_watch(events_.get(), (data_dir_ + "/db").c_str(), NodeFileUse::kWatched | IN_MASK_ADD);
  note_listing(listing);
  note_pattern_folders();
  make_next_due();
  Names changed;
  for (const Guarded* const guarded : guarded_among(due_))
    if (guarded->was_changed) changed.insert(guarded->mapped.name);
  HQL_TRY(follow_due());
  std::size_t count = 0;
  for (Guarded* const guarded : guarded_among(std::exchange(due_, {}))) {
    if (++count % kFilesBetweenReads == 0) read_events();
    const std::string name = guarded->mapped.name;
    // A change that is newer than the listing waits for the next one.
    if (!guarded->is_adopting && (!guarded->was_changed || changed.contains(name))) {
      touched_.erase(name);
      HQL_TRY(update_one(*guarded, existing_.contains(name), drop_grace));
    }
    finish_check(*guarded);
    const bool is_unused = guarded->mapped.is_member && !guarded->exists && !guarded->is_adopting &&
                           !guarded->was_changed && vfs::look_at(guarded->place) == AtPath::kNothing;
    if (is_unused && places_.erase(guarded->place) != 0) guarded_.erase(name);
  }
  return {};
}

base::Status PathGuard::update_one(Guarded& guarded, bool exists, base::Micros drop_grace) {
  const std::string& name = guarded.mapped.name;
  if (awaits_reset(guarded)) return {};
  if (exists) guarded.dropped_at = 0;
  if ((guarded.exists || guarded.was_ever_changed) && !exists) {
    if (guarded.dropped_at == 0) guarded.dropped_at = base::now();
    if (base::now() < guarded.dropped_at + drop_grace && is_intact(guarded)) return {};
    left_missing_.erase(name);
    guarded = {
        .mapped = guarded.mapped, .place = guarded.place, .had_journal = guarded.had_journal, .watch = guarded.watch};
    if (vfs::look_at(guarded.place) == AtPath::kPlaceholder) {
      say("the database " + name + " was dropped; removing " + guarded.mapped.given);
      ::unlink(guarded.place.c_str());
    }
  }
  HQL_TRY(check_one(guarded));
  if (guarded.gone_at != 0) return {};
  const AtPath found = vfs::look_at(guarded.place);
  if (left_missing_.contains(name) && vfs::is_missing(found) && exists) {
    guarded.exists = true;
    return {};
  }
  if (left_missing_.erase(name) != 0) guarded.has_placeholder = found == AtPath::kPlaceholder;
  const bool is_template =
      may_be_template(guarded) && (found == AtPath::kOther || (found == AtPath::kEmpty && !exists));
  if (guarded.exists || is_template || (!exists && (found != AtPath::kEmpty || guarded.mapped.is_member))) return {};
  if (found == AtPath::kNothing) HQL_TRY(make_folder_for(guarded.place));
  guarded.exists = exists;
  if (!guarded.mapped.is_member || found != AtPath::kPlaceholder)
    vfs::PathRecord(data_dir_).add_path(name, guarded.place);
  return vfs::put_placeholder(guarded.place, exists ? AtPath::kPlaceholder : AtPath::kReserved, name, data_dir_);
}

// --- templates ------------------------------------------------------------------------------------------------------------

bool PathGuard::may_be_template(const Guarded& guarded) const {
  return imports_ && !guarded.was_used && !guarded.exists && !guarded.has_placeholder && !guarded.was_changed;
}

base::Result<std::optional<MappedPath>> PathGuard::note_use(const std::string& place) {
  if (guarded_at(place) == nullptr) {
    const auto file = file_at(paths_, place);  // the open itself reports a name that is too long
    if (!file || !*file) return std::optional<MappedPath>();
    HQL_TRY(follow_all({**file}));
  }
  read_events();
  Guarded* const guarded = guarded_at(place);
  if (guarded == nullptr) return std::optional<MappedPath>();
  guarded->is_adopting = may_be_template(*guarded) && !guarded->had_journal && vfs::look_at(place) == AtPath::kOther;
  guarded->was_used = true;
  return guarded->is_adopting ? std::optional(guarded->mapped) : std::nullopt;
}

std::vector<MappedPath> PathGuard::take_templates(base::Micros until) {
  std::vector<MappedPath> templates;
  if (!imports_) return templates;
  for (Guarded* const each : guarded_among(due_)) {
    Guarded& guarded = *each;
    if (!may_be_template(guarded) || guarded.written_at > until || vfs::look_at(guarded.place) != AtPath::kOther)
      continue;
    guarded.is_adopting = true;
    templates.push_back(guarded.mapped);
  }
  return templates;
}

void PathGuard::end_adoption(const MappedPath& mapped) {
  read_events();
  Guarded& guarded = guarded_.at(mapped.name);
  guarded.is_adopting = false;
  due_.insert(mapped.name);
  guarded.has_placeholder = vfs::look_at(guarded.place) == AtPath::kPlaceholder;
}

// --- events ---------------------------------------------------------------------------------------------------------------

PathGuard::Guarded* PathGuard::guarded_at(const std::string& place) {
  const auto found = places_.find(place);
  return found != places_.end() ? &guarded_.at(found->second) : nullptr;
}

// A reservation says that the database was dropped. With --allow-reset, another launcher may have done that after the deletion.
void PathGuard::note_own_rename(Guarded& guarded, const std::string& spare) {
  const bool reserves = spare.starts_with(vfs::kSpareReservationPrefix);
  if (allows_reset_ && reserves) note_drop(guarded.mapped.name);
  if (allows_reset_ && spare.starts_with(vfs::kSpareResetPrefix)) forget_changes(guarded);
  if (spare.starts_with(vfs::kSpareRenewalPrefix))
    guarded.was_missing = false;
  else if (guarded.was_ever_changed)
    guarded.was_put_back = true;
  if (!reserves) guarded.has_placeholder = true;
  left_missing_.erase(guarded.mapped.name);
}

void PathGuard::note_event(const inotify_event& event, const std::string& place) {
  const std::string_view file = event.name;
  if (file.starts_with(vfs::kSparePrefix)) {
    if ((event.mask & IN_MOVED_FROM) != 0) own_renames_[event.cookie] = file;
    return;
  }
  const auto own_rename = own_renames_.extract(event.cookie);
  Guarded* const guarded = guarded_at(std::string(base::without_suffix(place, {"-journal", "-wal"})));
  if (guarded == nullptr && (event.mask & IN_CLOSE_WRITE) != 0) note_copy(place);
  if (guarded == nullptr || guarded->is_adopting) return;
  if ((event.mask & (kChanges | IN_CREATE | IN_CLOSE_WRITE)) != 0) {
    guarded->written_at = base::now();
    touched_.insert(guarded->mapped.name);
    due_.insert(guarded->mapped.name);
  }
  if (place != guarded->place) {
    if ((event.mask & IN_MODIFY) != 0 && is_journal_in_use(place, guarded->place)) guarded->had_journal = true;
    return;
  }
  if (guarded->has_placeholder) guarded->reads.note(event.mask, base::now());
  if (guarded->reads.any()) unreported_.insert(guarded->mapped.name);
  if ((event.mask & (IN_MODIFY | IN_ATTRIB)) == 0) guarded->is_open = (event.mask & (IN_CREATE | IN_OPEN)) != 0;
  if (own_rename) {
    note_own_rename(*guarded, own_rename.mapped());
  } else if (event.mask == IN_CLOSE_WRITE && !guarded->has_placeholder && vfs::is_mount_point(place)) {
    guarded->has_placeholder = vfs::look_at(place) == AtPath::kPlaceholder;
  } else if ((event.mask & kChanges) != 0 && guarded->has_placeholder) {
    guarded->was_changed = true;
    guarded->was_ever_changed = true;
    guarded->was_moved_away =
        (event.mask & IN_MOVED_FROM) != 0 || (guarded->was_moved_away && vfs::is_missing(vfs::look_at(place)));
    if (vfs::look_at(place) == AtPath::kNothing) guarded->was_missing = true;
  }
}

void PathGuard::note_node_event(const inotify_event& event) {
  const std::string_view file = event.name;
  const std::string name(base::without_suffix(file, {".sums", "-wal", "-shm"}));
  const auto found = guarded_.find(name);
  if (found == guarded_.end()) return;
  found->second.node_file.note(event.mask, file.substr(name.size()));
  if (found->second.node_file.has_report()) unreported_.insert(name);
}

bool PathGuard::read_events() {
  alignas(inotify_event) std::array<char, 16384> buffer{};
  constexpr int kReadsMax = 64;  // the queue of the system, by default
  ssize_t size = 0;
  watch_new_folders();
  for (int reads = 0; reads < kReadsMax && (size = ::read(events_.get(), buffer.data(), buffer.size())) > 0; ++reads)
    for (ssize_t at = 0; at < size;) {
      const auto& event = *reinterpret_cast<const inotify_event*>(&buffer[static_cast<std::size_t>(at)]);
      if ((event.mask & IN_Q_OVERFLOW) != 0) has_lost_events_ = true;
      if (event.len > 0 && event.wd == node_watch_) note_node_event(event);
      if (event.len > 0 && folders_.contains(event.wd)) note_event(event, folders_[event.wd] + "/" + event.name);
      at += static_cast<ssize_t>(sizeof event + event.len);
    }
  std::erase_if(touched_, [this](const std::string& name) {
    const auto found = guarded_.find(name);
    return found == guarded_.end() || is_intact(found->second);
  });
  return !touched_.empty();
}

// --- resets ---------------------------------------------------------------------------------------------------------------

// Only an event proves a deletion. Who renames the file wants to keep its data.
bool PathGuard::awaits_reset(const Guarded& guarded) const {
  return allows_reset_ && guarded.was_changed && !guarded.was_moved_away && !guarded.was_put_back &&
         !guarded.had_journal && vfs::is_missing(vfs::look_at(guarded.place)) &&
         guarded.mapped.place() == guarded.place;
}

std::optional<PathGuard::Deletion> PathGuard::next_deletion(OpenFiles open_files) {
  if (!allows_reset_) return std::nullopt;
  for (const Guarded* const guarded : guarded_among(due_))
    if (awaits_reset(*guarded) && (!guarded->is_open || open_files == OpenFiles::kInclude))
      return Deletion{guarded->mapped, guarded->written_at, guarded->is_open};
  return std::nullopt;
}

void PathGuard::forget_changes(Guarded& guarded) {
  guarded.has_placeholder = guarded.was_changed = guarded.was_ever_changed = false;
  guarded.was_missing = guarded.was_moved_away = guarded.was_put_back = false;
  guarded.reads = {};
}

void PathGuard::leave_missing(const std::string& database) {
  left_missing_.insert(database);
  for (Guarded* const guarded : guarded_among({database})) forget_changes(*guarded);
}

void PathGuard::note_drop(const std::string& database) {
  left_missing_.erase(database);
  for (Guarded* const guarded : guarded_among({database})) {
    forget_changes(*guarded);
    guarded->exists = false;
    guarded->dropped_at = 0;
  }
}

base::Status PathGuard::put_back(const std::string& place) {
  read_events();
  Guarded* const guarded = guarded_at(place);
  if (guarded == nullptr || awaits_reset(*guarded)) return {};
  HQL_TRY(check_one(*guarded));
  if (guarded->has_placeholder) return {};
  HQL_TRY(make_folder_for(place));
  vfs::PathRecord(data_dir_).add_path(guarded->mapped.name, place);
  return vfs::put_placeholder_after_reset(place, guarded->mapped.name, data_dir_);
}

std::vector<MappedPath> PathGuard::files() const {
  std::vector<MappedPath> all;
  all.reserve(guarded_.size());
  for (const auto& [name, guarded] : guarded_) all.push_back(guarded.mapped);
  return all;
}

std::string PathGuard::reset_advice(const Guarded& guarded) const {
  if (!allows_reset_) return "in development, --allow-reset makes a deletion reset the database";
  return guarded.was_put_back
             ? "a process without --allow-reset has put the placeholder back, so give all launchers that option"
             : "--allow-reset acts when the file is deleted or emptied, not when it or its folder is renamed";
}

// --- verdicts -------------------------------------------------------------------------------------------------------------

// Whether the path lacks the placeholder that it has had, and no reset explains that. Keeps `gone_at`.
bool PathGuard::is_gone(Guarded& guarded) {
  const AtPath found = vfs::look_at(guarded.place);
  const bool is_being_written = found == AtPath::kEmpty && guarded.is_open && !guarded.is_awaited;
  const bool is_reset =
      awaits_reset(guarded) || (left_missing_.contains(guarded.mapped.name) && vfs::is_missing(found));
  const bool gone = (guarded.exists || guarded.was_ever_changed) && !is_being_written && !is_reset &&
                    (vfs::is_missing(found) || vfs::is_incomplete(guarded.place)) &&
                    guarded.mapped.place() == guarded.place;  // else the folder of a former release was removed
  if (gone && guarded.gone_at == 0) guarded.gone_at = base::now();
  if (gone) due_.insert(guarded.mapped.name);
  if (!gone) guarded.gone_at = 0;
  if (!gone) guarded.is_awaited = false;
  return gone;
}

base::Status PathGuard::judge(Guarded& guarded) {
  if (guarded.is_adopting) return {};
  const MappedPath& mapped = guarded.mapped;
  // The file may change between two looks, so the later ones count only if this one has found it complete, or after the wait.
  const bool was_gone = is_gone(guarded);
  if (was_gone && base::now() < guarded.gone_at + vfs::kCopyWaitMax && !guarded.had_journal) return {};
  const AtPath found = vfs::look_at(guarded.place);
  if (!was_gone && found == AtPath::kOther && is_gone(guarded)) return {};
  if (found == AtPath::kPlaceholder && guarded.was_missing && !vfs::is_original(guarded.place))
    guarded.was_missing = false;
  const std::string replace = "hiqlite import" + options_ + " --db " + mapped.name + " --replace ";
  if ((found == AtPath::kOther && !may_be_template(guarded)) || guarded.had_journal)
    return base::make_error(
        base::Code::kRefused,
        mapped.given + " has become a plain file, which is not replicated. It is kept: move it away, or " +
            (guarded.has_placeholder ? "put its data into the database: " + replace + base::shell_word(guarded.place) +
                                           ", and then move it away"
                                     : "adopt it with --import") +
            ". Either it was put there, or the program's SQLite was not reached; " + kCheckAdvice);
  if (awaits_reset(guarded) || (left_missing_.contains(mapped.name) && vfs::is_missing(found))) return {};
  // A folder that was deleted and created again has no watch yet. An original there is not the work of `tar` or `cp`.
  const bool is_back =
      guarded.was_put_back || (!allows_reset_ && guarded.was_missing && vfs::is_original(guarded.place));
  const bool was_deleted = is_back || (was_gone && vfs::is_missing(found));
  // A read beside the writer would mix its events with the writer's.
  const bool may_be_foreign = guarded.was_changed && !guarded.is_open && !was_deleted && found == AtPath::kPlaceholder;
  const auto origin = may_be_foreign ? vfs::read_placeholder(guarded.place) : std::nullopt;
  if (!was_deleted && (!origin || origin->database == mapped.name)) return {};
  if (mapped.place() != guarded.place) return {};  // the folder of a former release was removed
  return base::make_error(base::Code::kRefused,
                          mapped.given +
                              (origin ? " was replaced by the placeholder of " + origin->database : " was deleted") +
                              ", but the database " + mapped.name +
                              " is unchanged, and still has all its data. To delete that on all nodes: " +
                              drop_command(options_, mapped.name) + "; to replace it: " + replace + "FILE" +
                              (origin ? "" : "; " + reset_advice(guarded)));
}

base::Status PathGuard::check_one(Guarded& guarded) {
  if (judge(guarded)) return {};
  // The file may be ahead of its events: `cp` has just emptied it, or the program has just dropped and deleted it.
  // read_events() reports such a change again.
  const bool was_changed = guarded.was_changed;
  read_events();
  if (guarded.was_changed && !was_changed) return {};
  base::Status verdict = judge(guarded);
  if (verdict || (!guarded.exists && !guarded.has_placeholder)) return verdict;
  kill_program_();
  if (const std::string damage = vfs::damage_of_placeholder(guarded.place); !damage.empty())
    return base::make_error(verdict.error().code, guarded.mapped.given + damage);
  const std::filesystem::path folder = std::filesystem::path(guarded.place).parent_path();
  std::error_code missing;
  const bool had_folder = std::filesystem::exists(folder, missing);
  if (!make_folder(folder)) return verdict;
  static_cast<void>(vfs::put_placeholder(guarded.place, AtPath::kPlaceholder, guarded.mapped.name, data_dir_));
  if (had_folder) return verdict;
  return base::make_error(verdict.error().code, verdict.error().message + ". The folder " + folder.string() +
                                                    " was created again, with only the placeholder");
}

base::Status PathGuard::check() {
  touched_.clear();
  make_next_due();
  for (Guarded* const guarded : guarded_among(std::exchange(due_, {}))) {
    HQL_TRY(check_one(*guarded));
    finish_check(*guarded);
  }
  return {};
}

bool PathGuard::awaits_copy() {
  const std::vector<Guarded*> due = guarded_among(due_);
  return std::any_of(due.begin(), due.end(), [](const Guarded* guarded) { return guarded->gone_at != 0; });
}

bool PathGuard::may_open(const std::string& place) {
  read_events();
  Guarded* const guarded = guarded_at(place);
  if (guarded == nullptr) return true;
  watch_folder(*guarded);
  guarded->is_awaited = true;
  // No event tells of a folder that was moved away, and no listing may have had the database yet.
  if (!allows_reset_ && !guarded->exists && guarded->has_placeholder && vfs::look_at(place) == AtPath::kNothing)
    guarded->was_changed = guarded->was_ever_changed = guarded->was_moved_away = true;
  if (is_intact(*guarded)) return true;
  due_.insert(guarded->mapped.name);
  return false;
}

// --- backups by file copy ---------------------------------------------------------------------------------------------------

std::string PathGuard::backup_advice(const Guarded& guarded) const {
  return "A copy of it is no backup: use `hiqlite export" + options_ + " --db " + guarded.mapped.name + " -o copy.db`";
}

void PathGuard::note_copy(const std::string& place) {
  const auto origin = vfs::look_at(place) == AtPath::kPlaceholder ? vfs::read_placeholder(place) : std::nullopt;
  const auto found = origin ? guarded_.find(origin->database) : guarded_.end();
  if (found == guarded_.end() || is_temporary_of(place, found->second.place)) return;
  if (std::filesystem::path(place).parent_path() == std::filesystem::path(found->second.place).parent_path())
    copies_.insert(place);
  found->second.reads.forgive(1);
  say(place + " has no data: it is a copy of " + found->second.mapped.given + ", which is only a placeholder. " +
      backup_advice(found->second));
}

void PathGuard::report_replacements() {
  int count = 0;
  for (Guarded* const each : guarded_among(due_)) {
    Guarded& guarded = *each;
    const std::string& name = guarded.mapped.name;
    watch_folder(guarded);
    if (guarded.is_open || (!guarded.was_changed && !guarded.has_new_folder)) continue;
    const AtPath found = vfs::look_at(guarded.place);
    if ((found != AtPath::kPlaceholder && found != AtPath::kReserved) || !is_intact(guarded)) continue;
    guarded.was_changed = false;
    guarded.was_missing = false;
    guarded.was_moved_away = false;
    // An original was only touched, or the process that has renewed it has warned.
    if (!std::exchange(guarded.has_new_folder, false) && vfs::is_original(guarded.place)) continue;
    const auto renewed = vfs::renew_copy(guarded.place, name, data_dir_);
    if (++count <= kReportsMax)
      say(renewed ? vfs::replacement_warning(guarded.mapped.given, name, options_) : renewed.error().message);
  }
  if (count > kReportsMax) say(std::to_string(count - kReportsMax) + " more placeholders were replaced by copies");
}

void PathGuard::report_node_files(base::Micros pause) {
  if (node_reported_at_ != 0 && base::now() < node_reported_at_ + pause) return;
  int count = 0;
  for (Guarded* const each : guarded_among(unreported_)) {
    Guarded& guarded = *each;
    const std::string& name = guarded.mapped.name;
    if (guarded.node_file.take_removal() && ++count <= kReportsMax)
      say(data_dir_ + "/db/" + name +
          ", the node's own file, was deleted or replaced. The node restores it with all its data. To delete that on "
          "all nodes: " +
          drop_command(options_, name));
    if (guarded.node_file.take_read() && ++count <= kReportsMax)
      say(data_dir_ + "/db/" + name +
          ", the node's own file, was read as a plain file, but the newest commits are in its -wal. " +
          backup_advice(guarded));
  }
  if (count > 0) node_reported_at_ = base::now();
}

bool PathGuard::awaits_excuse(base::Micros until) {
  const std::vector<Guarded*> read = guarded_among(unreported_);
  return std::any_of(read.begin(), read.end(), [until](const Guarded* guarded) {
    return guarded->reads.any() && guarded->reads.since() > until;
  });
}

void PathGuard::report_reads(base::Micros until, base::Micros pause) {
  report_replacements();
  report_node_files(pause);
  if (reported_at_ != 0 && base::now() < reported_at_ + pause) return;
  int count = 0;
  for (Guarded* const each : guarded_among(std::exchange(unreported_, {}))) {
    Guarded& guarded = *each;
    const bool is_due = guarded.reads.any() && guarded.reads.since() <= until;
    if (is_due && count < kReportsMax) {
      const vfs::FolderLock lock = vfs::lock_reads(guarded.place);  // the excuse of another launcher may be on its way
      read_events();
    }
    if (is_due && guarded.reads.since() <= until && std::exchange(guarded.reads, {}).any() && ++count <= kReportsMax)
      say(guarded.mapped.given + " was read as a plain file, but it is only a placeholder. " + backup_advice(guarded) +
          ". If a program says \"file is not a database\", its SQLite was not reached; " + kCheckAdvice +
          (is_unwritable(guarded.mapped.folder())
               ? ". In a folder that is not writable, the start of another launcher can look the same"
               : ""));
    if (guarded.reads.any() || guarded.node_file.has_report()) unreported_.insert(guarded.mapped.name);
  }
  if (count > 0) reported_at_ = base::now();
  if (count > kReportsMax) say(std::to_string(count - kReportsMax) + " more placeholders were read as plain files");
}

bool PathGuard::take_empty_backup() {
  const std::set<std::string> copies = std::exchange(copies_, {});
  return std::any_of(copies.begin(), copies.end(), [this](const std::string& copy) {
    return !places_.contains(copy) && vfs::look_at(copy) == AtPath::kPlaceholder;
  });
}

}  // namespace cli
