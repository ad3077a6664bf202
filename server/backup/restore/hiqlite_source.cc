// See hiqlite_source.h.
#include "server/backup/restore/hiqlite_source.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>

#include "base/os/posix_env.h"
#include "exec/hiqlite_files/encrypted_header.h"
#include "server/backup/answer.h"
#include "server/backup/store/download.h"
#include "server/backup/work_folder.h"

namespace backup {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr char kNameBegins[] = "backup_node_";

// Env opens no links, but a file that is mounted into a container may be one.
Result<std::unique_ptr<FileInput>> open_real_file(const std::string& path) {
  std::error_code missing;
  const std::string real = std::filesystem::canonical(path, missing).string();
  return FileInput::open(base::posix_env(), missing ? path : real);
}

class UntilStop final : public Output {
 public:
  UntilStop(Output& to, const std::atomic<bool>& stopping) : to_(to), stopping_(stopping) {}
  Status write(base::ByteView bytes) override { return stopping_ ? Status(interrupted_by_stop()) : to_.write(bytes); }

 private:
  Output& to_;
  const std::atomic<bool>& stopping_;
};

}  // namespace

bool is_hiqlite_backup_name(const std::string& id) {
  return id.starts_with(kNameBegins) && id.find('/') == std::string::npos;
}

Status names_only_a_backup(const RestoreWish& wish) {
  if (!wish.moment.time && !wish.moment.index && wish.cluster == 0) return {};
  return base::make_error(Code::kArgument, "a backup of Hiqlite has one state; leave time, index and cluster out");
}

bool is_encrypted_hiqlite_backup(const std::string& path) {
  const auto file = open_real_file(path);
  std::array<std::byte, exec::EncryptedHeader::kFixedSize> head{};
  return file && (*file)->read_all(head) && exec::encrypted_header_of(base::text_of(head));
}

std::string hint_at_hiqlite_backups(Store& store) {
  if (!store.is_server()) return "";
  auto objects = store.list(kNameBegins);
  if (objects) std::erase_if(*objects, [](const Object& object) { return !object.key.ends_with(".sqlite"); });
  if (!objects || objects->empty()) return "";
  const auto seconds = [](const Object& object) { return object.key.substr(object.key.rfind('_')); };
  const auto is_older = [&](const Object& a, const Object& b) { return seconds(a) < seconds(b); };
  const std::string& newest = std::max_element(objects->begin(), objects->end(), is_older)->key;
  return "; it has backups of Hiqlite, which are restored only by name: the newest with --id " + newest +
         ", or backup_restore = \"s3:" + newest + "\"";
}

HiqliteSource HiqliteSource::file(std::string path, const std::atomic<bool>& stopping) {
  return {nullptr, std::move(path), stopping};
}

Result<HiqliteSource> HiqliteSource::object(const node::Config& config, std::string name,
                                            const std::atomic<bool>& stopping) {
  S3Place place = s3_place(config);
  place.prefix.clear();
  place.stopping = &stopping;
  HQL_ASSIGN(store, open_s3(base::posix_env(), std::move(place)));
  return HiqliteSource(std::move(store), std::move(name), stopping);
}

Status HiqliteSource::read(Output& to, const Keys& keys, Extent extent) const {
  UntilStop out(to, *stopping_);
  if (!store_) {
    HQL_ASSIGN(file, open_real_file(name_));
    return read_hiqlite_backup(*file, out, keys, extent);
  }
  HQL_ASSIGN(objects, store_->list(name_));
  std::erase_if(objects, [this](const Object& object) { return object.key != name_; });
  Download download(*store_, std::move(objects), extent == Extent::kWhole ? 1 : 0);
  if (download.next()) return read_hiqlite_backup(download, out, keys, extent);
  return base::make_error(Code::kNotFound,
                          store_->name() + " has no object \"" + name_ + "\"" + hint_at_hiqlite_backups(*store_));
}

Status HiqliteSource::probe(const Keys& keys) const {
  Discard nowhere;
  return read(nowhere, keys, Extent::kBeginning);
}

Result<std::string> HiqliteSource::fetch(base::Env& env, const Keys& keys, const std::string& folder) const {
  HQL_TRY(empty_folder(env, folder));
  const std::string path = folder + "/.0";  // as the databases of a restore are named there
  HQL_ASSIGN(file, FileOutput::create(env, path));
  HQL_TRY(read(*file, keys, Extent::kWhole));
  HQL_TRY(file->sync());
  return path;
}

}  // namespace backup
