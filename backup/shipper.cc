// See shipper.h.
#include "backup/shipper.h"

#include <algorithm>
#include <cstdlib>

#include "backup/catalog.h"
#include "backup/packed_check.h"
#include "base/posix_env.h"

namespace backup {

using base::Code;
using base::Entry;
using base::Index;
using base::Result;
using base::Status;

namespace {

constexpr std::uint64_t kSmallBytesMax = std::uint64_t{8} << 20;
constexpr base::Micros kSmallTimeMax = 3600 * base::kSecond;
constexpr std::size_t kSmallMax = 200;             // pieces that a restore would fetch one by one
constexpr base::Micros kClockMax = base::kSecond;  // so much may the clock of joined pieces differ
constexpr base::Micros kBackupAgeMax = base::Micros{8} * 86400 * base::kSecond;

}  // namespace

// Goes on where the store ends. With an empty one, at the newest backup; without any, at the next entry: older ones are of no use.
Status Shipper::begin(Source& source) {
  HQL_ASSIGN(last, last_stored(base::posix_env(), store_, folder_, source.node().status().cluster_id));
  next_ = (last ? last : source.node().status().commit_index).next();
  keep_small();
  return {};
}

Result<bool> Shipper::lacks_backup(Source& source) {
  if (!next_) return false;
  const std::uint64_t cluster = source.node().status().cluster_id;
  HQL_ASSIGN(backups, list_backups(base::posix_env(), store_, folder_));
  const auto newest =
      std::find_if(backups.rbegin(), backups.rend(), [&](const Manifest& each) { return each.cluster == cluster; });
  if (newest == backups.rend()) return true;
  const Index index = newest->catalogue.at.index;
  const bool old = base::posix_env().wall_clock() - newest->made > kBackupAgeMax;
  return index.next() < gap_ || (old && index < stored());
}

// What is stored in small pieces stays so.
void Shipper::keep_small() {
  small_.clear();
  small_bytes_ = 0;
}

Status Shipper::ship(Source& source) {
  if (!next_) HQL_TRY(begin(source));
  const std::uint64_t cluster = source.node().status().cluster_id;
  for (;;) {
    HQL_TRY(source.may_go_on());
    const base::Micros asked_at = base::posix_env().now();
    const auto entries = source.entries(*next_);
    if (!entries && entries.error().code == Code::kNotFound) {
      next_ = gap_ = source.node().status().commit_index.next();
      keep_small();
    }
    if (!entries) return entries.error();
    if (entries->empty()) {
      stored_at_ = asked_at;
      break;
    }
    const base::Micros clock = source.clock();
    HQL_ASSIGN(piece, store(cluster, *entries, clock));
    if (std::abs(clock - small_clock_) > kClockMax) keep_small();  // somebody has set the clock
    if (small_.empty()) {
      small_since_ = asked_at;
      small_clock_ = clock;
    }
    small_bytes_ += piece.bytes;
    small_.push_back(std::move(piece));
    next_ = entries->back().id.index.next();
  }
  const bool due = small_bytes_ >= kSmallBytesMax || small_.size() >= kSmallMax ||
                   base::posix_env().now() - small_since_ >= kSmallTimeMax;
  return small_.size() > 1 && due ? join(cluster) : base::ok();
}

Result<LogObject> Shipper::store(std::uint64_t cluster, const std::vector<Entry>& entries, base::Micros clock) {
  const std::string path = folder_ + "/piece.zst";
  HQL_TRY(base::posix_env().make_dir(folder_));
  HQL_ASSIGN(out, EntriesWriter::create(base::posix_env(), path, keys_, {cluster, clock}));
  std::uint64_t bytes = 0;
  for (const Entry& entry : entries) {
    HQL_TRY(out->add(entry));
    bytes += entry.size();
  }
  HQL_TRY(out->finish());
  const LogObject piece{log_key(cluster, entries.front().id.index, entries.back().id.index), entries.front().id.index,
                        entries.back().id.index, bytes};
  HQL_TRY(store_.put(piece.key, path));
  return piece;
}

// One object for the small ones: they are read back, so nothing is kept here meanwhile.
Status Shipper::join(std::uint64_t cluster) {
  base::Env& env = base::posix_env();
  const std::string joined = folder_ + "/joined.zst";
  const std::string path = folder_ + "/piece.zst";
  std::unique_ptr<EntriesWriter> out;
  // A backup that was made since needs nothing before it, so the first ones may have been removed.
  while (!small_.empty()) {
    HQL_ASSIGN(there, store_.list(small_.front().key));
    if (!there.empty()) break;
    small_.erase(small_.begin());
  }
  for (const LogObject& piece : small_) {
    HQL_TRY(store_.get(piece.key, path));
    const auto add = [&](const EntriesHead& head, const Entry& entry) -> Result<bool> {
      if (!out) {
        HQL_ASSIGN(made, EntriesWriter::create(env, joined, keys_, head));
        out = std::move(made);
      }
      HQL_TRY(out->add(entry));
      return true;
    };
    HQL_TRY(read_entries(env, path, keys_, add));
  }
  if (!out) return {};
  HQL_TRY(out->finish());
  const std::vector<LogObject> small = std::exchange(small_, {});
  small_bytes_ = 0;
  const std::string key = log_key(cluster, small.front().first, small.back().last);
  HQL_TRY(store_.put(key, joined));
  // The small ones go only when the large one can be had again (R20).
  HQL_TRY(store_.get(key, path));
  HQL_ASSIGN(written, hash_file(env, joined));
  HQL_ASSIGN(read, hash_file(env, path));
  if (!(read == written)) {
    static_cast<void>(store_.remove(key));
    return base::make_error(Code::kCorrupt, store_.name() + " does not return " + key + " as it was stored");
  }
  for (const LogObject& piece : small) HQL_TRY(store_.remove(piece.key));
  return {};
}

}  // namespace backup
