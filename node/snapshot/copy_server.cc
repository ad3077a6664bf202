// Answers of a node that is copied.
#include "node/snapshot/copy_server.h"

#include <zstd.h>

#include <algorithm>
#include <utility>

#include "node/storage/shared_file.h"

namespace node {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

constexpr Micros kIdleMax = 30 * base::kSecond;
// A view keeps the -wal from being restarted, so one that need not stay is soon replaced.
constexpr Micros kViewMax = base::kSecond;
// Of all receivers together. Each keeps its database open, with about ten descriptors.
constexpr std::size_t kViewCountMax = 2 * kCopyBatchMax;
constexpr std::size_t kWaitingRequestsMax = 1024;  // a receiver repeats what gets no answer
constexpr Micros kFailureLogPause = 10 * base::kSecond;
constexpr int kLevel = 1;

// Of pages that are not as their hashes say nothing is given away: they are added to `rotten`.
Result<Bytes> compressed_pages(pages::PageView& view, const std::vector<pages::PageNo>& numbers,
                               std::uint32_t page_size, std::vector<pages::PageNo>& rotten) {
  Bytes plain(numbers.size() * page_size);
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    const base::MutableByteView image = base::MutableByteView(plain).subspan(i * page_size, page_size);
    const base::Status read = view.read(numbers[i], image);
    if (!read && read.error().code != Code::kIo) return read.error();
    if (numbers[i] == pages::lock_byte_page(page_size)) continue;
    if (!read || pages::page_hash(numbers[i], image) != view.sums().at(numbers[i])) rotten.push_back(numbers[i]);
  }
  if (!rotten.empty())
    return base::make_error(Code::kCorrupt,
                            "page " + std::to_string(rotten.front()) + " there is corrupt; the node repairs it first");
  Bytes out(ZSTD_compressBound(plain.size()));
  const std::size_t size = ZSTD_compress(out.data(), out.size(), plain.data(), plain.size(), kLevel);
  if (ZSTD_isError(size) != 0)
    return base::make_error(Code::kInternal, std::string("zstd: ") + ZSTD_getErrorName(size));
  out.resize(size);
  return out;
}

}  // namespace

void CopyServer::on_request(const Peer& from, const Frame& frame) {
  const base::Member to = from.member;
  const auto request = decode_copy_request(frame.body);
  if (!request) return peers_.reject(to.id, frame);
  Copy& copy = copies_[to.id];
  if (copy.id != request->copy) copy = {request->copy, request->fixed, {}, {}, 0, copy.progress};
  copy.used_at = site_.now();
  const Answer answer = [this, to, id = request->copy, number = request->number](Result<Bytes> body) {
    if (!body) note_failure(to.id, body.error());
    if (!peers_.reachable(to)) return;
    const CopyReply reply{id, number, std::move(body)};
    peers_.send(to.id, base::Channel::kData, FrameKind::kCopyReply, encode(reply));
  };
  if (is_report(*request)) {
    copy.progress = reported_in(*request);
    return answer(Bytes());
  }
  switch (request->kind) {
    case CopyRequest::Kind::kPlan:
      return plan(copy, answer);
    case CopyRequest::Kind::kHashes:
    case CopyRequest::Kind::kPages:
      if (waiting_.size() < kWaitingRequestsMax) waiting_.push_back({to.id, *request, answer});
      return serve_waiting();
    case CopyRequest::Kind::kShared:
      return shared(*request, copy, answer);
    case CopyRequest::Kind::kEnd:
      std::erase_if(waiting_, [to](const Waiting& each) { return each.peer == to.id; });
      copy.views.clear();  // the log is kept a little longer: it is what the other node asks for next
      return;
  }
}

void CopyServer::note_failure(base::NodeId peer, const base::Error& why) {
  if (is_transient_in_copy(why.code) || why.code == Code::kDropped || site_.now() < quiet_until_) return;
  quiet_until_ = site_.now() + kFailureLogPause;
  site_.events.error("snapshot transfer to " + site_.node_name(peer) + " failed: " + base::to_string(why));
}

std::vector<CopyStatus> CopyServer::progress() const {
  std::vector<CopyStatus> all;
  for (const auto& [peer, copy] : copies_) {
    if (copy.progress.round == 0) continue;
    all.push_back(copy.progress);
    all.back().from = site_.self.id;
    all.back().to = peer;
  }
  return all;
}

void CopyServer::plan(Copy& copy, const Answer& answer) {
  CopyPlan plan;
  plan.catalogue = meta_.get().catalogue;
  plan.floor = {plan.catalogue.at, members_.at(plan.catalogue.at.index), members_.former(plan.catalogue.at.index)};
  const std::vector<CatalogueRow>& rows = plan.catalogue.rows;
  const auto is_there = [this](const CatalogueRow& row) { return databases_.ledger().find(row.id) != nullptr; };
  // The plan does not wait for the newer record. None is made inside a chain (R15), whose end may need the node that asks.
  // A repair needs a record that has its database, and under steady writes none comes by itself for a long time.
  wants_record_ =
      rows.size() != databases_.ledger().databases().size() || !std::all_of(rows.begin(), rows.end(), is_there);
  if (!plan.floor.configuration)
    return answer(base::make_error(Code::kBusy, site_.node_name(site_.self.id) + " has recorded no state yet"));
  copy.plan = Hold{plan.catalogue.at, plan.catalogue.shared};
  answer(encode(plan));
}

Result<Catalogue> CopyServer::begin_backup() {
  if (!backup_wanted_) return base::make_error(Code::kStopped, "the backup has ended");
  const Catalogue& record = meta_.get().catalogue;
  if (!record.at.index)
    return base::make_error(Code::kBusy, site_.node_name(site_.self.id) + " has recorded no state yet; try again");
  Copy& copy = copies_[kBackup];
  copy.plan = Hold{record.at, record.shared};
  copy.used_at = site_.now();
  return record;
}

CopyServer::Copy* CopyServer::copy_of(const Waiting& waiting) {
  const auto found = copies_.find(waiting.peer);
  return found != copies_.end() && found->second.id == waiting.request.copy ? &found->second : nullptr;
}

void CopyServer::serve_waiting() {
  while (!opening_ && !waiting_.empty()) {
    const Waiting next = std::move(waiting_.front());
    waiting_.pop_front();
    const Copy* const copy = copy_of(next);
    if (copy == nullptr) continue;
    if (const auto held = copy->views.find(next.request.db); held != copy->views.end()) {
      serve(next, held->second.view);
    } else {
      open_view(next);
    }
  }
}

void CopyServer::serve(const Waiting& next, const View& view) {
  if (next.request.kind == CopyRequest::Kind::kHashes) return hashes(next.request, view, next.answer);
  pages(next.request, view, next.answer);
}

// The receiver with the most views loses its oldest. Receivers of older releases end no view, and need only their newest.
void CopyServer::make_room_for_view() {
  std::size_t count = 0;
  std::map<base::DatabaseId, Held>* most = nullptr;
  for (auto& [peer, copy] : copies_) {
    count += copy.views.size();
    if (most == nullptr || copy.views.size() > most->size()) most = &copy.views;
  }
  if (most == nullptr || count < kViewCountMax) return;
  const auto older = [](const auto& left, const auto& right) { return left.second.since < right.second.since; };
  most->erase(std::min_element(most->begin(), most->end(), older));
}

void CopyServer::open_view(const Waiting& next) {
  const CopyRequest& request = next.request;
  const Answer& answer = next.answer;
  const Ledger& ledger = databases_.ledger();
  if (request.db.value <= ledger.at().index.value && ledger.find(request.db) == nullptr)
    return answer(base::make_error(Code::kDropped, "database " + std::to_string(request.db.value) + " was dropped"));
  const SharedImage image = databases_.applying().image(request.db);
  if (!image || databases_.applying().stopped(request.db))
    return answer(base::make_error(
        Code::kNotFound, "database " + std::to_string(request.db.value) + " is not there, or has stopped there"));
  make_room_for_view();
  opening_ = true;
  image->view([this, next, image](const Result<View>& view) {
    opening_ = false;
    if (!view) {
      next.answer(view.error());
    } else if (Copy* const copy = copy_of(next)) {
      copy->views[next.request.db] = {*view, site_.now()};
      serve(next, *view);
    }
    serve_waiting();
  });
}

void CopyServer::hashes(const CopyRequest& request, const View& view, const Answer& answer) {
  const pages::PageSums& sums = view->sums();
  CopyHashes out{view->at(), sums.digest(), sums.page_count(), {}};
  const std::uint64_t last = std::min<std::uint64_t>(out.size, request.first + kCopyHashesMax - 1);
  for (std::uint64_t page = std::max<std::uint64_t>(request.first, 1); page <= last; ++page)
    out.hashes.push_back(sums.at(static_cast<pages::PageNo>(page)));
  answer(encode(out));
}

void CopyServer::pages(const CopyRequest& request, const View& view, const Answer& answer) {
  const Ledger::Database* database = databases_.ledger().find(request.db);
  if (database == nullptr) return answer(base::make_error(Code::kNotFound, "the database was dropped"));
  const std::uint32_t page_size = database->page_size;
  if (request.pages.size() * page_size > kCopyPageBytesMax)
    return answer(base::make_error(Code::kTooLarge, "too many pages in one request"));
  site_.parts.maintenance->post([this, view, db = request.db, numbers = request.pages, page_size, answer] {
    Rotten rotten{db, {}};
    const Result<Bytes> body = compressed_pages(*view, numbers, page_size, rotten.pages);
    site_.post([this, answer, body, rotten = std::move(rotten)] {
      if (!rotten.pages.empty()) rotten_ = rotten;
      answer(body);
    });
  });
}

void CopyServer::shared(const CopyRequest& request, const Copy& copy, const Answer& answer) {
  if (!copy.plan) return answer(base::make_error(Code::kMisuse, "a snapshot transfer begins with its plan"));
  site_.parts.maintenance->post([this, index = copy.plan->shared, first = request.first, answer] {
    Result<Bytes> body = SharedFile::read(*site_.parts.env, site_.config.data_dir, index, first, kCopyFileBytesMax);
    site_.post([answer, body = std::move(body)] { answer(body); });
  });
}

void CopyServer::tick() {
  const Micros now = site_.now();
  std::erase_if(copies_, [&](const auto& each) {
    const auto& [peer, copy] = each;
    if (peer == kBackup) return false;  // it tells when it ends, and may hash a large file meanwhile
    return now - copy.used_at > kIdleMax ||
           (copy.plan && copy.views.empty() && !opening_ && follows(peer, copy.plan->at.index));
  });
  for (auto& [peer, copy] : copies_)
    if (!copy.fixed) std::erase_if(copy.views, [now](const auto& each) { return now - each.second.since > kViewMax; });
}

// The configuration may still have an earlier incarnation of that node, which had the log.
bool CopyServer::follows(base::NodeId peer, base::Index after) const {
  if (!driver_.has_core()) return false;
  const raft::Status status = driver_.core().status();
  return std::any_of(status.peers.begin(), status.peers.end(), [&](const raft::PeerStatus& each) {
    return each.member.id == peer && peers_.reachable(each.member) && each.match > after;
  });
}

std::optional<CopyServer::Hold> CopyServer::in_use() const {
  std::optional<Hold> oldest;
  for (const auto& [peer, copy] : copies_)
    if (copy.plan && (!oldest || copy.plan->at < oldest->at)) oldest = copy.plan;
  return oldest;
}

}  // namespace node
