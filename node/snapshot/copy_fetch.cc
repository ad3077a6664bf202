// Rounds and batches.
#include "node/snapshot/copy_fetch.h"

#include <algorithm>
#include <utility>

#include "cache/saved.h"

namespace node {
namespace {

using base::Bytes;
using base::Code;
using base::Result;

constexpr std::uint64_t kFewPages = 4096;  // a round that moved less is short enough to be repeated as the last one
constexpr int kRoundsMax = 6;
// Requests for pages at a time. So the sender reads and compresses, the network carries, and this node stores side by side.
constexpr std::size_t kWindow = 4;
constexpr std::uint64_t kBatchBytesMax = std::uint64_t{8} << 20;  // a larger database is a batch of its own
constexpr int kPassesMax = 5;                                     // over one database in a round

std::uint64_t database_bytes(const CatalogueRow& row) { return std::uint64_t{row.size} * row.page_size; }

// Puts a piece of the file in its place. The last piece is short: then the state is read from the file, which is no longer needed.
Result<std::shared_ptr<cache::State>> take_shared(base::Env& env, const std::string& folder, std::uint64_t at,
                                                  const Bytes& piece) {
  const std::string path = folder + "/shared";
  HQL_TRY(env.make_dir(folder));
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kCreate));
  if (at == 0) HQL_TRY(file->truncate(0));
  HQL_TRY(file->write(at, piece));
  if (piece.size() == kCopyFileBytesMax) return std::shared_ptr<cache::State>();
  file.reset();
  auto state = std::make_shared<cache::State>();
  HQL_TRY(cache::read_file(env, path, *state));
  HQL_TRY(env.remove(path));
  return state;
}

}  // namespace

void CopyFetch::begin(base::NodeId source, std::optional<base::DatabaseId> only, Done done) {
  CHECK(!done_);
  done_ = std::move(done);
  only_ = only;
  resumes_ = false;
  absent_.clear();
  ++attempt_;
  batch_max_ = kCopyBatchMax;
  moved_ = UINT64_MAX;
  progress_ = {source, "", 0, progress_.pages_moved, site_.self.id};
  begin_round(CopyRound::kMoving);
}

void CopyFetch::resume(base::NodeId source, Done done) {
  begin(source, std::nullopt, std::move(done));
  resumes_ = true;
}

CopyStatus CopyFetch::progress() const {
  CopyStatus now = progress_;
  for (const auto& [db, pass] : batch_) now.bytes_done += pass->bytes_done();
  return now;
}

void CopyFetch::fail(const base::Error& why) {
  if (!running()) return;
  // The installation would drop them, but the transfer needs their room first.
  for (const base::DatabaseId db : std::exchange(absent_, {}))
    if (why.code == base::Code::kFull) databases_.applying().discard(db);
  batch_.clear();
  link_.release();
  std::exchange(done_, nullptr)(why);
}

void CopyFetch::keep_spools(std::set<base::DatabaseId> keep) {
  std::erase_if(held_, [&keep](const auto& each) { return !keep.contains(each.first); });
  site_.parts.maintenance->post([this, keep = std::move(keep)] {
    const base::Status removed = remove_spools(*site_.parts.env, spool_folder(site_.config.data_dir), keep);
    if (!removed) site_.events.error("removing the files of a snapshot transfer: " + base::to_string(removed.error()));
  });
}

// --- a round -----------------------------------------------------------------------------------------------------------------

void CopyFetch::begin_round(CopyRound round) {
  round_ = round;
  moved_before_ = std::exchange(moved_, 0);
  ++progress_.round;
  link_.begin_round(progress_.from, round);
  CopyRequest request;
  request.kind = CopyRequest::Kind::kPlan;
  link_.ask(std::move(request), [this](const Result<Bytes>& body) {
    if (!body) return fail(body.error());
    auto plan = decode_copy_plan(*body);
    if (!plan) return fail(plan.error());
    if (std::exchange(resumes_, false)) return reopen(std::move(*plan));
    take_plan(std::move(*plan));
  });
}

void CopyFetch::reopen(CopyPlan plan) {
  plan_ = std::move(plan);
  reopening_ = true;
  databases_.applying().reopen(plan_.catalogue.rows, [this](const base::Status& status) {
    reopening_ = false;
    if (!status) return fail(status.error());
    if (running()) take_plan(std::exchange(plan_, {}));
  });
}

void CopyFetch::take_plan(CopyPlan plan) {
  plan_ = std::move(plan);
  std::vector<CatalogueRow>& rows = plan_.catalogue.rows;
  std::set<base::DatabaseId> planned;
  for (const CatalogueRow& row : rows) planned.insert(row.id);
  absent_.clear();
  for (const auto& [id, database] : databases_.ledger().databases())
    if (!only_ && id.value <= plan_.catalogue.at.index.value && !planned.contains(id)) absent_.push_back(id);
  keep_spools(std::move(planned));
  if (only_) std::erase_if(rows, [this](const CatalogueRow& row) { return row.id != *only_; });
  left_.clear();
  dropped_.clear();
  progress_.databases_total = static_cast<std::uint32_t>(rows.size());
  progress_.databases_done = 0;
  progress_.bytes_total = progress_.bytes_done = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    progress_.bytes_total += database_bytes(rows[i]);
    if (is_here(rows[i])) {
      count_done(rows[i]);
    } else {
      left_.push_back({i, 0});
    }
  }
  next_batch();
}

// A stopped database takes any state that it is given, and it may have been ahead of the catalogue.
bool CopyFetch::row_suffices(const CatalogueRow& row) const { return !only_ && !databases_.applying().stopped(row.id); }

bool CopyFetch::is_here(const CatalogueRow& row) {
  if (!row_suffices(row)) return false;
  std::optional<std::uint64_t> local_digest;
  if (const SharedImage image = databases_.applying().image(row.id)) {
    const pages::ImageStatus local = image->status();
    local_digest = local.digest;
    if (local.applied == row.last && local.digest == row.digest) {
      held_.erase(row.id);
      return true;
    }
  }
  const Held& held = held_[row.id];
  if (!held.fetched || held.fetched->local_digest != local_digest) return false;
  const pages::Replacement& state = held.fetched->state;
  // A later state of an earlier attempt may be one that a takeover has given up.
  return (state.at == row.last && state.digest == row.digest) ||
         (held.attempt == attempt_ && state.at.index > row.last.index);
}

void CopyFetch::count_done(const CatalogueRow& row) {
  ++progress_.databases_done;
  progress_.bytes_done += database_bytes(row);
}

void CopyFetch::next_batch() {
  if (left_.empty()) return round_done();
  if (link_.sender_is_old()) batch_max_ = 1;  // it stalls when it opens many idle databases at once
  std::vector<Turn> turns;
  for (std::uint64_t bytes = 0; !left_.empty() && turns.size() < batch_max_; left_.pop_front()) {
    bytes += database_bytes(plan_.catalogue.rows[left_.front().row]);
    if (bytes > kBatchBytesMax && !turns.empty()) break;
    turns.push_back(left_.front());
  }
  for (const Turn turn : turns) begin_pass(turn, std::max<std::size_t>(kWindow / turns.size(), 1));
}

void CopyFetch::begin_pass(Turn turn, std::size_t window) {
  const CatalogueRow& row = plan_.catalogue.rows[turn.row];
  progress_.database = row.name;
  Held& held = held_[row.id];
  held.fetched.reset();  // the pass overwrites its pages
  if (!held.spool || held.page_size != row.page_size)
    held.spool =
        std::make_shared<PageSpool>(*site_.parts.env, spool_folder(site_.config.data_dir), row.id, row.page_size);
  held.page_size = row.page_size;
  DatabaseFetch::Params params{row, databases_.applying().image(row.id), held.spool, row_suffices(row), window, {}, {}};
  params.stored = [this](std::size_t count) {
    moved_ += count;
    progress_.pages_moved += count;
  };
  params.done = [this, turn](DatabaseFetch::Outcome outcome) { end_pass(turn, std::move(outcome)); };
  batch_[row.id] = std::make_shared<DatabaseFetch>(site_, link_, std::move(params));
  batch_[row.id]->start();
}

void CopyFetch::end_pass(Turn turn, DatabaseFetch::Outcome outcome) {
  const CatalogueRow& row = plan_.catalogue.rows[turn.row];
  batch_.erase(row.id);
  // A sender with many receivers may have ended the view early.
  if (outcome && !*outcome && round_ == CopyRound::kFixed)
    outcome = base::make_error(Code::kBusy, "its pages do not match their hashes");
  if (outcome) {
    held_[row.id].fetched = std::move(*outcome);
    held_[row.id].attempt = attempt_;
    count_done(row);
  } else if (const Code code = outcome.error().code; code == Code::kDropped && !only_) {
    dropped_.insert(row.id);
    count_done(row);
  } else if ((is_transient_in_copy(code) || code == Code::kFull) && ++turn.tries < kPassesMax) {
    if (code == Code::kFull) batch_max_ = (batch_max_ + 1) / 2;  // descriptors may be short
    left_.insert(code == Code::kFull ? left_.begin() : left_.end(), turn);
  } else {
    return fail(base::make_error(code, row.name + ": " + outcome.error().message));
  }
  if (!batch_.empty()) return;
  link_.release();
  next_batch();
}

void CopyFetch::round_done() {
  if (round_ == CopyRound::kMoving) {
    const bool shrinks = moved_ > kFewPages && moved_ < moved_before_ / 2 && progress_.round < kRoundsMax;
    return begin_round(shrinks ? CopyRound::kMoving : CopyRound::kFixed);
  }
  if (only_ || !plan_.catalogue.shared) return succeed(std::make_shared<cache::State>());
  ask_shared(0);
}

void CopyFetch::ask_shared(std::uint64_t offset) {
  CopyRequest request;
  request.kind = CopyRequest::Kind::kShared;
  request.first = offset;
  link_.ask(std::move(request), [this, offset](Result<Bytes> body) {
    if (!body) return fail(body.error());
    site_.parts.maintenance->post([this, attempt = attempt_, offset, piece = std::move(*body)] {
      const auto taken = take_shared(*site_.parts.env, spool_folder(site_.config.data_dir), offset, piece);
      site_.post([this, attempt, taken, next = offset + piece.size()] {
        if (!running() || attempt != attempt_) return;
        if (!taken) return fail(taken.error());
        if (!*taken) return ask_shared(next);
        // A repeated request for the plan moves the sender on. The log would apply the newer commands a second time.
        if ((*taken)->index() > plan_.catalogue.at.index)
          return fail(base::make_error(Code::kBusy, "the sender's shared state is newer than its plan"));
        succeed(*taken);
      });
    });
  });
}

// The installation consumes the spools. If it fails, the next attempt hashes what is left of them.
void CopyFetch::succeed(std::shared_ptr<cache::State> shared) {
  Copied copied{std::exchange(plan_, {}), {}, std::move(shared), {dropped_.begin(), dropped_.end()}};
  for (const CatalogueRow& row : copied.plan.catalogue.rows) {
    if (dropped_.contains(row.id)) continue;
    if (Held& held = held_[row.id]; held.fetched) {
      copied.databases.push_back({row, std::move(held.fetched->state), held.spool, !held.fetched->local_digest});
    } else {
      copied.databases.push_back({row, {row.last, row.digest, row.size, {}, {}}, nullptr, false});
    }
  }
  held_.clear();
  std::exchange(done_, nullptr)(std::move(copied));
}

}  // namespace node
