// See received_file.h.
#include "vfs/repair/received_file.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/file_names.h"
#include "base/text/c_locale.h"
#include "vfs/image/database_impl.h"
#include "vfs/repair/file_stamp.h"
#include "vfs/repair/retired_file.h"

namespace vfs {
namespace {

base::Status write_all_hashes(pages::SumsFile& file, const pages::PageSums& sums) {
  constexpr std::uint64_t kBlockPages = 512;
  constexpr std::size_t kBlocksMax = 1024;  // in memory at a time
  std::vector<std::pair<std::uint32_t, base::Bytes>> blocks;
  for (std::uint32_t block = 0; block * kBlockPages < sums.page_count(); ++block) {
    if (blocks.size() == kBlocksMax) HQL_TRY(file.write_blocks(std::exchange(blocks, {})));
    blocks.emplace_back(block, sums.block(block));
  }
  return file.write_blocks(blocks);
}

}  // namespace

base::Status place_file(const DatabaseParams& params, base::LogId at, const pages::PageFile& file) {
  base::Env& env = *params.env;
  const std::string path = params.dir + "/" + params.name;
  // SQLite gives `-wal` and `-shm` the mode of this file.
  if (::chmod(file.path.c_str(), params.group_reads ? 0640 : 0600) != 0)
    return base::make_error(base::Code::kIo, "chmod " + file.path + ": " + base::errno_text(errno));
  pages::SumsRecord record;
  record.db = params.id;
  record.page_size = file.page_size;
  record.page_count = file.sums.page_count();
  record.base = at;
  record.digest = file.sums.digest();
  HQL_ASSIGN(sums_file, pages::SumsFile::open(env, path + ".sums"));
  HQL_TRY(write_all_hashes(*sums_file, file.sums));
  // After a crash only the record tells whose pages these are. A small file is cheaper to fetch again than these syncs.
  const bool is_small = std::uint64_t{record.page_count} * record.page_size < kSmallFile;
  if (!is_small) {
    HQL_TRY(sums_file->write_record(record));
    HQL_TRY(env.sync_dir(params.dir));
  }
  HQL_TRY(env.rename(file.path, path));
  HQL_TRY(env.sync_dir(params.dir));
  // With the stamp the database opens without a read of all pages, or stays at rest. A small one is hashed at each open anyway.
  const pages::FileStamp stamp = stamp_of(path);
  if (is_small || wait_past(stamp.changed_ns)) record.closed = stamp;
  return sums_file->write_record(record);
}

base::Status remove_placed_files(base::Env& env, const std::string& dir, const std::vector<std::string>& keep,
                                 base::DatabaseId after) {
  HQL_ASSIGN(entries, env.list(dir));
  const std::string inside = dir + "/";
  for (const std::string& entry : entries) {
    const std::string name(base::without_suffix(entry, {".sums"}));
    if (name == entry || !pages::valid_database_name(name) || std::binary_search(keep.begin(), keep.end(), name))
      continue;
    const std::string path = inside + name;
    if (stamp_of(path + "-wal").size > 0) continue;  // place_file() has not left it like that
    HQL_ASSIGN(sums_file, pages::SumsFile::open(env, inside + entry, base::OpenMode::kReadOnly));
    const pages::SumsRecord& record = sums_file->record();
    if (record.generation == 0 ? stamp_of(path).size < kSmallFile : record.db > after)
      HQL_TRY(remove_database_files(env, path));
  }
  return env.sync_dir(dir);
}

}  // namespace vfs
