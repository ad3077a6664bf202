// Start-up scan of the log: redo candidates for each database, then the decisions up to the commit that is known.
#include "node/storage/recovery.h"

#include <algorithm>
#include <set>

namespace node {
namespace {

using base::Code;
using base::Entry;
using base::Index;
using base::LogId;
using base::Result;
using base::Status;

constexpr std::size_t kScanBytesMax = std::size_t{4} << 20;

// Calls `each` for every entry in (from, to], payload included, in order.
Status scan(wal::Log& log, Index from, Index to, const std::function<void(const Entry&)>& each) {
  Index next = from.next();
  while (next <= to) {
    HQL_ASSIGN(entries, log.read(next, to, kScanBytesMax));
    if (entries.empty())
      return base::make_error(Code::kCorrupt, "the log does not return entry " + std::to_string(next.value));
    for (const Entry& entry : entries) {
      if (entry.id.index != next)
        return base::make_error(Code::kCorrupt, "the log returns another entry than " + std::to_string(next.value));
      HQL_TRY(check_known(entry));
      each(entry);
      next = next.next();
    }
  }
  return base::ok();
}

// What the scan knows of one database, live or dropped by now.
struct Seen {
  Ledger::Database database;
  LogId base;
  bool has_files = false;
  std::vector<pages::RedoCandidate> candidates;
};

// Decides `entry`, and keeps what the applier has to do. The applier reads the bytes of a transaction from the log again.
Decision replay(Ledger& ledger, Entry entry, std::vector<Decision>& to_apply, EarlierCommands& commands) {
  if (!entry.payload) entry.payload = base::share({});
  Decision decision = ledger.decide(entry);
  commands.decided(decision, UINT64_MAX);
  if (decision.effect != Effect::kPublish && decision.effect != Effect::kCreate && decision.effect != Effect::kDrop)
    return decision;
  Decision& kept = to_apply.emplace_back(decision);
  if (kept.effect == Effect::kPublish) kept.payload = nullptr;
  for (PartRef& part : kept.parts) part.payload = nullptr;
  kept.messages.clear();  // nobody listened then
  return decision;
}

class Scanner {
 public:
  Scanner(Ledger start, base::Incarnation self, pages::ImageFactory& images)
      : ledger_(std::move(start)), commands_(self, ledger_.at().index), images_(images) {
    for (const auto& [id, database] : ledger_.databases()) see(database);
  }

  void each(const Entry& entry) {
    const Decision decision = replay(ledger_, entry, decisions_, commands_);
    if (decision.effect == Effect::kCreate) see(*ledger_.find(decision.db));
    if (decision.effect == Effect::kPublish) add_candidate(decision);
  }
  std::map<base::DatabaseId, Seen>& seen() { return seen_; }
  // At the end of the log.
  Ledger& ledger() { return ledger_; }
  std::vector<Decision>& decisions() { return decisions_; }
  EarlierCommands& commands() { return commands_; }
  // Parts whose payload the ledger did not keep are fetched with this.
  std::function<base::SharedBytes(LogId)> fetch;

 private:
  void see(const Ledger::Database& database) {
    Seen& entry = seen_[database.id];
    entry.database = database;
    const auto base = images_.recorded_base(database.name);
    // A name may have had other databases before: the files are this one's when their base is not older than it.
    entry.has_files = base && base->index.value >= database.id.value;
    if (!entry.has_files) return;
    entry.base = *base;
    // A database of the same name that was created later owns the files.
    const auto [owner, first] = owners_.try_emplace(database.name, database.id);
    if (first || owner->second >= database.id) return;
    seen_[owner->second].has_files = false;
    owner->second = database.id;
  }

  void add_candidate(const Decision& decision) {
    Seen& entry = seen_[decision.db];
    if (!entry.has_files || decision.id.index <= entry.base.index) return;
    pages::RedoCandidate candidate{decision.id, decision.header.digest_after, decision.header.size_after, {}};
    if (const auto tx = pages::decode_tx(*decision.payload))
      for (const pages::Patch& patch : tx->patches) candidate.touched.push_back(patch.page);
    for (const PartRef& ref : decision.parts) {
      const base::SharedBytes payload = ref.payload ? ref.payload : fetch(ref.id);
      if (!payload) continue;
      if (const auto part = pages::decode_tx_part(*payload))
        for (const pages::Patch& patch : part->patches) candidate.touched.push_back(patch.page);
    }
    std::sort(candidate.touched.begin(), candidate.touched.end());
    candidate.touched.erase(std::unique(candidate.touched.begin(), candidate.touched.end()), candidate.touched.end());
    entry.candidates.push_back(std::move(candidate));
  }

  Ledger ledger_;
  std::vector<Decision> decisions_;
  EarlierCommands commands_;
  pages::ImageFactory& images_;
  std::map<base::DatabaseId, Seen> seen_;
  std::map<std::string, base::DatabaseId> owners_;  // of the files, by name
};

// Sync points and creations wait for the log (R8): only another disk, or a bug, makes this.
Result<std::unique_ptr<pages::DatabaseImage>> beyond_log(Index base, Index last) {
  return base::make_error(Code::kForeignWrite, "its files are durable up to entry " + std::to_string(base.value) +
                                                   ", beyond the end of the log, entry " + std::to_string(last.value));
}

pages::ImageState state_of(const base::Error& error) {
  return error.code == Code::kForeignWrite ? pages::ImageState::kForeignWrite : pages::ImageState::kDiverged;
}

// The files of a database were set aside (`hiqlite rebuild`, or it was ahead of the log), or are being made again since then and are not yet
// where the catalogue is: a log that still has its first entry makes them from the start.
bool makes_again(const wal::Recovered& log, const Meta& meta, pages::ImageFactory& images) {
  if (log.floor.index) return false;
  for (const CatalogueRow& row : meta.catalogue.rows)
    if (const auto base = images.recorded_base(row.name); !base || base->index < row.last.index) return true;
  return false;
}

// Whether this node decides alone, and did so for every entry of its log: then no entry can be taken back, and all are committed.
bool decides_alone(const raft::Restored& restored, base::Member self) {
  const auto alone = [self](const raft::Configuration& each) {
    return !each.joint() && each.voters.size() == 1 && each.voters.front().member == self;
  };
  bool known = restored.floor.index > Index{};
  if (known && !alone(restored.floor_configuration)) return false;
  for (const Entry& entry : restored.entries) {
    if (entry.kind != base::EntryKind::kConfig) continue;
    const auto configuration = raft::decode_configuration(base::view_of(entry.payload));
    if (!configuration || !alone(*configuration)) return false;
    known = true;
  }
  return known;
}

// A database that was dropped and has no files of its own any more takes no part: made again only to be dropped, it would take the files of
// a younger one of its name with it.
void leave_out_gone(RecoveredNode& out) {
  std::set<base::DatabaseId> with_files;
  for (const OpenedDatabase& each : out.databases)
    if (each.image) with_files.insert(each.database.id);
  const auto gone = [&](base::DatabaseId id) { return out.ledger.find(id) == nullptr && with_files.count(id) == 0; };
  std::erase_if(out.decisions, [&gone](const Decision& each) { return gone(each.db); });
  std::erase_if(out.databases, [&gone](const OpenedDatabase& each) { return gone(each.database.id); });
}

// Makes `content` the newest transaction of database `id`: in the log, in what is known of it, and in the ledger at its end.
Result<LogId> adopt(wal::Log& log, RecoveredNode& out, Ledger& ledger, base::DatabaseId id,
                    const pages::AheadOfLog& content, const base::Origin& origin) {
  const Ledger::Database* const database = ledger.find(id);
  if (database == nullptr) return base::make_error(Code::kForeignWrite, "it was dropped, and is not as it was then");
  const LogId at{std::max(out.restored.hard.term, ledger.at().term), ledger.at().index.next()};
  HQL_ASSIGN(payload, adopting_transaction(*database, content, at, origin));
  const auto& held = out.restored.entries;
  const base::Micros time = held.empty() ? out.restored.floor_time : held.back().time;
  const Entry entry{at, base::EntryKind::kData, payload, time};
  wal::Append append;
  append.entries.push_back(entry);
  HQL_TRY(log.append_batch({std::move(append)}));
  CHECK(ledger.decide(entry).effect == Effect::kPublish);
  out.restored.entries.push_back({at, base::EntryKind::kData, nullptr, time});
  out.restored.sizes.push_back(payload->size());
  out.warnings.push_back(
      "database " + database->name + " was ahead of the log, which has lost its end in a power cut: its content (" +
      std::to_string(content.changed.size()) + " pages differ) was adopted as entry " + std::to_string(at.index.value));
  return at;
}

// The files of a database that had stopped before may be older than what the catalogue rests on. The log is decided from the catalogue on, so nobody
// would ever bring what they lack.
void take_image(std::unique_ptr<pages::DatabaseImage> image, bool in_catalogue, OpenedDatabase& database) {
  const pages::ImageStatus found = image->status();
  const Ledger::Database& known = database.database;
  database.applied = found.applied;
  database.image = std::move(image);
  if (!in_catalogue || found.applied.index >= known.last.index || found.digest == known.digest) return;
  database.state = pages::ImageState::kDiverged;
  database.error =
      base::make_error(Code::kDiverged, "its files end at entry " + std::to_string(found.applied.index.value) +
                                            ", and what follows is no longer in the log");
}

// Decides the log from the catalogue `start` on: that of `meta`, or an empty one for the log from its first entry.
class Recovery {
 public:
  Recovery(wal::Opened& opened, const Meta& meta, Catalogue start, pages::ImageFactory& images, const AheadRule& ahead,
           const LoadShared& load_shared)
      : opened_(opened),
        meta_(meta),
        start_(std::move(start)),
        images_(images),
        ahead_(ahead),
        load_shared_(load_shared) {}

  // The log is decided to its end, for what the databases may hold. If not all of it is known to be committed, it is decided again as far as it is.
  // `shared`: the shared state of `start`, or null.
  Result<RecoveredNode> run(std::shared_ptr<cache::State> shared) {
    HQL_TRY(take_log());
    Scanner scanner(ledger_at(start_, std::move(shared)), meta_.incarnation, images_);
    scanner.fetch = [this](LogId id) -> base::SharedBytes {
      auto entries = opened_.log->read(id.index, id.index, 1);
      return entries && !entries->empty() ? entries->front().payload : nullptr;
    };
    const Index from = start_.at.index;
    if (committed_with(start_.at) == from) {  // else what follows in the log is not what followed the catalogue
      HQL_TRY(scan(*opened_.log, from, last_, [&scanner](const Entry& entry) { scanner.each(entry); }));
    }

    // A database contains committed transactions only (R8): its position says more about the commit than the hint in the hard state may.
    committed_ = std::max(committed_with(meta_.catalogue.at), std::min(out_.restored.hard.commit, last_));
    for (const auto& [id, seen] : scanner.seen()) {
      const bool in_catalogue = id.value <= from.value;
      if (seen.has_files) {
        HQL_TRY(open(seen, in_catalogue, scanner.ledger()));
      } else if (in_catalogue) {  // else its CreateDatabase entry makes it
        add_missing(seen);
      }
    }
    if (!damaged() && decides_alone(out_.restored, {meta_.node, meta_.incarnation})) committed_ = last_;
    out_.restored.applied = std::min(committed_, last_);
    if (start_.at.index == from && last_ == found_ && scanner.ledger().at().index == std::max(committed_, from)) {
      out_.ledger = std::move(scanner.ledger());
      out_.decisions = std::move(scanner.decisions());
      out_.commands = std::move(scanner.commands());
    } else {
      scanner.ledger() = Ledger();  // a large shared state is in memory only once
      HQL_TRY(decide());
    }
    leave_out_gone(out_);
    return std::move(out_);
  }

 private:
  [[nodiscard]] bool damaged() const { return opened_.damage.has_value(); }

  // What the core goes on with.
  Status take_log() {
    wal::Recovered& log = opened_.recovered;
    raft::Restored& restored = out_.restored;
    if (!log.hard_state.empty()) {
      HQL_ASSIGN(hard, raft::decode_hard_state(log.hard_state));
      restored.hard = hard;
    }
    restored.floor = log.floor;
    restored.floor_time = log.floor_time;
    if (meta_.floor.configuration) restored.floor_configuration = *meta_.floor.configuration;
    restored.entries = std::move(log.entries);
    restored.sizes = std::move(log.sizes);
    last_ = found_ = restored.entries.empty() ? log.floor.index : restored.entries.back().id.index;
    // A damaged log may end before the catalogue: what is missing comes again from a peer and is known to be decided (R12).
    if (start_.at.index < log.floor.index || (start_.at.index > last_ && !damaged()))
      return base::make_error(Code::kCorrupt, "the catalogue in the meta file is of entry " +
                                                  std::to_string(start_.at.index.value) + ", which is not in the log");
    limit_votes(opened_, restored);
    // What the log holds may be what a truncation had removed that is lost with the damage: a hint from behind it says nothing of these
    // entries. The leader tells the commit again.
    if (damaged()) restored.hard.commit = {};
    return base::ok();
  }

  // How far the log is committed when `id` is. A database from a snapshot has a position of the leader's log, and this one may end in entries that
  // were replaced there. So only an entry of the same term proves anything; with damage, only that very entry.
  [[nodiscard]] Index committed_with(LogId id) const {
    const Index begin = out_.restored.floor.index;
    const Index end = std::min(id.index, found_);
    if (end <= begin || (damaged() && end < id.index)) return begin;
    return out_.restored.entries[end.value - begin.value - 1].id.term == id.term ? end : begin;
  }

  Ledger ledger_at(const Catalogue& catalogue, std::shared_ptr<cache::State> shared) {
    out_.shared_file = shared ? catalogue.shared : Index{};
    return Ledger(catalogue, shared ? std::move(shared) : std::make_shared<cache::State>());
  }

  void add_missing(const Seen& seen) {
    OpenedDatabase& database = out_.databases.emplace_back();
    database.database = seen.database;
    database.error = base::make_error(Code::kCorrupt, "the files of database " + seen.database.name + " are missing");
    database.state = pages::ImageState::kDiverged;
  }

  // Adds the database with its image or, when the files cannot be opened, with the error. `at_end`: the ledger at the end of the log.
  Status open(const Seen& seen, bool in_catalogue, Ledger& at_end) {
    // Files with a base are those of a committed creation, also when they cannot be opened.
    committed_ = std::max(committed_, committed_with(seen.base));
    const bool beyond =
        ahead_.policy != AheadPolicy::kImpossible && !damaged() && seen.base.index > std::max(last_, meta_.copied);
    bool is_ahead = beyond;
    auto image = beyond ? beyond_log(seen.base.index, last_)
                        : images_.open(seen.database.name, seen.database.id, seen.database.page_size, seen.candidates,
                                       when_ahead(seen.database.id, at_end, is_ahead));
    if (!damaged()) last_ = std::max(last_, at_end.at().index);  // one was adopted
    OpenedDatabase database;
    database.database = seen.database;
    if (image) {
      take_image(std::move(*image), in_catalogue, database);
      // A position found by its digest: an entry that was removed can have made the same content as the one that replaced it.
      if (!damaged()) committed_ = std::max(committed_, committed_with(database.applied));
    } else if (is_ahead && ahead_.policy == AheadPolicy::kRebuild && !opened_.recovered.floor.index) {
      return make_again(seen.database.name, image.error());
    } else if (image.error().code == Code::kOwned || image.error().code == Code::kFull) {
      return image.error();  // of the moment: nothing is known about the files, and the next start finds them free
    } else {
      database.error = image.error();
      database.state = is_ahead ? pages::ImageState::kAheadOfLog : state_of(image.error());
    }
    out_.databases.push_back(std::move(database));
    return base::ok();
  }

  // What to do with a database that turns out to be ahead of the log.
  pages::Adopt when_ahead(base::DatabaseId id, Ledger& at_end, bool& is_ahead) {
    if (ahead_.policy == AheadPolicy::kImpossible) return nullptr;
    return [this, id, &at_end, &is_ahead](const pages::AheadOfLog& content) -> Result<LogId> {
      if (ahead_.policy == AheadPolicy::kAdopt) return adopt(*opened_.log, out_, at_end, id, content, ahead_.origin);
      is_ahead = true;
      return base::make_error(Code::kForeignWrite, std::string("it holds transactions that the log has lost ") +
                                                       (damaged() ? "to damage" : "in a power cut"));
    };
  }

  // The log has everything from the beginning, and what it has lost comes from the leader.
  Status make_again(const std::string& name, const base::Error& why) {
    HQL_TRY(images_.set_aside(name, ahead_.aside_suffix));
    out_.warnings.push_back("database " + name + " was ahead of the log (" + why.message +
                            "): it is rebuilt from the log; its files are kept as " + name + "*" + ahead_.aside_suffix);
    start_ = Catalogue();
    return base::ok();
  }

  // Up to the commit: the ledger there, and what the applier has to do.
  Status decide() {
    out_.ledger = ledger_at(start_, start_.shared && out_.shared_file ? load_shared_(start_.shared) : nullptr);
    out_.commands = EarlierCommands(meta_.incarnation, start_.at.index);
    return scan(*opened_.log, start_.at.index, committed_,
                [this](const Entry& entry) { replay(out_.ledger, entry, out_.decisions, out_.commands); });
  }

  wal::Opened& opened_;
  const Meta& meta_;
  Catalogue start_;
  pages::ImageFactory& images_;
  const AheadRule& ahead_;
  const LoadShared& load_shared_;
  RecoveredNode out_;
  Index found_;      // the end of the log as it was found
  Index last_;       // its end: adopting appends
  Index committed_;  // as far as is known
};

}  // namespace

void limit_votes(const wal::Opened& opened, raft::Restored& restored) {
  if (!opened.damage) return;
  restored.may_vote = false;
  restored.vote_floor = opened.damage->last_known;
}

Result<RecoveredNode> recover_node(wal::Opened& opened, const Meta& meta, pages::ImageFactory& images,
                                   const AheadRule& ahead, const LoadShared& load_shared) {
  bool anew = makes_again(opened.recovered, meta, images);
  std::shared_ptr<cache::State> shared = !anew && meta.catalogue.shared ? load_shared(meta.catalogue.shared) : nullptr;
  // The log that still has its first entry makes the shared state again, if its file is lost.
  if (meta.catalogue.shared && !shared && !opened.recovered.floor.index) anew = true;
  return Recovery(opened, meta, anew ? Catalogue() : meta.catalogue, images, ahead, load_shared).run(std::move(shared));
}

}  // namespace node
