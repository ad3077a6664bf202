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
  if (copy.id != request->copy) copy = {request->copy, request->fixed, {}, {}, 0};
  copy.used_at = site_.now();
  const Answer answer = [this, to, id = request->copy, number = request->number](Result<Bytes> body) {
    if (!peers_.reachable(to)) return;
    const CopyReply reply{id, number, std::move(body)};
    peers_.send(to.id, base::Channel::kData, FrameKind::kCopyReply, encode(reply));
  };
  switch (request->kind) {
    case CopyRequest::Kind::kPlan:
      return plan(copy, answer);
    case CopyRequest::Kind::kHashes:
      return with_view(to.id, *request, answer,
                       [this, request = *request, answer](const View& view) { hashes(request, view, answer); });
    case CopyRequest::Kind::kPages:
      return with_view(to.id, *request, answer,
                       [this, request = *request, answer](const View& view) { pages(request, view, answer); });
    case CopyRequest::Kind::kShared:
      return shared(*request, copy, answer);
    case CopyRequest::Kind::kEnd:
      copy.views.clear();  // the log is kept a little longer: it is what the other node asks for next
      return;
  }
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
  copy.plan = plan.catalogue;
  answer(encode(plan));
}

Result<Catalogue> CopyServer::begin_backup() {
  if (!backup_wanted_) return base::make_error(Code::kStopped, "the backup has ended");
  const Catalogue& record = meta_.get().catalogue;
  if (!record.at.index)
    return base::make_error(Code::kBusy, site_.node_name(site_.self.id) + " has recorded no state yet; try again");
  Copy& copy = copies_[kBackup];
  copy.plan = record;
  copy.used_at = site_.now();
  return record;
}

void CopyServer::with_view(base::NodeId peer, const CopyRequest& request, const Answer& answer,
                           std::function<void(const View&)> use) {
  const Held& held = copies_[peer].views[request.db];
  if (held.view && (request.fixed || site_.now() - held.since < kViewMax)) return use(held.view);
  const Ledger& ledger = databases_.ledger();
  if (request.db.value <= ledger.at().index.value && ledger.find(request.db) == nullptr)
    return answer(base::make_error(Code::kDropped, "database " + std::to_string(request.db.value) + " was dropped"));
  const SharedImage image = databases_.applying().image(request.db);
  if (!image || databases_.applying().stopped(request.db))
    return answer(base::make_error(
        Code::kNotFound, "database " + std::to_string(request.db.value) + " is not there, or has stopped there"));
  image->view([this, peer, copy = request.copy, db = request.db, answer, image,
               use = std::move(use)](const Result<View>& view) {
    if (!view) return answer(view.error());
    const auto it = copies_.find(peer);
    if (it == copies_.end() || it->second.id != copy) return;  // it has begun another one
    it->second.views[db] = {*view, site_.now()};
    use(*view);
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
    return now - copy.used_at > kIdleMax || (copy.plan && copy.views.empty() && follows(peer, copy.plan->at.index));
  });
  for (auto& [peer, copy] : copies_)
    if (!copy.fixed && now - copy.used_at > kViewMax) copy.views.clear();
}

bool CopyServer::follows(base::NodeId peer, base::Index after) const {
  if (!driver_.has_core()) return false;
  const raft::Status status = driver_.core().status();
  return std::any_of(status.peers.begin(), status.peers.end(),
                     [&](const raft::PeerStatus& each) { return each.member.id == peer && each.match > after; });
}

std::optional<Catalogue> CopyServer::in_use() const {
  std::optional<Catalogue> oldest;
  for (const auto& [peer, copy] : copies_)
    if (copy.plan && (!oldest || copy.plan->at < oldest->at)) oldest = copy.plan;
  return oldest;
}

}  // namespace node
