// See covered_folder.h.
#include "cli/mount/files/covered_folder.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <set>
#include <vector>

#include "base/file_names.h"
#include "base/log.h"
#include "base/os/posix_env.h"
#include "cli/mount/files/database_handle.h"
#include "cli/mount/files/member_node.h"
#include "cli/run/database_header.h"
#include "vfs/mapped/placeholder.h"

namespace cli::mount {
namespace {

using vfs::AtPath;

constexpr int kDeviceShift = 49;  // in the inode number of a file on another device
constexpr std::size_t kTidySizeMin = 1024;

bool has_text(AtPath found) { return found == AtPath::kPlaceholder || found == AtPath::kReserved; }

bool is_known_present(MountedDatabase& database) {
  const auto exists = database.exists(base::now());
  return exists && *exists;
}

// The kernel serves such a file by itself, with no request.
void warn_of_special_file(const std::string& place) {
  base::tell_once(
      "hiqlite: " + place +
      ": in a folder of the mount, a socket or a pipe reaches no process outside the launcher; put it elsewhere");
}

// The kernel has applied the program's umask, and this process must not apply its own. As the requester.
int restore_mode(const Descriptor& file, mode_t mode) {
  struct stat info {};
  if (::fstat(file.get(), &info) != 0 || (info.st_mode & 0777) == (mode & 0777)) return 0;
  return ::chmod(path_of(file).c_str(), (info.st_mode & 07000) | (mode & 0777));
}

}  // namespace

class CoveredFolders::FolderNode final : public PlainNode {
 public:
  FolderNode(CoveredFolders& all, Descriptor file, ino_t number) : PlainNode(std::move(file), number), all_(all) {}

  int stat(const Requester& requester, struct stat& info) override {
    if (is_root && skips_other_device(requester.thread, S_IFDIR))
      base::tell_once("hiqlite: " + path() + ": " + kOtherDeviceAdvice);
    return PlainNode::stat(requester, info);
  }

  int look_up(const Requester& requester, const std::string& name, SharedNode& node) override {
    struct stat info {};
    const int error =
        call_as(requester, [&] { return ::fstatat(file().get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW); });
    if (error != 0 && error != ENOENT) return error;
    const std::string place = place_of(name);
    if (node = all_.side_file_at(place); node != nullptr) return 0;
    if (const std::string owner(base::without_suffix(place, {"-wal"}));
        error == 0 && owner != place && is_unwritable(path()))
      if (std::shared_ptr<DatabaseFile> database; kind_of(owner, database) == Kind::kDatabase)
        if (node = stand_in_for_wal(database->database, owner); node != nullptr) return 0;
    if (error == 0 && (S_ISFIFO(info.st_mode) || S_ISSOCK(info.st_mode))) warn_of_special_file(place);
    std::shared_ptr<DatabaseFile> database;
    const Kind kind = error == 0 && !S_ISREG(info.st_mode) ? Kind::kPlain : kind_of(place, database);
    if (kind == Kind::kMissing) return ENOENT;
    // A placeholder is not opened, because the launcher would report a read.
    if (kind == Kind::kDatabase) {
      node = std::make_shared<DatabaseNode>(database, all_.place_at(place, database),
                                            error == 0 ? all_.number_of(info) : database->number);
      return 0;
    }
    Descriptor found;
    if (const int failed = open_child(requester, name, O_PATH, 0, found); failed != 0) return failed;
    const std::shared_ptr<PlainNode> plain = all_.node_for(std::move(found));
    if (plain == nullptr) return errno;
    node = kind == Kind::kPlain ? plain : make_member_node(database, all_.place_at(place, database), plain);
    return 0;
  }

  int create(const Requester& requester, const std::string& name, int flags, mode_t mode, SharedNode& node,
             SharedHandle& handle) override {
    const std::shared_ptr<DatabaseFile> file = file_of(place_of(name));
    if (file != nullptr && !file->database.mapped().is_member) {
      if (!file->admits(requester.user, *all_.place_at(place_of(name), file))) return EACCES;
      file->is_touched = true;
    } else {
      Descriptor made;
      const int kept = flags & (O_ACCMODE | O_APPEND);
      const int error = open_child(requester, name, kept | O_CREAT | O_EXCL, mode, made);
      if (error != 0 && (error != EEXIST || (flags & O_EXCL) != 0)) return error;
      // SQLite never opens a file in these ways.
      if (error == 0 && (file == nullptr || kept != O_RDWR || (flags & (O_EXCL | O_TRUNC)) != 0)) {
        const auto plain = all_.node_for(Descriptor(::open(path_of(made).c_str(), O_PATH | O_CLOEXEC)));
        node = plain;
        return plain != nullptr ? plain->adopt(std::move(made), handle) : errno;
      }
    }
    const int error = look_up(requester, name, node);
    return error != 0 ? error : node->open(requester, flags, handle);
  }

  int open(const Requester& requester, int, SharedHandle& handle) override {
    Descriptor opened;
    if (const int error = open_child(requester, ".", O_RDONLY | O_DIRECTORY, 0, opened); error != 0) return error;
    std::set<std::string> missing;
    for (const MappedPath& mapped : all_.files_.settings.paths)
      if (const std::filesystem::path place = mapped.is_pattern() ? "" : mapped.place();
          place.parent_path() == path() && all_.files_.get(mapped)->is_missing())
        missing.insert(place.filename());
    const bool is_of_program = !is_thread_of(requester.thread, ::getpid());
    if (is_of_program)
      if (const int error = all_.open_.add(std::static_pointer_cast<PlainNode>(shared_from_this())); error != 0)
        return error;
    const auto on_release = [this, is_of_program] {
      if (is_of_program) all_.open_.remove(number());
    };
    handle = list_folder(
        std::move(opened), [missing](const char* name) { return missing.contains(name); }, on_release);
    return 0;
  }

  int make(const Requester& requester, const std::string& name, mode_t mode, const char* target) override {
    if (target != nullptr) return call_as(requester, [&] { return ::symlinkat(target, file().get(), name.c_str()); });
    if (!S_ISDIR(mode) && !S_ISREG(mode)) return warn_of_special_file(place_of(name)), EPERM;
    return call_as(requester, [&] {
      const int folder = file().get();
      if ((S_ISDIR(mode) ? ::mkdirat(folder, name.c_str(), mode) : ::mknodat(folder, name.c_str(), mode, 0)) != 0)
        return -1;
      return restore_mode(Descriptor(::openat(folder, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC)), mode);
    });
  }

  int link(const Requester& requester, const std::string& name, Node& source) override {
    const auto* const plain = dynamic_cast<PlainNode*>(&source);
    if (plain == nullptr) return EPERM;
    return call_as(requester, [&] {
      return ::linkat(AT_FDCWD, path_of(plain->file()).c_str(), file().get(), name.c_str(), AT_SYMLINK_FOLLOW);
    });
  }

  int remove(const Requester& requester, const std::string& name, int flags) override {
    if (all_.side_file_at(place_of(name)) != nullptr) return 0;
    if (is_kept(place_of(name), Reservations::kMayGo)) return EBUSY;
    return call_as(requester, [&] { return ::unlinkat(file().get(), name.c_str(), flags); });
  }

  int rename(const Requester& requester, const std::string& name, Node& new_folder, const std::string& new_name,
             unsigned flags) override {
    auto& other = static_cast<FolderNode&>(new_folder);
    for (const std::string& place : {place_of(name), other.place_of(new_name)})
      if (is_kept(place, Reservations::kStay) || has_database_below(place)) return EBUSY;
    return call_as(requester, [&] {
      return ::renameat2(file().get(), name.c_str(), other.file().get(), new_name.c_str(), flags);
    });
  }

  std::atomic<bool> is_root = false;

 private:
  [[nodiscard]] std::string place_of(const std::string& name) const { return path() + "/" + name; }

  int open_child(const Requester& requester, const std::string& name, int flags, mode_t mode, Descriptor& out) {
    return call_as(requester, [&] {
      out = Descriptor(::openat(file().get(), name.c_str(), flags | O_NOFOLLOW | O_CLOEXEC, mode));
      return out.get() >= 0 && (flags & O_CREAT) != 0 ? restore_mode(out, mode) : out.get();
    });
  }

  // Null: no database can be there.
  std::shared_ptr<DatabaseFile> file_of(const std::string& place) {
    const auto mapped = file_at(all_.files_.settings.paths, place);
    return mapped && *mapped ? all_.files_.get(**mapped) : nullptr;
  }

  // A local file may have the size of a placeholder.
  static bool stands_for(DatabaseFile& file, const std::string& place) {
    if (vfs::is_mount_point(place) || is_known_present(file.database)) return true;
    const auto origin = vfs::read_placeholder(place);
    return origin && origin->database == file.database.mapped().name;
  }

  enum class Kind : std::uint8_t { kPlain, kMissing, kUndecided, kDatabase };
  Kind kind_of(const std::string& place, std::shared_ptr<DatabaseFile>& file) {
    const AtPath found = vfs::look_at(place);
    if (found == AtPath::kOther && !has_whole_pages(place)) return Kind::kPlain;
    file = file_of(place);
    if (file == nullptr) return Kind::kPlain;
    if (found == AtPath::kOther) return database_header(place).empty() ? Kind::kPlain : Kind::kUndecided;
    if (has_text(found) && !stands_for(*file, place)) return Kind::kPlain;
    if (has_text(found))
      return file->database.mapped().is_member || !file->is_missing() ? Kind::kDatabase : Kind::kMissing;
    // The placeholder of a new database arrives a moment later.
    file->database.doubt();
    return is_known_present(file->database) ? Kind::kDatabase
           : found == AtPath::kEmpty        ? Kind::kUndecided
                                            : Kind::kMissing;
  }

  enum class Reservations : std::uint8_t { kMayGo, kStay };
  // The program may have dropped the database a moment ago.
  bool is_kept(const std::string& place, Reservations reservations) {
    const AtPath found = vfs::look_at(place);
    const std::shared_ptr<DatabaseFile> file = found != AtPath::kOther ? file_of(place) : nullptr;
    if (file == nullptr || (has_text(found) && !stands_for(*file, place))) return false;
    file->database.doubt();
    const bool may_go = file->database.mapped().is_member && (!has_text(found) || reservations == Reservations::kMayGo);
    const auto exists = file->database.exists(base::now() + base::kSecond);
    if (may_go && (exists ? !*exists : !has_text(found))) return false;
    file->database.tell("the program cannot delete, rename or replace the file. To delete the database on all nodes: " +
                        drop_command(base::data_dir_option(file->database.data_dir()), file->database.mapped().name));
    return true;
  }

  bool has_database_below(const std::string& folder) {
    if (std::error_code missing; !std::filesystem::is_directory(std::filesystem::symlink_status(folder, missing)))
      return false;
    for (const MappedPath& mapped : all_.files_.settings.paths)
      for (const std::string& place : mapped.is_pattern() ? files_on_disk(mapped) : std::vector{mapped.place()})
        if (place.starts_with(folder + "/") && is_kept(place, Reservations::kStay)) return true;
    return false;
  }

  CoveredFolders& all_;
};

ino_t CoveredFolders::number_of(const struct stat& info) {
  const base::MutexLock lock(mutex_);
  if (home_device_ == 0) home_device_ = info.st_dev;
  return info.st_ino ^ (info.st_dev ^ home_device_) << kDeviceShift;
}

std::shared_ptr<PlainNode> CoveredFolders::node_for(Descriptor file) {
  struct stat info {};
  if (::fstat(file.get(), &info) != 0) return nullptr;
  const ino_t number = number_of(info);
  const base::MutexLock lock(mutex_);
  if (nodes_.size() + places_.size() >= tidy_at_size_) {
    const auto has_ended = [](const auto& each) { return each.second.expired(); };
    std::erase_if(nodes_, has_ended);
    std::erase_if(places_, has_ended);
    tidy_at_size_ = std::max(kTidySizeMin, 2 * (nodes_.size() + places_.size()));
  }
  std::weak_ptr<PlainNode>& known = nodes_[{info.st_dev, info.st_ino}];
  if (std::shared_ptr<PlainNode> node = known.lock()) return node;
  std::shared_ptr<PlainNode> node = S_ISDIR(info.st_mode) ? std::make_shared<FolderNode>(*this, std::move(file), number)
                                                          : std::make_shared<PlainNode>(std::move(file), number);
  known = node;
  return node;
}

std::shared_ptr<VirtualPlace> CoveredFolders::place_at(const std::string& path,
                                                       const std::shared_ptr<DatabaseFile>& file) {
  const base::MutexLock lock(mutex_);
  std::shared_ptr<VirtualPlace> place = places_[path].lock();
  if (place == nullptr) places_[path] = place = std::make_shared<VirtualPlace>(path, file, VirtualPlace::Journal::kYes);
  return place;
}

SharedNode CoveredFolders::side_file_at(const std::string& path) {
  for (std::size_t file = 1; file < kSuffixes.size(); ++file) {
    if (!path.ends_with(kSuffixes[file])) continue;
    const base::MutexLock lock(mutex_);
    const auto found = places_.find(std::string(base::without_suffix(path, {kSuffixes[file]})));
    const std::shared_ptr<VirtualPlace> place = found != places_.end() ? found->second.lock() : nullptr;
    return place != nullptr ? place->shown(static_cast<File>(file)) : nullptr;
  }
  return nullptr;
}

base::Result<SharedNode> CoveredFolders::root_at(const std::string& path) {
  const SharedNode node = node_for(Descriptor(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)));
  if (node == nullptr) return base::make_error(base::Code::kIo, "cannot open the folder " + path);
  static_cast<FolderNode&>(*node).is_root = true;
  return node;
}

}  // namespace cli::mount
