// See replay.h.
#include "server/backup/restore/replay.h"

#include "server/backup/file_copy.h"
#include "server/backup/full/digest.h"

namespace backup {

using base::Bytes;
using base::Code;
using base::DatabaseId;
using base::Entry;
using base::Result;
using base::Status;

namespace {

constexpr std::size_t kOpenMax = 64;

}  // namespace

Status Replay::apply(const Entry& entry) {
  const base::LogId at = ledger_.at();
  if (entry.id.index != at.index.next() || entry.id.term < at.term)
    return base::make_error(Code::kCorrupt, "entry " + std::to_string(entry.id.index.value) +
                                                " does not follow entry " + std::to_string(at.index.value) +
                                                " of the log");
  HQL_TRY(node::check_known(entry));
  const node::Decision decision = ledger_.decide(entry);
  if (skipped_.contains(decision.db)) return {};
  if (const auto* const database = ledger_.find(decision.db); database != nullptr && !wants(database->name)) return {};
  if (decision.part && decision.effect == node::Effect::kNone) return keep_part(decision, entry);
  switch (decision.effect) {
    case node::Effect::kCreate:
      return create(decision);
    case node::Effect::kPublish:
      return publish(decision);
    case node::Effect::kDrop: {
      files_.erase(decision.db);
      const Status removed = env_.remove(path(decision.db));
      return removed || removed.error().code == Code::kNotFound ? base::ok() : removed;
    }
    default:
      return {};
  }
}

Result<PageFile*> Replay::file_of(DatabaseId db) { return open(db, &PageFile::open); }

Result<PageFile*> Replay::open(DatabaseId db, decltype(&PageFile::open) how) {
  const auto known = files_.find(db);
  if (known != files_.end()) return known->second.get();
  if (files_.size() >= kOpenMax) files_.erase(files_.begin());
  const node::Ledger::Database* const database = ledger_.find(db);
  if (database == nullptr)
    return base::make_error(Code::kNotFound, "database " + std::to_string(db.value) + " is not there");
  HQL_ASSIGN(file, how(env_, path(db), database->page_size));
  file->watch(watch_);
  return files_.emplace(db, std::move(file)).first->second.get();
}

Status Replay::create(const node::Decision& decision) {
  HQL_ASSIGN(create, pages::decode_create(*decision.payload));
  HQL_ASSIGN(file, PageFile::create(env_, path(decision.db), create.page_size));
  for (const pages::Patch& patch : create.initial) HQL_TRY(file->apply(patch));
  return file->resize(create.size_after);
}

Status Replay::publish(const node::Decision& decision) {
  HQL_ASSIGN(file, open(decision.db, &PageFile::open_unhashed));
  if (decision.header.part_count > 0) HQL_TRY(publish_parts(decision.db, *file));
  HQL_ASSIGN(tx, pages::decode_tx(*decision.payload));
  for (const pages::Patch& patch : tx.patches) HQL_TRY(file->apply(patch));
  return file->resize(tx.header.size_after);
}

// | u32 length | entry | ...
Status Replay::keep_part(const node::Decision& decision, const Entry& entry) {
  HQL_ASSIGN(file, env_.open(chain_path(decision.db), base::OpenMode::kCreate));
  std::uint64_t& size = chains_[decision.db];
  if (*decision.part == 0) size = 0;
  base::Writer bytes;
  bytes.blob(*entry.payload);
  HQL_TRY(file->write(size, bytes.view()));
  size += bytes.size();
  return {};
}

Status Replay::publish_parts(DatabaseId db, PageFile& file) {
  HQL_ASSIGN(in, FileInput::open(env_, chain_path(db)));
  for (std::uint64_t left = chains_[db]; left > 0;) {
    Bytes length(4);
    HQL_TRY(in->read_all(length));
    Bytes payload(base::load_u32(length.data()));
    HQL_TRY(in->read_all(payload));
    HQL_ASSIGN(part, pages::decode_tx_part(payload));
    for (const pages::Patch& patch : part.patches) HQL_TRY(file.apply(patch));
    left -= length.size() + payload.size();
  }
  chains_.erase(db);
  return env_.remove(chain_path(db));
}

Status Replay::check() {
  files_.clear();
  for (const auto& [id, database] : ledger_.databases()) {
    if (!wants(database.name)) continue;
    HQL_ASSIGN(file, FileInput::open(env_, path(id)));
    Digest digest(database.page_size);
    HQL_TRY(copy(*file, digest));
    if (digest.matches(database.size, database.digest)) continue;
    return base::make_error(Code::kDiverged, "database \"" + database.name +
                                                 "\" is not as the log says it was at entry " +
                                                 std::to_string(ledger_.at().index.value));
  }
  return {};
}

}  // namespace backup
