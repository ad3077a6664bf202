// See chain_room.h.
#include "node/write/chain_room.h"

#include <algorithm>
#include <variant>

#include "base/error_facts.h"

namespace node {
namespace {

using base::Index;

constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;
constexpr std::uint64_t kTotalsApart = 64 << 10;
// A larger credit is not told. A node tells its credit after each part, so no chain uses this much unnoticed.
constexpr std::uint64_t kAmpleCredit = 1024 * kMiB;
constexpr std::uint64_t kCreditChangeMin = kMiB / 4;
constexpr base::Micros kTellEvery = base::kSecond;
constexpr base::Micros kCreditAgeMax = 30 * base::kSecond;
// The origin of a larger transaction has its pages in a temporary file, whose space the -wal gets afterwards.
constexpr std::uint64_t kSpilledMin = 8 * kMiB;
// The leader's view of a credit is a little older than the follower's own.
constexpr std::uint64_t kFollowerSlack = kMiB;
// Credit comes back when a compaction or a checkpoint ends. So long a follower waits for that.
constexpr base::Micros kRefusedMin = base::kSecond;
constexpr base::Micros kSnapshotPause = 3 * base::kSecond;

std::uint64_t excess(std::uint64_t bytes, std::uint64_t over) { return bytes - std::min(bytes, over); }

bool is_part(const base::Entry& entry) {
  if (entry.kind != base::EntryKind::kData || !entry.payload) return false;
  const auto type = pages::entry_type(*entry.payload);
  return type && *type == pages::EntryType::kTxPart;
}

}  // namespace

ChainRoom::ChainRoom(Site& site, Driver& driver, Peers& peers, const Databases& databases, DiskRoom& disk,
                     const wal::Recovered& log, base::Task fell_behind)
    : site_(site),
      driver_(driver),
      peers_(peers),
      databases_(databases),
      disk_(disk),
      fell_behind_(std::move(fell_behind)),
      totals_{{Index{}, 0}} {
  for (std::size_t i = 0; i < log.entries.size(); ++i) add(log.entries[i].id.index, log.sizes[i]);
}

// --- the credit ----------------------------------------------------------------------------------------------------------------

void ChainRoom::add(Index index, std::uint64_t size) {
  while (totals_.size() > 1 && totals_.back().first >= index) {  // the log was truncated
    totals_.pop_back();
    total_ = totals_.back().second;
  }
  total_ += size;
  if (total_ - totals_.back().second >= kTotalsApart) totals_.emplace_back(index, total_);
}

void ChainRoom::appended(const std::vector<base::Entry>& entries) {
  for (const base::Entry& entry : entries) add(entry.id.index, entry.size());
}

std::uint64_t ChainRoom::bytes_after(Index index) const {
  const auto is_known = [index](const auto& each) { return each.first <= index; };
  return total_ - std::prev(std::partition_point(totals_.begin() + 1, totals_.end(), is_known))->second;
}

std::map<base::DatabaseId, std::string> ChainRoom::wals_to_measure(const std::vector<base::DatabaseId>& open) const {
  std::map<base::DatabaseId, std::string> paths;
  if (own_credit().bytes >= kAmpleCredit) return paths;
  for (const base::DatabaseId db : open)
    if (const Ledger::Database* const database = databases_.ledger().find(db))
      paths[db] = site_.config.data_dir + "/db/" + database->name + "-wal";
  return paths;
}

bool ChainRoom::cannot_publish() const {
  return disk_.full() && databases_.applying().applied() < databases_.ledger().at().index;
}

// It counts as free what a compaction or a checkpoint will free. So it refuses only what no wait would let in.
ChainRoom::Credit ChainRoom::own_credit() const {
  const Ledger& ledger = databases_.ledger();
  Credit credit{ledger.at().index, 0, driver_.has_core() ? driver_.core().term() : base::Term{}, site_.now()};
  if (cannot_publish()) return credit;
  std::uint64_t room = std::min(volume_.bytes, UINT64_MAX / 4);
  for (const auto& [db, size] : volume_.wals)
    if (size > site_.config.wal_file_max && !ledger.chained().contains(db)) room += size;
  room = excess(room, volume_.reserve);
  for (const auto& [db, pages] : file_pages_)  // the next checkpoint needs that
    if (const Ledger::Database* const database = ledger.find(db))
      room = excess(room, excess(database->size, pages) * database->page_size);
  // A part takes its bytes twice, in the log and in the -wal, unless that file is long enough already.
  std::uint64_t spare_in_wals = ledger.chain_open() ? 0 : room;
  if (ledger.chain_open()) room = excess(room, excess(bytes_after(compactable_), bytes_after(credit.after)));
  for (const auto& [db, bytes] : ledger.chained()) {
    const auto found = volume_.wals.find(db);
    const std::uint64_t wal = found != volume_.wals.end() ? found->second : 0;
    if (bytes >= kSpilledMin && ledger.chain_of(db)->origin.incarnation == site_.self.incarnation) {
      room += wal;  // staged frames give way to the log
      spare_in_wals = room;
    } else {
      room = excess(room, excess(bytes, wal));
      spare_in_wals += excess(wal, bytes);
    }
  }
  // The log leaves up to a part unused at the end of every second segment, and of every third one if a part fills a segment.
  const std::uint64_t parts =
      std::max<std::uint64_t>(2, 2 * std::max(volume_.segment_size / kMiB, std::uint64_t{1}) - 1);
  credit.bytes = std::min(room / (parts + 1) * parts, (room + spare_in_wals) / (2 * parts + 1) * parts);
  return credit;
}

bool ChainRoom::covers(const Credit& credit, std::uint64_t bytes) const {
  return bytes_after(credit.after) + bytes <= credit.bytes;
}

bool ChainRoom::is_over_budget() const {
  return bytes_after(compactable_) > std::min(site_.config.log_keep, volume_.bytes / 3);
}

void ChainRoom::checkpointed(base::DatabaseId db, pages::PageNo pages) {
  const auto found = file_pages_.find(db);
  const Ledger::Database* const database = databases_.ledger().find(db);
  if (found == file_pages_.end()) return;
  found->second = pages;
  if (database == nullptr || database->size <= pages) file_pages_.erase(found);
}

void ChainRoom::update(Index compactable, Index floor) {
  std::erase_if(file_pages_, [this](const auto& each) { return databases_.ledger().find(each.first) == nullptr; });
  for (const auto& [db, bytes] : databases_.ledger().chained())
    if (const Ledger::Database* const database = databases_.ledger().find(db))
      file_pages_.try_emplace(db, database->size);
  compactable_ = compactable;
  while (totals_.size() > 1 && totals_[1].first <= floor) totals_.pop_front();
  if (!databases_.ledger().chain_open()) has_given_up_ = false;
  report();
}

// To a leader of an earlier release the word is the progress of a chain that does not exist.
void ChainRoom::report() {
  if (!driver_.has_core() || peers_.level_of(driver_.core().leader()) < Level::kStaging) return;
  const Credit credit = own_credit();
  if (credit.bytes >= kAmpleCredit && !told_) return;
  if (told_ && told_->term == credit.term && credit.at - told_->at < kTellEvery &&
      std::max(credit.bytes, told_->bytes) - std::min(credit.bytes, told_->bytes) < kCreditChangeMin &&
      bytes_after(told_->after) - bytes_after(credit.after) < kCreditChangeMin)
    return;
  const LeaseWord word{LeaseWord::Kind::kStaged, credit.term, {}, base::LeaseId{credit.bytes},
                       databases_.ledger().at(), false};
  if (!peers_.send(driver_.core().leader().id, base::Channel::kControl, FrameKind::kLease, encode(word))) return;
  told_ = credit.bytes < kAmpleCredit ? std::optional(credit) : std::nullopt;
}

// --- the leader ----------------------------------------------------------------------------------------------------------------

void ChainRoom::heard(base::NodeId from, const LeaseWord& word) {
  credits_[from] = {word.last.index, word.lease.value, word.term, site_.now()};
  if (word.lease.value >= kAmpleCredit) credits_.erase(from);
}

base::Status ChainRoom::admit(std::uint64_t bytes) {
  const auto refuse = [](const std::string& why) {
    return base::make_error(base::Code::kFull,
                            why + "; it was not applied: enlarge the volume, or write less in one transaction");
  };
  const bool has_credit = covers(own_credit(), bytes);
  if (has_credit && credits_.empty()) return base::ok();
  const std::vector<raft::MemberInfo> voters = driver_.core().status().configuration.voters;
  std::size_t with_room = 0;
  std::string lacking;
  for (const raft::MemberInfo& voter : voters) {
    if (!peers_.reachable(voter.member)) continue;
    const auto told = credits_.find(voter.member.id);
    const bool is_known = told != credits_.end() && told->second.term == driver_.core().term() &&
                          site_.now() - told->second.at < kCreditAgeMax;
    if (voter.member == site_.self ? has_credit : !is_known || covers(told->second, bytes)) {
      ++with_room;
    } else {
      lacking += (lacking.empty() ? "" : " and of ") + site_.node_name(voter.member.id);
    }
  }
  if (voters.size() > 1 && !lacking.empty() && with_room <= voters.size() / 2)
    return base::with_facts(
        refuse("no majority has room for this large transaction: it would leave the disk of " + lacking + " full"),
        {.majority_is_full = true});
  if (has_credit) return base::ok();
  if (voters.size() > 1) disk_.met_full();  // so a node with room takes the leadership
  return refuse("the disk of " + site_.config.data_dir + " is too full for this large transaction");
}

// --- a follower ----------------------------------------------------------------------------------------------------------------

bool ChainRoom::takes(const raft::Message& message) {
  const auto* const request = std::get_if<raft::AppendRequest>(&message.body);
  if (request == nullptr || request->entries.empty() || message.term != driver_.core().term()) return true;
  const Index last = driver_.core().last().index;
  if (request->previous.index > last || request->entries.back().id.index <= last) return true;  // it adds nothing
  std::uint64_t bytes = 0;
  for (const base::Entry& entry : request->entries)
    if (entry.id.index > last && is_part(entry)) bytes += entry.size();
  Credit credit = bytes > 0 ? own_credit() : Credit{};
  if (credit.bytes > 0)
    credit.bytes += kFollowerSlack;  // without credit, the slack would let in one part after the other
  if (bytes > 0 && !covers(credit, bytes)) {
    if (!refused_since_) refused_since_ = site_.now();
    if (site_.now() - *refused_since_ < kRefusedMin) return false;
    // Otherwise the leader needs this node for a majority, and the abort comes only after this part.
    if (request->commit > last) {
      has_given_up_ = true;
      disk_.met_full();
      if (site_.now() < snapshot_not_before_) return false;
      snapshot_not_before_ = site_.now() + kSnapshotPause;
      fell_behind_();
      return false;
    }
  }
  refused_since_.reset();
  has_given_up_ = false;
  return true;
}

}  // namespace node
