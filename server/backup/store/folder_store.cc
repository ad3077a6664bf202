// A folder as a store. Keys are paths below it.
#include <algorithm>
#include <filesystem>
#include <system_error>

#include "base/os/mounts.h"
#include "server/backup/file_copy.h"
#include "server/backup/store/own_keys.h"
#include "server/backup/store/store.h"

namespace backup {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr char kUnfinished[] = ".part";

// Whether backups may be behind `path`, whose listing has failed with `why`. A link may lead to an unmounted volume.
bool may_hide_objects(const std::string& path, const base::Error& why) {
  std::error_code failed;
  const auto target = std::filesystem::status(path, failed);
  if (target.type() == std::filesystem::file_type::not_found) return std::filesystem::is_symlink(path, failed);
  return failed || (std::filesystem::is_directory(target) && why.code != Code::kNotFound);
}

class FolderStore final : public Store {
 public:
  FolderStore(base::Env& env, std::string path) : env_(env), path_(std::move(path)) {}

  std::string name() const override { return "folder " + path_; }

  Status put(const std::string& key, const std::string& path) override {
    Status stored = put_once(key, path);
    // remove() may have taken an empty folder on the way, or another node has stored the same key.
    if (!stored && stored.error().code == Code::kNotFound) stored = put_once(key, path);
    return stored;
  }

  Result<base::Bytes> read(const std::string& key, std::uint64_t offset, std::size_t length) override {
    HQL_ASSIGN(file, env_.open(path_ + "/" + key, base::OpenMode::kReadOnly));
    base::Bytes bytes(length);
    HQL_ASSIGN(size, file->read(offset, bytes));
    bytes.resize(size);
    return bytes;
  }

  Result<std::vector<Object>> list(const std::string& prefix) override {
    std::vector<Object> found;
    HQL_TRY(make_root());
    HQL_TRY(add(found, "", prefix));
    std::sort(found.begin(), found.end(), [](const Object& a, const Object& b) { return a.key < b.key; });
    return found;
  }

  Status check_mounted() override { return base::check_mounted(path_); }

  Status remove(const std::string& key) override {
    Status removed = env_.remove(path_ + "/" + key);
    if (!removed && removed.error().code != Code::kNotFound) return removed;
    // A folder that is empty now goes too; one that is not stays, which is no error. With the slash, a link to a folder stays.
    for (std::size_t end = key.rfind('/'); end != std::string::npos && end > 0; end = key.rfind('/', end - 1)) {
      if (!env_.remove(path_ + "/" + key.substr(0, end + 1))) break;
    }
    return {};
  }

 private:
  Status put_once(const std::string& key, const std::string& path) {
    HQL_TRY(make_folders(key));
    const std::string to = path_ + "/" + key;
    if (Status copied = copy_file(env_, path, to + kUnfinished, true); !copied) {
      static_cast<void>(env_.remove(to + kUnfinished));  // a full disk needs the room
      return copied;
    }
    HQL_TRY(env_.rename(to + kUnfinished, to));
    return env_.sync_dir(to.substr(0, to.rfind('/')));
  }

  Status make_root() {
    if (env_.list(path_)) return {};
    for (std::size_t end = path_.find('/', 1); end != std::string::npos; end = path_.find('/', end + 1))
      static_cast<void>(env_.make_dir(path_.substr(0, end)));  // whether that was right shows the next one
    const Status made = env_.make_dir(path_);
    const auto names = made ? env_.list(path_) : made.error();
    if (names) return {};
    return unusable(names.error());
  }

  [[nodiscard]] base::Error unusable(const base::Error& why) const {
    return base::make_error(why.code == Code::kNotFound ? Code::kIo : why.code,
                            name() + " cannot be used: " + why.message + "; check backup_dir");
  }

  Status make_folders(const std::string& key) {
    HQL_TRY(make_root());
    for (std::size_t end = key.find('/'); end != std::string::npos; end = key.find('/', end + 1))
      HQL_TRY(env_.make_dir(path_ + "/" + key.substr(0, end)));
    return {};
  }

  // Adds what is in the folder `below`, which is "" or ends in '/'. Also what a crash has left unfinished: it has a key of its own, by which it
  // can be removed. Other people's files and folders are not opened: they may be unreadable, links or pipes.
  Status add(std::vector<Object>& found, const std::string& below, const std::string& prefix) {
    const auto names = env_.list(path_ + "/" + below);
    if (!names) return names.error().code == Code::kNotFound ? base::ok() : Status(names.error());
    for (const std::string& name : *names) {
      const std::string key = below + name;
      const std::size_t common = std::min(key.size(), prefix.size());
      if (key.compare(0, common, prefix, 0, common) != 0) continue;
      if (!leads_to_own_key(key)) continue;
      if (const auto inside = env_.list(path_ + "/" + key)) {
        HQL_TRY(add(found, key + "/", prefix));
      } else if (key.size() < prefix.size()) {
        if (may_hide_objects(path_ + "/" + key, inside.error())) return unusable(inside.error());
      } else {
        const auto file = env_.open(path_ + "/" + key, base::OpenMode::kReadOnly);
        if (!file && file.error().code == Code::kNotFound) continue;  // removed meanwhile
        if (!file) return file.error();
        HQL_ASSIGN(bytes, (*file)->size());
        found.push_back({key, bytes});
      }
    }
    return {};
  }

  base::Env& env_;
  const std::string path_;
};

}  // namespace

std::unique_ptr<Store> open_folder(base::Env& env, const std::string& path) {
  return std::make_unique<FolderStore>(env, path);
}

}  // namespace backup
