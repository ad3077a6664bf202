// See migration.h.
#include "node/storage/migration.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "cache/saved.h"
#include "node/storage/data_dir.h"
#include "node/storage/format1.h"
#include "node/storage/shared_file.h"
#include "pages/sums.h"
#include "wal/migration.h"

namespace node {
namespace {

using base::Code;
using base::Result;
using base::Status;

// The paths of the `.sums` files of the databases.
Result<std::vector<std::string>> sums_paths(base::Env& env, const std::string& data_dir) {
  const std::string dir = data_dir + "/db";
  HQL_ASSIGN(there, env.exists(dir));
  if (!there) return std::vector<std::string>();
  HQL_ASSIGN(names, env.list(dir));
  std::erase_if(names, [](const std::string& name) { return !name.ends_with(".sums"); });
  for (std::string& name : names) name.insert(0, dir + "/");
  return std::move(names);
}

// Later steps would take these files for damaged, and replace them. Any other error is theirs to handle.
Status refuse_newer_files(base::Env& env, const std::string& dir, const std::optional<Meta>& meta) {
  if (meta && meta->catalogue.shared) {
    Status header = cache::check_header(env, SharedFile::path(dir, meta->catalogue.shared));
    if (!header && header.error().code == Code::kNewerFormat) return header;
  }
  HQL_ASSIGN(paths, sums_paths(env, dir));
  for (const std::string& path : paths) {
    const auto sums = pages::SumsFile::open(env, path, base::OpenMode::kReadOnly);
    if (!sums && sums.error().code == Code::kNewerFormat) return sums.error();
  }
  return base::ok();
}

// The newer slot. Empty when neither is of format 1.
Result<std::optional<MetaSlot>> read_format1_meta(base::Env& env, const std::string& dir) {
  HQL_ASSIGN(file, env.open(dir + "/meta", base::OpenMode::kReadOnly));
  std::optional<MetaSlot> newest;
  base::Bytes bytes(kMetaSlotSize);
  for (const std::uint64_t offset : {std::uint64_t{0}, std::uint64_t{kMetaSlotSize}}) {
    HQL_ASSIGN(size, file->read(offset, bytes));
    auto slot = decode_format1_meta_slot(base::ByteView(bytes).first(size));
    if (slot && (!newest || slot->generation > newest->generation)) newest = std::move(*slot);
  }
  return newest;
}

// Step 1. Sets `meta.others`, which format 1 does not have.
Status stage_log(base::Env& env, const Config& config, Meta& meta) {
  wal::Options options;
  options.dir = config.data_dir + "/log";
  options.identity = {cluster_id(meta.cluster), meta.node, meta.incarnation};
  options.segment_size = config.wal_size;
  meta.others = meta.cluster && !config.embedded();
  const auto convert = [&meta](base::Entry& entry) -> Status {
    HQL_TRY(convert_format1_entry(entry));
    if (entry.kind != base::EntryKind::kConfig) return base::ok();
    HQL_ASSIGN(configuration, raft::decode_configuration(*entry.payload));
    meta.others = meta.others || configuration.all().size() > 1;
    return base::ok();
  };
  const auto damage = wal::stage_format1(env, options, convert);
  // The very first start of the node ended before it made a log.
  if (!damage && damage.error().code == Code::kNotFound && !meta.cluster) return base::ok();
  if (!damage) return damage.error();
  if (!*damage) return base::ok();
  const std::string what = "the log is damaged at " + (*damage)->where;
  if (!meta.others) return base::make_error(Code::kCorrupt, what);
  base::log_warn(config.data_dir + ": " + what + "; its segments are kept as log/*.aside-format1");
  return base::ok();
}

// Step 2.
Status commit_meta(base::Env& env, const std::string& dir, const MetaSlot& slot) {
  const base::Bytes one = encode(slot);
  if (one.size() > kMetaSlotSize)
    return base::make_error(Code::kTooLarge, "meta: the catalogue of databases is over its limit");
  base::Bytes both = one;
  both.resize(kMetaSlotSize);
  both.insert(both.end(), one.begin(), one.end());
  return base::write_file_atomic(env, dir, "meta", both);
}

// Step 3.
Status install(base::Env& env, const std::string& dir) {
  // The process that renamed `meta` may have died before it synced the name.
  HQL_TRY(env.sync_dir(dir));
  HQL_ASSIGN(paths, sums_paths(env, dir));
  for (const std::string& path : paths) {
    HQL_ASSIGN(sums, pages::SumsFile::open(env, path, base::OpenMode::kReadWrite));
    const pages::SumsRecord record = sums->record();
    if (record.generation == 0) continue;  // a creation that was cut off; the log repeats it
    for (int slot = 0; slot < 2; ++slot) HQL_TRY(sums->write_record(record));
  }
  HQL_TRY(wal::install_staged(env, dir + "/log"));
  base::log_info(dir + ": migrated from format 1 to format 2");
  return base::ok();
}

// Why step 1 failed, and what to do.
base::Error not_migrated(const std::string& dir, const Meta& meta, base::Error error) {
  if (error.code == Code::kNewerFormat) return error;
  std::string remedy = "start the node again when that is repaired";
  if (error.code == Code::kFull) remedy = "make room for a second copy of " + dir + "/log and start the node again";
  if (error.code == Code::kCorrupt || error.code == Code::kMisuse || error.code == Code::kNotFound) {
    error.code = Code::kCorrupt;
    remedy = meta.others
                 ? "move " + dir +
                       " away and start the node again: it gets a snapshot from the other nodes, which must be intact"
                 : start_anew(dir);
  }
  error.message = dir + " is of format 1 and was not migrated: " + error.message + ". Nothing was changed; " + remedy;
  return error;
}

Status migrate_format1(base::Env& env, const Config& config, MetaSlot slot) {
  const std::string& dir = config.data_dir;
  if (slot.meta.node != config.node_id)
    return base::make_error(Code::kConfig, dir + " belongs to node " + std::to_string(slot.meta.node.value) +
                                               ", node_id is " + std::to_string(config.node_id.value) +
                                               "; each node needs its own data_dir");
  base::log_info(dir + ": migrating from format 1; this copies the log once");
  if (const Status staged = stage_log(env, config, slot.meta); !staged) {
    // Best effort, to give the space back: the next attempt removes what stays.
    static_cast<void>(wal::discard_staged(env, dir + "/log"));
    return not_migrated(dir, slot.meta, staged.error());
  }
  return commit_meta(env, dir, slot);
}

}  // namespace

Status migrate_data_dir(base::Env& env, const Config& config) {
  const std::string& dir = config.data_dir;
  auto file = MetaFile::open(env, dir);
  if (!file) return file.error().code == Code::kNotFound ? refuse_newer_files(env, dir, {}) : file.error();
  const std::optional<Meta> meta = (*file)->loaded();
  file->reset();
  HQL_TRY(refuse_newer_files(env, dir, meta));
  if (!meta) {
    HQL_ASSIGN(slot, read_format1_meta(env, dir));
    if (!slot) return base::ok();
    HQL_TRY(migrate_format1(env, config, std::move(*slot)));
  }
  HQL_ASSIGN(staged, wal::has_staged(env, dir + "/log"));
  return staged ? install(env, dir) : base::ok();
}

}  // namespace node
