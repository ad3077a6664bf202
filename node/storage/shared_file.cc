// Reads, writes and removes the files of the shared state.
#include "node/storage/shared_file.h"

#include <algorithm>
#include <utility>

#include "base/file_names.h"
#include "base/log.h"

namespace node {
namespace {

using base::Index;
using base::Status;

std::string folder_of(const std::string& data_dir) { return data_dir + "/shared"; }

struct Written {
  Status status;
  std::uint64_t bytes = 0;
};

// The folder is made with the first file.
Status make_folder(base::Env& env, const std::string& data_dir) {
  HQL_ASSIGN(there, env.exists(folder_of(data_dir)));
  if (there) return base::ok();
  HQL_TRY(env.make_dir(folder_of(data_dir)));
  return env.sync_dir(data_dir);
}

Written write(base::Env& env, const std::string& data_dir, const cache::Saved& saved) {
  const std::string path = SharedFile::path(data_dir, saved.index);
  if (const Status made = make_folder(env, data_dir); !made) return {made};
  if (const Status written = cache::write_file(env, path, saved); !written) return {written};
  Written out;
  if (const auto file = env.open(path, base::OpenMode::kReadOnly))
    if (const auto size = (*file)->size()) out.bytes = *size;
  return out;
}

}  // namespace

base::Result<std::shared_ptr<cache::State>> SharedFile::load(base::Env& env, const std::string& data_dir, Index index) {
  auto state = std::make_shared<cache::State>();
  HQL_TRY(cache::read_file(env, path(data_dir, index), *state));
  return state;
}

base::Result<base::Bytes> SharedFile::read(base::Env& env, const std::string& data_dir, Index index,
                                           std::uint64_t offset, std::size_t size) {
  if (!index) return base::Bytes();
  HQL_ASSIGN(file, env.open(path(data_dir, index), base::OpenMode::kReadOnly));
  base::Bytes out(size);
  HQL_ASSIGN(got, file->read(offset, out));
  out.resize(got);
  return out;
}

std::optional<Index> SharedFile::current(const cache::State& state) const {
  return (state_ == nullptr || state_ == &state) && state.changes() == changes_ ? std::optional(index_) : std::nullopt;
}

void SharedFile::save(const cache::State& state, Index index, std::function<void(Status)> done) {
  // Shared with the task, which must be copyable; the entries in it are the table's own.
  const auto saved = std::make_shared<const cache::Saved>(cache::save(state, index));
  newest_ = std::max(newest_, index);
  site_.parts.maintenance->post([this, saved, of = &state, changes = state.changes(), done = std::move(done)] {
    const Written written = write(*site_.parts.env, site_.config.data_dir, *saved);
    site_.post([this, written, index = saved->index, of, changes, done] {
      if (written.status) {
        index_ = index;
        changes_ = changes;
        state_ = of;
        bytes_ = written.bytes;
      }
      done(written.status);
    });
  });
}

void SharedFile::keep(std::vector<Index> indexes) {
  indexes.push_back(newest_);
  site_.parts.maintenance->post([this, indexes = std::move(indexes)] {
    base::Env& env = *site_.parts.env;
    const std::string folder = folder_of(site_.config.data_dir);
    const auto names = env.list(folder);
    if (!names) return;  // nothing was ever saved
    const auto kept = [&indexes](const std::string& name) {
      return std::any_of(indexes.begin(), indexes.end(), [&](Index each) { return name == base::hex16(each.value); });
    };
    const std::string prefix = folder + "/";
    for (const std::string& name : *names)
      if (base::is_hex16(base::without_suffix(name, {".tmp"})) && !kept(name))
        static_cast<void>(env.remove(prefix + name));
  });
}

}  // namespace node
