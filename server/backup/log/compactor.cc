// See compactor.h.
#include "server/backup/log/compactor.h"

#include "server/backup/log/entries.h"
#include "server/backup/store/download.h"

namespace backup {
namespace {

using base::Code;
using base::Index;
using base::Result;
using base::Status;

constexpr std::size_t kRunMin = 60;
constexpr std::size_t kRunMax = 1000;
constexpr std::uint64_t kSmallMax = std::uint64_t{8} << 20;  // packed; a larger piece stays as it is
constexpr std::uint64_t kJoinedMax = std::uint64_t{32}
                                     << 20;  // a restore fetches at most so much before and after what it needs

// `run` without the pieces at its front that are larger than all after them; empty if that is too little.
std::vector<LogObject> due_part(std::vector<LogObject> run, std::uint64_t bytes) {
  auto first = run.begin();
  for (; first != run.end() && first->bytes > bytes - first->bytes; ++first) bytes -= first->bytes;
  run.erase(run.begin(), first);
  if (run.size() < kRunMin && bytes + kSmallMax < kJoinedMax) run.clear();
  return run;
}

}  // namespace

std::vector<LogObject> run_to_join(const std::vector<LogObject>& log, const std::set<Index>& seams) {
  std::vector<LogObject> run;
  std::uint64_t bytes = 0;
  Index end;
  for (const LogObject& piece : log) {
    if (piece.last <= end) continue;  // an earlier one has all of it
    const bool continues = piece.first <= end.next() && seams.count(piece.first) == 0 && piece.bytes < kSmallMax &&
                           bytes + piece.bytes <= kJoinedMax && run.size() < kRunMax;
    if (!continues) {
      std::vector<LogObject> due = due_part(std::exchange(run, {}), std::exchange(bytes, 0));
      if (!due.empty()) return due;
    }
    end = piece.last;
    if (piece.bytes >= kSmallMax) continue;
    run.push_back(piece);
    bytes += piece.bytes;
  }
  return due_part(std::move(run), bytes);
}

Result<bool> Compactor::compact(std::uint64_t cluster, const History& history) {
  if (!history.log.empty()) seams_.erase(seams_.begin(), seams_.lower_bound(history.log.front().first));
  const std::vector<LogObject> run = run_to_join(history.log, seams_);
  if (run.empty()) return false;
  HQL_TRY(env_.make_dir(folder_));
  const std::string path = folder_ + "/.joined.zst";
  const auto count = write_joined(run, path);
  LogObject joined{"", run.front().first, count ? run[*count - 1].last : Index(), 0};
  joined.key = log_key(cluster, joined.first, joined.last);
  const Status stored = !count ? count.error() : *count > 1 ? store(joined, path) : base::ok();
  static_cast<void>(env_.remove(path));
  if (!stored) return stored.error();
  std::vector<std::string> keys;
  for (const LogObject& piece : history.log)
    if (*count > 1 && piece.first >= joined.first && piece.last <= joined.last && piece.key != joined.key)
      keys.push_back(piece.key);
  HQL_TRY(in_parallel(keys.size(), [&](std::size_t number) { return catalog_.store().remove(keys[number]); }));
  return true;
}

Result<std::size_t> Compactor::write_joined(const std::vector<LogObject>& run, const std::string& path) {
  std::vector<Object> objects;
  objects.reserve(run.size());
  for (const LogObject& piece : run) objects.push_back({piece.key, piece.bytes});
  Download download(catalog_.store(), std::move(objects));
  std::unique_ptr<EntriesWriter> out;
  base::Micros clock = 0;
  Index next = run.front().first;
  bool seam = false;
  const auto add = [&](const EntriesHead& head, const base::Entry& entry) -> Result<bool> {
    if (!out) {
      HQL_ASSIGN(made, EntriesWriter::create(env_, path, catalog_.keys(), head));
      out = std::move(made);
      clock = head.clock;
    }
    seam = head.clock != clock;
    if (seam || entry.id.index != next) return !seam;  // pieces may overlap
    next = next.next();
    HQL_TRY(out->add(entry));
    return true;
  };
  std::size_t count = 0;
  for (; download.next(); ++count) {
    const Status read = read_entries(download, catalog_.keys(), add);
    // A piece whose key was given up stays as it is.
    if (!read && read.error().code == Code::kConfig) seams_.insert({run[count].first, run[count].last.next()});
    if (!read && read.error().code == Code::kCorrupt)
      static_cast<void>(catalog_.read_through(run[count]));  // marks it, if it stays so
    if (!read) return read.error();
    if (seam) break;
    if (next == run[count].last.next()) continue;
    const std::string why = download.name() + " is damaged: it lacks entries that its name promises";
    catalog_.mark_damaged(run[count].key, why);
    return base::make_error(Code::kCorrupt, why);
  }
  if (seam) seams_.insert(run[count].first);
  HQL_TRY(out->finish());
  return count;
}

Status Compactor::store(const LogObject& joined, const std::string& path) {
  HQL_ASSIGN(file, env_.open(path, base::OpenMode::kReadOnly));
  HQL_ASSIGN(bytes, file->size());
  HQL_TRY(catalog_.store().put(joined.key, path));
  HQL_TRY(catalog_.read_through({joined.key, joined.first, joined.last, bytes}));
  return {};
}

}  // namespace backup
