// The parent rule (R6) and chains (R15), decided from metadata.
#include "node/apply/ledger.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted_bug.h"
#include "node/node.h"

namespace node {
namespace {

// Payloads of an open chain that are kept in memory. Later parts are read again from the log.
constexpr std::uint64_t kChainBytesKeptMax = std::uint64_t{8} << 20;
constexpr int kEntryVersion = 1;  // the newest that pages/tx.cc reads

void make_void(Decision& decision, std::string reason) {
  decision.effect = Effect::kVoid;
  decision.reason = std::move(reason);
  decision.parts.clear();
}

std::string text(base::LogId id) { return std::to_string(id.index.value) + "@" + std::to_string(id.term.value); }

// Empty: this program knows everything in the payload.
std::string unknown_in(base::ByteView payload) {
  if (payload.empty() || (payload.size() == 1 && payload[0] == kFormedEntry)) return {};
  if (payload[0] == cache::kBatchEntry) return cache::decode_batch(payload) ? "" : "a command";
  const auto type = pages::entry_type(payload);
  if (!type) return "type " + std::to_string(std::to_integer<int>(payload[0]));
  if (payload.size() > 1 && std::to_integer<int>(payload[1]) > kEntryVersion)
    return "version " + std::to_string(std::to_integer<int>(payload[1]));
  if (*type != pages::EntryType::kTx) return {};
  const auto header = pages::decode_tx_header(payload);
  return !header || cache::decode_joined(header->joined) ? "" : "a command";
}

base::Error other_content(base::LogId entry, base::LogId parent) {
  return base::make_error(
      base::Code::kDiverged,
      "entry " + text(entry) + " was made on other content than this node has at " + text(parent) +
          ": a data_dir was restored from a copy, or lost acknowledged entries. This node applies no more "
          "transactions of that history; save its files, and start the outdated node with an empty data_dir");
}

}  // namespace

std::string describe_failed(const Decision& decision) {
  return failed_commands_prefix(decision.id.index) + "the transaction of database " + decision.name +
         " is committed, but " + std::to_string(decision.failed.count) +
         " of its cache, counter or message commands failed; do not repeat it. The first one: " +
         decision.failed.first.message;
}

base::Status check_known(const base::Entry& entry) {
  if (entry.kind != base::EntryKind::kData || !entry.payload) return base::ok();
  const std::string unknown = unknown_in(*entry.payload);
  if (unknown.empty()) return base::ok();
  const std::string name = entry.id.index ? "log entry " + std::to_string(entry.id.index.value) : "the proposed entry";
  return base::make_error(
      base::Code::kNewerFormat,
      name + " has " + unknown + " that this version does not know; it was not applied: use the version that wrote it");
}

Ledger::Ledger(const Catalogue& catalogue, std::shared_ptr<cache::State> shared)
    : shared_(std::move(shared)),
      at_(catalogue.at),
      time_(catalogue.time),
      formed_(catalogue.formed),
      last_drop_(catalogue.last_drop) {
  for (const CatalogueRow& row : catalogue.rows) {
    databases_[row.id] = {row.id, row.created, row.name, row.page_size, row.last, row.digest, row.size, std::nullopt};
    names_[row.name] = row.id;
  }
  // The file of the state may be older than the catalogue when only time has passed since. The next entry may begin a term, and then
  // everything lasts longer from the time of this one on.
  shared_->advance(at_.index, time_);
}

const Ledger::Database* Ledger::find(base::DatabaseId id) const {
  const auto it = databases_.find(id);
  return it == databases_.end() ? nullptr : &it->second;
}

const Ledger::Database* Ledger::find(const std::string& name) const {
  const auto it = names_.find(name);
  return it == names_.end() ? nullptr : find(it->second);
}

bool Ledger::chain_open() const { return !chained_.empty() && !PLANTED_BUG("floor_inside_chain"); }

bool Ledger::chains_should_pause() const {
  return chain_open() && std::all_of(chained_.begin(), chained_.end(),
                                     [this](const auto& open) { return open.second < 2 * largest_ended_; });
}

const Ledger::Chain* Ledger::chain_of(base::DatabaseId id) const {
  const Database* const database = find(id);
  return database != nullptr && database->chain ? &*database->chain : nullptr;
}

Catalogue Ledger::catalogue() const {
  CHECK(!chain_open());
  Catalogue out;
  out.at = at_;
  out.time = time_;
  out.formed = formed_;
  out.last_drop = last_drop_;
  for (const auto& [id, database] : databases_)
    out.rows.push_back(
        {id, database.created, database.name, database.page_size, database.last, database.digest, database.size});
  return out;
}

void Ledger::begin_term(base::Term term) {
  for (auto& [id, database] : databases_)
    if (database.chain && database.chain->term < term) database.chain.reset();
  shared_->begin_term();
}

Decision Ledger::decide(const base::Entry& entry) {
  CHECK(entry.id.index == at_.index.next());
  CHECK(entry.id.term >= at_.term);
  if (entry.id.term > at_.term) begin_term(entry.id.term);
  at_ = entry.id;
  time_ = entry.time;
  shared_->advance(entry.id.index, entry.time);
  Decision decision;
  decision.id = entry.id;
  if (entry.kind == base::EntryKind::kData) {
    CHECK(entry.payload != nullptr);
    decision.payload = entry.payload;
    decide_data(entry, decision);
  }
  for (const auto& [id, bytes] : chained_)
    if (chain_of(id) == nullptr) largest_ended_ = std::max(largest_ended_, bytes);
  std::erase_if(chained_, [this](const auto& open) { return chain_of(open.first) == nullptr; });
  if (chained_.empty()) largest_ended_ = 0;
  decision.granted = shared_->take_granted();
  decision.messages = shared_->take_messages();
  return decision;
}

void Ledger::decide_data(const base::Entry& entry, Decision& decision) {
  if (entry.payload->size() == 1 && entry.payload->front() == kFormedEntry) {
    formed_ = true;
    return;
  }
  formed_ = true;  // a leader appends data only after the cluster was formed
  if (!entry.payload->empty() && entry.payload->front() == cache::kBatchEntry) {
    decide_commands(entry, decision);
    return;
  }
  const auto type = pages::entry_type(*entry.payload);
  if (!type) {
    make_void(decision, type.error().message);
    return;
  }
  switch (*type) {
    case pages::EntryType::kTx:
      decide_tx(entry, decision);
      return;
    case pages::EntryType::kTxPart:
      decide_part(entry, decision);
      return;
    case pages::EntryType::kTxAbort:
      decide_abort(entry);
      return;
    case pages::EntryType::kCreate:
      decide_create(entry, decision);
      return;
    case pages::EntryType::kDrop:
      decide_drop(entry, decision);
      return;
  }
  make_void(decision, "unknown entry type");
}

void Ledger::decide_commands(const base::Entry& entry, Decision& decision) {
  const auto batch = cache::decode_batch(*entry.payload);
  if (!batch) {
    make_void(decision, batch.error().message);
    return;
  }
  decision.effect = Effect::kCommands;
  decision.payload = nullptr;
  decision.answers.reserve(batch->size());
  for (const cache::Request& request : *batch)
    decision.answers.push_back({request.origin, shared_->apply(request.command)});
}

std::optional<base::Error> Ledger::fenced(const cache::Joined& joined) const {
  for (const cache::Fence& fence : joined.fences)
    if (!shared_->holds(fence.key, fence.token) && !PLANTED_BUG("fence_ignored"))
      return base::make_error(base::Code::kFenced, "lock \"" + fence.key + "\" is not held with token " +
                                                       std::to_string(fence.token) +
                                                       " any more; the transaction was not applied");
  return std::nullopt;
}

void Ledger::decide_tx(const base::Entry& entry, Decision& decision) {
  auto header = pages::decode_tx_header(*entry.payload);
  if (!header) {
    make_void(decision, header.error().message);
    return;
  }
  decision.decides_transaction = true;
  decision.header = *header;
  decision.header.joined = {};  // applied here, not by who publishes the pages
  decision.origin = header->origin;
  decision.db = header->db;
  const auto it = databases_.find(header->db);
  if (it == databases_.end()) {
    make_void(decision, "no such database");
    return;
  }
  Database& database = it->second;
  // Decided by its final, also a void one: a chain does not outlive it.
  const bool own_chain = database.chain && database.chain->origin == header->origin;
  std::optional<Chain> chain;
  if (own_chain) chain = std::exchange(database.chain, std::nullopt);
  if (header->lease_term != entry.id.term) {
    make_void(decision, "proposed in term " + std::to_string(header->lease_term.value));
    return;
  }
  const bool unchecked = PLANTED_BUG("lease_ignored");
  if (header->parent != database.last && !unchecked) {
    make_void(decision, "parent " + text(header->parent) + " is not the last transaction " + text(database.last));
    return;
  }
  if (header->digest_before != database.digest && !unchecked) {
    make_void(decision, "digest before is not the last transaction's digest after");
    decision.refusal = diverged_[header->db] = other_content(entry.id, database.last);
    return;
  }
  diverged_.erase(header->db);
  if (header->page_size != database.page_size) {
    make_void(decision, "page size differs");
    return;
  }
  const auto joined = cache::decode_joined(header->joined);
  if (!joined) {
    make_void(decision, joined.error().message);
    return;
  }
  if (auto refusal = fenced(*joined)) {
    make_void(decision, refusal->message);
    decision.refusal = std::move(refusal);
    return;
  }
  if (header->part_count > 0) {
    const bool complete = chain && chain->parts.size() == header->part_count && chain->term == header->lease_term &&
                          chain->lease == header->lease;
    if (!complete && !PLANTED_BUG("final_without_parts")) {
      make_void(decision, "its chain of parts is not complete");
      return;
    }
    if (chain) decision.parts = std::move(chain->parts);
  }
  database.chain.reset();  // any effective transaction of the database ends an open chain
  database.last = entry.id;
  database.digest = header->digest_after;
  database.size = header->size_after;
  shared_->withheld().add({entry.id.index, database.name, header->origin.incarnation}, *joined, shared_->table());
  decision.failed = shared_->apply(*joined);
  if (decision.failed.count > 0) decision.name = database.name;
  decision.effect = Effect::kPublish;
}

void Ledger::decide_part(const base::Entry& entry, Decision& decision) {
  const auto part = pages::decode_tx_part_header(*entry.payload);
  if (!part) {
    make_void(decision, part.error().message);
    return;
  }
  decision.part = part->number;
  decision.origin = part->origin;
  decision.db = part->db;
  decision.payload = nullptr;
  const auto it = databases_.find(part->db);
  if (it == databases_.end()) {
    make_void(decision, "no such database");
    return;
  }
  std::optional<Chain>& chain = it->second.chain;
  if (part->number == 0) {
    chain = Chain{part->origin, part->lease_term, part->lease, {}};
    chained_[part->db] = 0;
  }
  const bool continues = chain && chain->origin == part->origin && chain->term == part->lease_term &&
                         chain->lease == part->lease && chain->parts.size() == part->number &&
                         part->lease_term == entry.id.term;
  if (!continues) {
    make_void(decision, "part " + std::to_string(part->number) + " continues no chain");
    return;
  }
  const std::uint64_t bytes = chained_[part->db] += entry.payload->size();
  chain->parts.push_back({entry.id, bytes <= kChainBytesKeptMax ? entry.payload : nullptr});
}

void Ledger::decide_abort(const base::Entry& entry) {
  const auto abort = pages::decode_tx_abort(*entry.payload);
  if (!abort) return;
  const auto it = databases_.find(abort->db);
  if (it == databases_.end()) return;
  std::optional<Chain>& chain = it->second.chain;
  if (chain && chain->origin == abort->origin) chain.reset();
}

void Ledger::decide_create(const base::Entry& entry, Decision& decision) {
  const auto create = pages::decode_create(*entry.payload);
  if (!create) {
    make_void(decision, create.error().message);
    return;
  }
  decision.origin = create->origin;
  decision.name = create->name;
  if (!pages::valid_database_name(create->name)) {
    make_void(decision, "invalid name");
    return;
  }
  if (names_.count(create->name) != 0) {
    make_void(decision, "database " + create->name + " exists");
    return;
  }
  if (create->seen < last_drop_) {
    make_void(decision, "database " + create->name + " was asked for at entry " + std::to_string(create->seen.value) +
                            ", before a drop at " + std::to_string(last_drop_.value));
    return;
  }
  const base::DatabaseId id{entry.id.index.value};
  databases_[id] = {id,       entry.id.term,        create->name,       create->page_size,
                    entry.id, create->digest_after, create->size_after, std::nullopt};
  names_[create->name] = id;
  decision.db = id;
  decision.effect = Effect::kCreate;
}

void Ledger::decide_drop(const base::Entry& entry, Decision& decision) {
  const auto drop = pages::decode_drop(*entry.payload);
  if (!drop) {
    make_void(decision, drop.error().message);
    return;
  }
  decision.origin = drop->origin;
  const auto it = databases_.find(drop->db);
  if (it == databases_.end()) {
    make_void(decision, "no such database");
    return;
  }
  decision.db = drop->db;
  decision.name = it->second.name;
  names_.erase(it->second.name);
  diverged_.erase(it->first);
  databases_.erase(it);
  last_drop_ = entry.id.index;
  decision.effect = Effect::kDrop;
}

}  // namespace node
