// See migration.h.
#include "wal/migration.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "base/file_names.h"
#include "wal/format1.h"
#include "wal/recovery.h"

namespace wal {

namespace {

constexpr const char* kStagedSuffix = ".migrated";
constexpr const char* kKeptSuffix = ".aside-format1";
// One append of the copy. These limits bound the memory that the migration needs for payloads.
constexpr std::size_t kCopyBytesMax = std::size_t{4} << 20;
constexpr std::size_t kCopyEntriesMax = 4096;

// The staged files under the names that they will have. Through it, the ordinary writer of the log makes the copy.
class StagingEnv final : public base::Env {
 public:
  explicit StagingEnv(base::Env& real) : real_(real) {}

  base::Result<std::unique_ptr<base::File>> open(const std::string& path, base::OpenMode mode) override {
    return real_.open(path + kStagedSuffix, mode);
  }
  base::Result<bool> exists(const std::string& path) override { return real_.exists(path + kStagedSuffix); }
  base::Status remove(const std::string& path) override { return real_.remove(path + kStagedSuffix); }
  base::Status rename(const std::string& from, const std::string& to) override {
    return real_.rename(from + kStagedSuffix, to + kStagedSuffix);
  }
  base::Result<std::vector<std::string>> list(const std::string& path) override {
    HQL_ASSIGN(names, real_.list(path));
    std::erase_if(names, [](const std::string& name) { return !name.ends_with(kStagedSuffix); });
    for (std::string& name : names) name.resize(name.size() - std::string_view(kStagedSuffix).size());
    return std::move(names);
  }
  base::Status make_dir(const std::string& path) override { return real_.make_dir(path); }
  base::Status sync_dir(const std::string& path) override { return real_.sync_dir(path); }
  base::Result<std::uint64_t> free_bytes(const std::string& path) override { return real_.free_bytes(path); }
  base::Micros now() override { return real_.now(); }
  base::Micros wall_clock() override { return real_.wall_clock(); }
  std::uint64_t random() override { return real_.random(); }

 private:
  base::Env& real_;
};

// Ascending.
base::Result<std::vector<std::uint64_t>> sequences_in(base::Env& env, const std::string& dir) {
  HQL_ASSIGN(names, env.list(dir));
  std::vector<std::uint64_t> sequences;
  for (const std::string& name : names)
    if (const auto sequence = sequence_of(name)) sequences.push_back(*sequence);
  return sequences;
}

std::string path_of(const std::string& dir, std::uint64_t sequence) { return dir + "/" + segment_name(sequence); }

// The copy begins at the old floor, and its sequences follow the old ones.
SegmentHeader first_header(base::Env& env, const Options& options, const Recovery& old) {
  SegmentHeader header;
  header.segment_size = options.segment_size;
  header.sequence = old.sequence_max + 1;
  header.salt = env.random();
  header.first_lsn = Lsn{1};
  header.identity = options.identity;
  header.identity.cluster = old.identity.cluster;
  header.last = header.floor = old.state.floor;
  header.hard_state = old.state.hard_state;
  if (old.damage) {
    // R12. A header can only say that entries are missing. If just a vote may be lost, it asks for one more entry.
    const LogId last = old.state.index.last();
    header.known = std::max(old.damage->last_known, LogId{last.term, last.index.next()});
  }
  return header;
}

base::Status copy_entries(SegmentStore& store, Recovery& old, const ConvertEntry& convert, Log& log) {
  const EntryIndex& index = old.state.index;
  for (Index at = index.first_index(); at <= index.last_index();) {
    std::vector<Append> appends(1);
    std::vector<base::Entry>& entries = appends.front().entries;
    for (std::size_t bytes = 0; at <= index.last_index() && bytes < kCopyBytesMax && entries.size() < kCopyEntriesMax;
         at = at.next()) {
      HQL_ASSIGN(entry, read_entry(store, old.segments, at, index.at(at), kFormat1Layout));
      HQL_TRY(convert(entry));
      bytes += entry.size();
      entries.push_back(std::move(entry));
    }
    HQL_TRY(log.append_batch(std::move(appends), Durability::kWritten));
  }
  HQL_TRY(log.sync());
  return log.seal();
}

// Whether the staged segment with this sequence says that the old log was damaged. True if it cannot tell.
base::Result<bool> copies_damage(base::Env& staging, const std::string& dir, std::uint64_t sequence) {
  HQL_ASSIGN(file, staging.open(path_of(dir, sequence), base::OpenMode::kReadOnly));
  Bytes block(kBlockSize);
  HQL_TRY(file->read(0, block));
  const auto header = decode_segment_header(block);
  return !header || header->known != LogId{};
}

}  // namespace

base::Result<std::optional<Damage>> stage_format1(base::Env& env, const Options& options, const ConvertEntry& convert) {
  HQL_ASSIGN(old, recover(env, options.dir, options.identity, RecoverMode::kOwner, kFormat1Layout));
  HQL_TRY(discard_staged(env, options.dir));  // of an attempt that a crash ended
  StagingEnv staging(env);
  HQL_TRY(SegmentStore(staging, options.dir, options.segment_size, 0).make_live(first_header(env, options, old)));
  {
    Options staged = options;
    staged.identity.cluster = old.identity.cluster;
    HQL_ASSIGN(opened, Log::open(staging, staged));
    SegmentStore store(env, options.dir, options.segment_size, 0);
    HQL_TRY(copy_entries(store, old, convert, *opened.log));
  }
  for (Segment& segment : old.segments) segment.file.reset();
  HQL_ASSIGN(copy, recover(staging, options.dir, options.identity, RecoverMode::kOwner));
  const bool same = copy.state.floor == old.state.floor && copy.state.index.last() == old.state.index.last() &&
                    copy.state.hard_state == old.state.hard_state && copy.remarks.empty();
  if (!same)
    return base::make_error(base::Code::kIo, options.dir + ": the disk does not return what was written to it");
  return std::move(old.damage);
}

base::Status discard_staged(base::Env& env, const std::string& dir) {
  StagingEnv staging(env);
  HQL_ASSIGN(names, staging.list(dir));
  const std::string prefix = dir + "/";
  for (const std::string& name : names)
    if (sequence_of(name) || (name.ends_with(".tmp") && base::is_decimal(base::without_suffix(name, {".tmp"}))))
      HQL_TRY(staging.remove(prefix + name));
  return env.sync_dir(dir);
}

base::Result<bool> has_staged(base::Env& env, const std::string& dir) {
  HQL_ASSIGN(there, env.exists(dir));
  if (!there) return false;
  StagingEnv staging(env);
  HQL_ASSIGN(staged, sequences_in(staging, dir));
  return !staged.empty();
}

base::Status install_staged(base::Env& env, const std::string& dir) {
  // A process may have died between a rename and its sync.
  HQL_TRY(env.sync_dir(dir));
  StagingEnv staging(env);
  HQL_ASSIGN(staged, sequences_in(staging, dir));
  if (staged.empty()) return base::ok();
  HQL_ASSIGN(damaged, copies_damage(staging, dir, staged.front()));
  HQL_ASSIGN(live, sequences_in(env, dir));
  for (const std::uint64_t sequence : live) {
    if (sequence >= staged.front()) break;
    const std::string path = path_of(dir, sequence);
    HQL_TRY(damaged ? env.rename(path, path + kKeptSuffix) : env.remove(path));
  }
  // The lowest one comes last. As long as it is staged, it tells the old segments from the new ones.
  std::reverse(staged.begin(), staged.end());
  for (const std::uint64_t sequence : staged) {
    HQL_TRY(env.sync_dir(dir));
    const std::string path = path_of(dir, sequence);
    HQL_TRY(env.rename(path + kStagedSuffix, path));
  }
  return env.sync_dir(dir);
}

}  // namespace wal
