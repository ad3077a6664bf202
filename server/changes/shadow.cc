// See shadow.h. Which transactions take effect is decided by the same ledger as on the nodes (R6). It is given only what concerns this database.
#include "server/changes/shadow.h"

#include <utility>

#include "base/os/posix_env.h"
#include "cache/joined.h"
#include "raft/status.h"
#include "server/backup/full/database_copy.h"
#include "server/backup/work_folder.h"

namespace changes {

using base::Bytes;
using base::Code;
using base::Entry;
using base::Result;
using base::SharedBytes;
using base::Status;

namespace {

constexpr std::size_t kFormerInMemoryMax = std::size_t{16} << 20;
constexpr std::size_t kRecentMax = 64;  // pages

// From the header of the file, which every database has from its creation on. A launcher would take a read-only open for a copy of the file.
Result<std::uint32_t> page_size_of(const std::string& path) {
  HQL_ASSIGN(file, base::posix_env().open(path, base::OpenMode::kReadWrite));
  Bytes header(18);
  HQL_ASSIGN(size, file->read(0, header));
  const std::uint32_t page_size = load_be16(&header[16]);
  if (size < header.size() || page_size == 0) return base::make_error(Code::kCorrupt, path + " is no database");
  return page_size == 1 ? 65536 : page_size;
}

// Of which database a transaction, or a part of one, is; 0: it is none.
base::DatabaseId database_of(pages::EntryType type, base::ByteView payload) {
  if (type == pages::EntryType::kTx) {
    const auto header = pages::decode_tx_header(payload);
    return header ? header->db : base::DatabaseId();
  }
  if (type == pages::EntryType::kTxPart) {
    const auto part = pages::decode_tx_part_header(payload);
    return part ? part->db : base::DatabaseId();
  }
  if (type == pages::EntryType::kTxAbort) {
    const auto abort = pages::decode_tx_abort(payload);
    return abort ? abort->db : base::DatabaseId();
  }
  if (type != pages::EntryType::kDrop) return {};
  const auto drop = pages::decode_drop(payload);
  return drop ? drop->db : base::DatabaseId();
}

}  // namespace

Status FormerPages::keep(PageNo page, base::ByteView image) {
  if (pages_.count(page) != 0) return {};
  page_size_ = image.size();
  if (in_memory_ + image.size() <= kFormerInMemoryMax) {
    in_memory_ += image.size();
    pages_[page] = {base::share(base::copy_of(image)), 0};
    return {};
  }
  if (!file_) {
    HQL_ASSIGN(file, base::posix_env().open(path_, base::OpenMode::kCreate));
    file_ = std::move(file);
  }
  HQL_TRY(file_->write(in_file_ * page_size_, image));
  pages_[page] = {nullptr, in_file_++};
  return {};
}

Result<SharedBytes> FormerPages::read(PageNo page) const {
  const auto kept = pages_.find(page);
  if (kept == pages_.end()) return SharedBytes();
  if (kept->second.image) return kept->second.image;
  Bytes image(page_size_);
  HQL_ASSIGN(size, file_->read(kept->second.number * page_size_, image));
  if (size < page_size_) return base::make_error(Code::kIo, path_ + " ends too soon");
  return base::share(std::move(image));
}

std::vector<PageNo> FormerPages::pages() const {
  std::vector<PageNo> out;
  out.reserve(pages_.size());
  for (const auto& [page, kept] : pages_) out.push_back(page);
  return out;
}

void FormerPages::clear() {
  pages_.clear();
  in_memory_ = 0;
  in_file_ = 0;
  if (std::exchange(file_, nullptr)) static_cast<void>(base::posix_env().remove(path_));
}

Result<std::unique_ptr<Shadow>> Shadow::take(backup::Source& source, const std::string& database, std::string folder,
                                             Former former) {
  const auto id = source.node().database_id(database);
  if (!id) return base::make_error(Code::kNotFound, "there is no database \"" + database + "\"");
  const auto not_now = [&] {
    return base::make_error(Code::kBusy,
                            "database \"" + database + "\" cannot be read on this node now; ask another one");
  };
  const base::LogId floor = source.node().raft_status().floor;
  if (floor.index > source.node().applied()) return not_now();
  HQL_TRY(backup::empty_folder(base::posix_env(), folder));
  HQL_ASSIGN(page_size, page_size_of(source.node().config().data_dir + "/db/" + database));
  const std::string path = folder + "/." + std::to_string(id->value);  // Replay::path()
  HQL_ASSIGN(copy, backup::copy_database(source, {*id, database, page_size, path}));
  if (!copy) return not_now();
  node::Catalogue catalogue;
  // The last commit of a quiet database may be older than the log. A chain that is open at the floor has ended before the copy was taken (R15).
  catalogue.at = floor.index > copy->at.index ? floor : copy->at;
  catalogue.rows.push_back(
      {*id, {}, database, page_size, copy->at, copy->file->sums().digest(), copy->file->sums().page_count()});
  return open(catalogue, std::move(folder), former);
}

Result<std::unique_ptr<Shadow>> Shadow::open(const node::Catalogue& catalogue, std::string folder, Former former) {
  auto shadow = std::make_unique<Shadow>(catalogue, std::move(folder), former);
  HQL_ASSIGN(file, shadow->replay_.file_of(shadow->id_));
  shadow->file_ = file;
  shadow->whole_ = shadow->as_the_log_says();
  return shadow;
}

Shadow::Shadow(const node::Catalogue& catalogue, std::string folder, Former former)
    : id_(catalogue.rows.front().id),
      name_(catalogue.rows.front().name),
      page_size_(catalogue.rows.front().page_size),
      former_(folder + "/former"),
      replay_(base::posix_env(), folder, catalogue, std::make_shared<cache::State>()) {
  if (former == Former::kKept)
    replay_.watch([this](PageNo page, base::ByteView before) { return former_.keep(page, before); });
}

PageNo Shadow::page_count() const { return replay_.ledger().find(id_)->size; }

std::optional<node::Catalogue> Shadow::catalogue() const {
  if (replay_.ledger().chain_open()) return std::nullopt;
  return replay_.ledger().catalogue();
}

Result<SharedBytes> Shadow::read(PageNo page) const {
  if (page == 0 || page > page_count()) return bad_page(page, "is not there");
  if (const auto known = recent_.find(page); known != recent_.end()) return known->second;
  Bytes image(page_size_);
  HQL_TRY(file_->read(page, image));
  SharedBytes shared = base::share(std::move(image));
  if (recent_.size() < kRecentMax) recent_[page] = shared;
  return shared;
}

bool Shadow::as_the_log_says() const {
  const node::Ledger::Database& database = *replay_.ledger().find(id_);
  return file_->sums().digest() == database.digest && file_->sums().page_count() == database.size;
}

Result<bool> Shadow::apply(backup::Source& source, const Entry& entry) {
  former_.clear();
  recent_.clear();
  HQL_ASSIGN(ours, only_ours(source, entry));
  const base::LogId before = replay_.ledger().find(id_)->last;
  HQL_TRY(replay_.apply(ours));
  const node::Ledger::Database* const database = replay_.ledger().find(id_);
  if (database == nullptr) return base::make_error(Code::kDropped, "database \"" + name_ + "\" was dropped");
  if (database->last == before) return false;
  const bool was_whole = whole_;
  whole_ = as_the_log_says();
  if (was_whole && !whole_)
    return base::make_error(Code::kDiverged, "the copy of database \"" + name_ +
                                                 "\" is not as the log says it was at entry " +
                                                 std::to_string(entry.id.index.value));
  return true;
}

// Pages that were not there before are not among the changed ones: nothing has pointed to them.
PageChanges Shadow::changes() const {
  PageChanges out{former_.pages(), page_count(), {}, {}};
  out.before = [this](PageNo page) -> Result<SharedBytes> {
    HQL_ASSIGN(former, former_.read(page));
    return former ? Result<SharedBytes>(former) : read(page);
  };
  out.after = [this](PageNo page) { return read(page); };
  return out;
}

// Entries without effect on this database become empty ones, so that the ledger has their index and term.
Result<Entry> Shadow::only_ours(backup::Source& source, const Entry& entry) {
  const Entry none{entry.id, base::EntryKind::kNoop, nullptr, entry.time};
  if (entry.kind != base::EntryKind::kData) return none;
  const auto type = pages::entry_type(*entry.payload);
  if (!type || database_of(*type, *entry.payload) != id_) return none;
  if (*type != pages::EntryType::kTx) return entry;
  HQL_ASSIGN(header, pages::decode_tx_header(*entry.payload));
  if (header.joined.empty()) return entry;
  // Whether locks were held at that moment is not known here: the database tells. What the transaction does to the shared state is of no interest.
  const auto joined = cache::decode_joined(header.joined);
  if (!joined) return none;
  if (!joined->fences.empty() && header.parent == replay_.ledger().find(id_)->last) {
    HQL_ASSIGN(effective, outcomes_.took_effect(source, entry.id.index));
    if (!effective) return none;
  }
  HQL_ASSIGN(tx, pages::decode_tx(*entry.payload));
  tx.header.joined.clear();
  Entry out = entry;
  out.payload = base::share(pages::encode(tx));
  return out;
}

}  // namespace changes
