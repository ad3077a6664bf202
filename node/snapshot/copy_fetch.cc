// Rounds of hashes and pages.
#include "node/snapshot/copy_fetch.h"

#include <zstd.h>

#include <algorithm>
#include <utility>

#include "cache/saved.h"

namespace node {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

constexpr Micros kAskAgain = 3 * base::kSecond;
constexpr Micros kGiveUp = 30 * base::kSecond;
constexpr std::uint64_t kFewPages = 4096;  // a round that moved less is short enough to be repeated as the last one
constexpr int kRoundsMax = 6;
// Requests for pages at a time. So the sender reads and compresses, the network carries, and this node stores side by side.
constexpr std::size_t kWindow = 4;

std::string folder_of(const std::string& data_dir) { return data_dir + "/copy"; }

// The images of a zstd frame that holds `count` pages.
Result<Bytes> decompressed(const Bytes& compressed, std::size_t size) {
  Bytes plain(size);
  const std::size_t got = ZSTD_decompress(plain.data(), plain.size(), compressed.data(), compressed.size());
  if (ZSTD_isError(got) != 0 || got != size)
    return base::make_error(Code::kProtocol, "the pages of a snapshot cannot be decompressed");
  return plain;
}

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
  source_ = source;
  only_ = only;
  progress_ = {source, "", 0, 0, progress_.pages_moved};
  begin_round(false);
}

void CopyFetch::ask(CopyRequest request, OnBody on_body) {
  request.copy = copy_;
  request.fixed = fixed_;
  request.number = ++last_number_;
  peers_.send(source_, base::Channel::kData, FrameKind::kCopy, encode(request));
  if (asked_.empty()) silent_since_ = site_.now();
  asked_[last_number_] = {std::move(request), std::move(on_body)};
}

void CopyFetch::on_reply(const Peer& from, const Frame& frame) {
  auto reply = decode_copy_reply(frame.body);
  if (!reply) return peers_.reject(from.member.id, frame);
  if (from.member.id != source_ || reply->copy != copy_) return;
  const auto asked = asked_.extract(reply->number);
  if (asked.empty()) return;
  silent_since_ = site_.now();
  if (reply->body) return asked.mapped().on_body(*reply->body);
  // No pages are on their way while hashes are asked for. A drop in the middle of the pages fails this transfer, and the next one skips the database.
  const bool between_pages = asked.mapped().request.kind == CopyRequest::Kind::kHashes;
  if (reply->body.error().code == Code::kDropped && between_pages && !only_) return database_dropped();
  finish(reply->body.error());
}

void CopyFetch::tick() {
  if (asked_.empty() || site_.now() - std::max(silent_since_, repeated_at_) < kAskAgain) return;
  if (site_.now() - silent_since_ > kGiveUp || !peers_.connected(source_))
    return finish(base::make_error(Code::kTimeout, site_.node_name(source_) + " does not answer"));
  repeated_at_ = site_.now();
  for (const auto& [number, asked] : asked_)
    peers_.send(source_, base::Channel::kData, FrameKind::kCopy, encode(asked.request));
}

void CopyFetch::peer_down(base::NodeId peer) {
  if (running() && peer == source_)
    finish(base::make_error(Code::kTimeout, site_.node_name(source_) + " has disconnected"));
}

void CopyFetch::cancel() {
  if (running()) finish(base::make_error(Code::kStopped, "the snapshot transfer was cancelled"));
}

void CopyFetch::finish(Result<Copied> result) {
  asked_.clear();
  received_.clear();
  unstored_ = 0;
  storing_ = false;
  if (result) spools_.clear();  // the result has them
  if (peers_.connected(source_)) {
    CopyRequest end;
    end.kind = CopyRequest::Kind::kEnd;
    end.copy = copy_;
    peers_.send(source_, base::Channel::kData, FrameKind::kCopy, encode(end));
  }
  copied_.clear();
  const Done done = std::exchange(done_, nullptr);
  done(std::move(result));
}

// --- a round -----------------------------------------------------------------------------------------------------------------

void CopyFetch::begin_round(bool fixed) {
  copy_ = site_.parts.env->random();
  fixed_ = fixed;
  moved_ = 0;
  copied_.clear();
  dropped_.clear();
  ++progress_.round;
  progress_.pages_done = 0;
  CopyRequest request;
  request.kind = CopyRequest::Kind::kPlan;
  ask(std::move(request), [this](const Bytes& body) {
    auto plan = decode_copy_plan(body);
    if (!plan) return finish(plan.error());
    plan_ = std::move(*plan);
    left_.assign(plan_.catalogue.rows.begin(), plan_.catalogue.rows.end());
    if (only_) std::erase_if(left_, [this](const CatalogueRow& row) { return row.id != *only_; });
    next_database();
  });
}

void CopyFetch::next_database() {
  if (left_.empty()) return round_done();
  const CatalogueRow& row = left_.front();
  progress_.database = row.name;
  local_ = pages::PageSums(row.page_size);
  state_ = {};
  wanted_.clear();
  if (const SharedImage image = databases_.applying().image(row.id)) {
    image->hashes([this, copy = copy_, image](const Result<pages::PageSums>& hashes) {
      if (!running() || copy != copy_) return;
      if (hashes) local_ = *hashes;  // else everything is asked for
      ask_hashes(1);
    });
  } else {
    ask_hashes(1);
  }
}

void CopyFetch::ask_hashes(std::uint64_t first) {
  CopyRequest request;
  request.kind = CopyRequest::Kind::kHashes;
  request.db = left_.front().id;
  request.first = first;
  ask(std::move(request), [this, first](const Bytes& body) {
    const auto hashes = decode_copy_hashes(body);
    if (!hashes) return finish(hashes.error());
    take_hashes(first, *hashes);
  });
}

std::shared_ptr<PageSpool> CopyFetch::spool_of(base::DatabaseId db) const {
  const auto held = spools_.find(db);
  return held == spools_.end() ? nullptr : held->second;
}

void CopyFetch::take_hashes(std::uint64_t first, const CopyHashes& hashes) {
  const CatalogueRow& row = left_.front();
  state_.at = hashes.at;
  state_.digest = hashes.digest;
  state_.size = hashes.size;
  const std::shared_ptr<PageSpool> spool = spool_of(row.id);
  for (std::size_t i = 0; i < hashes.hashes.size(); ++i) {
    const auto page = static_cast<pages::PageNo>(first + i);
    const std::uint64_t hash = hashes.hashes[i];
    if (page == pages::lock_byte_page(row.page_size) || (page <= local_.page_count() && local_.at(page) == hash))
      continue;
    state_.pages.push_back(page);
    if (!spool || spool->hash_of(page) != hash) wanted_.push_back({page, hash});
  }
  const std::uint64_t next = first + hashes.hashes.size();
  next_hash_ = hashes.hashes.empty() || next > hashes.size ? 0 : next;
  ask_pages();
}

void CopyFetch::ask_pages() {
  if (wanted_.empty() && unstored_ == 0) return next_hash_ != 0 ? ask_hashes(next_hash_) : database_done();
  const CatalogueRow& row = left_.front();
  for (; !wanted_.empty() && unstored_ < kWindow; ++unstored_) {
    const std::size_t count = std::min(wanted_.size(), kCopyPageBytesMax / row.page_size);
    std::vector<Wanted> asked(wanted_.begin(), wanted_.begin() + static_cast<std::ptrdiff_t>(count));
    wanted_.erase(wanted_.begin(), wanted_.begin() + static_cast<std::ptrdiff_t>(count));
    CopyRequest request;
    request.kind = CopyRequest::Kind::kPages;
    request.db = row.id;
    for (const Wanted& each : asked) request.pages.push_back(each.page);
    ask(std::move(request), [this, asked](const Bytes& body) {
      received_.push_back({asked, body});
      store_next();
    });
  }
}

// In a round that is not the last one a page may have changed since its hash was sent: the next round asks for it again.
void CopyFetch::store_next() {
  if (received_.empty() || std::exchange(storing_, true)) return;
  Received next = std::move(received_.front());
  received_.pop_front();
  const CatalogueRow row = left_.front();
  site_.parts.maintenance->post([this, copy = copy_, fixed = fixed_, row, spool = spool_of(row.id),
                                 asked = std::move(next.pages), compressed = std::move(next.compressed)]() mutable {
    base::Env& env = *site_.parts.env;
    const std::string folder = folder_of(site_.config.data_dir);
    const auto store = [&]() -> Result<std::shared_ptr<PageSpool>> {
      if (!spool) {
        HQL_TRY(env.make_dir(folder));
        HQL_ASSIGN(made, PageSpool::create(env, folder + "/" + std::to_string(row.id.value), row.page_size));
        spool = std::move(made);
      }
      HQL_ASSIGN(plain, decompressed(compressed, asked.size() * row.page_size));
      for (std::size_t i = 0; i < asked.size(); ++i) {
        const base::ByteView image = base::ByteView(plain).subspan(i * row.page_size, row.page_size);
        const std::uint64_t hash = pages::page_hash(asked[i].page, image);
        if (fixed && hash != asked[i].hash)
          return base::make_error(
              Code::kCorrupt, "page " + std::to_string(asked[i].page) + " of " + row.name + " does not match its hash");
        HQL_TRY(spool->add(asked[i].page, hash, image));
      }
      return spool;
    };
    const auto stored = store();
    site_.post([this, copy, row, stored, count = asked.size()] {
      if (!running() || copy != copy_) return;
      if (!stored) return finish(stored.error());
      spools_[row.id] = *stored;
      moved_ += count;
      progress_.pages_done += count;
      progress_.pages_moved += count;
      --unstored_;
      storing_ = false;
      store_next();
      ask_pages();
    });
  });
}

void CopyFetch::database_done() {
  const CatalogueRow row = left_.front();
  left_.pop_front();
  if (fixed_) {
    state_.read = [spool = spool_of(row.id)](pages::PageNo page, base::MutableByteView out) -> base::Status {
      return spool ? spool->read(page, out) : base::make_error(Code::kInternal, "no page was received");
    };
    copied_.push_back({row, std::move(state_)});
  }
  next_database();
}

void CopyFetch::database_dropped() {
  dropped_.push_back(left_.front().id);
  left_.pop_front();
  next_database();
}

void CopyFetch::round_done() {
  if (!fixed_) return begin_round(moved_ <= kFewPages || progress_.round >= kRoundsMax);
  if (only_ || !plan_.catalogue.shared)
    return finish(Copied{plan_, std::move(copied_), std::make_shared<cache::State>(), dropped_});
  shared_bytes_ = 0;
  ask_shared();
}

// --- the shared state ----------------------------------------------------------------------------------------------------------

void CopyFetch::ask_shared() {
  CopyRequest request;
  request.kind = CopyRequest::Kind::kShared;
  request.first = shared_bytes_;
  ask(std::move(request), [this](const Bytes& body) {
    site_.parts.maintenance->post([this, copy = copy_, at = shared_bytes_, body] {
      const auto taken = take_shared(*site_.parts.env, folder_of(site_.config.data_dir), at, body);
      site_.post([this, copy, taken, size = body.size()] {
        if (!running() || copy != copy_) return;
        if (!taken) return finish(taken.error());
        shared_bytes_ += size;
        if (!*taken) return ask_shared();
        finish(Copied{plan_, std::move(copied_), *taken, dropped_});
      });
    });
  });
}

}  // namespace node
