// See log_reading.h.
#include "server/changes/log_reading.h"

#include <algorithm>
#include <string>

#include "pages/tx.h"
#include "server/backup/answer.h"

namespace changes {

using base::Code;
using base::Entry;
using base::Index;
using base::Result;
using base::Status;

namespace {

constexpr base::Micros kAppliedMax = 30 * base::kSecond;

Status wait_applied(backup::Source& source, Index index) {
  if (source.node().applied() >= index) return {};
  backup::Answer<bool> applied;
  source.node().wait_applied(index, source.node().now() + kAppliedMax, [slot = applied.slot()](const Status& status) {
    slot(status ? Result<bool>(true) : Result<bool>(status.error()));
  });
  HQL_TRY(applied.wait(source.stopping()));
  return {};
}

// Nothing: the entry is no transaction of this database.
std::optional<Index> parent_of(const Entry& entry, base::DatabaseId db) {
  if (entry.kind != base::EntryKind::kData) return std::nullopt;
  const auto type = pages::entry_type(*entry.payload);
  if (!type || *type != pages::EntryType::kTx) return std::nullopt;
  const auto header = pages::decode_tx_header(*entry.payload);
  return header && header->db == db ? std::optional(header->parent.index) : std::nullopt;
}

std::optional<pages::ImageStatus> image_of(node::Node& node, base::DatabaseId db) {
  const std::vector<node::DatabaseStatus> found = node.databases(base::DatabaseId(db.value - 1), 1);
  return !found.empty() && found.front().id == db ? std::optional(found.front().image) : std::nullopt;
}

}  // namespace

Result<std::vector<Entry>> read_log(backup::Source& source, Index first) {
  auto entries = source.entries(first);
  if (entries || entries.error().code != Code::kNotFound) return entries;
  return base::make_error(Code::kBusy, "the log of this node no longer has entry " + std::to_string(first.value) +
                                           ": it was compacted, or replaced by a snapshot; connect again");
}

std::optional<Index> last_transaction(node::Node& node, base::DatabaseId db) {
  const auto image = image_of(node, db);
  if (!image || (image->state != pages::ImageState::kOk && image->state != pages::ImageState::kParked))
    return std::nullopt;
  return image->applied.index;
}

Result<bool> Outcomes::took_effect(backup::Source& source, Index transaction) {
  if (transaction > known_) HQL_TRY(learn(source, transaction));
  const auto range = voids_.upper_bound(transaction);
  return range == voids_.end() || transaction <= range->second;
}

Status Outcomes::learn(backup::Source& source, Index transaction) {
  HQL_TRY(wait_applied(source, transaction));
  const Index applied = std::max(source.node().applied(), transaction);
  const auto last = last_transaction(source.node(), db_);
  if (!last && image_of(source.node(), db_))
    return base::make_error(Code::kBusy, "the database has stopped on this node; ask another one");
  if (!last) return base::make_error(Code::kDropped, "the database was dropped");

  // Nearly every transaction has the one before it as its parent. Only the others are kept.
  std::map<Index, Index> jumps;
  Index before = transaction;
  for (Index next = transaction.next(); next <= *last;) {
    HQL_TRY(source.may_go_on());
    HQL_ASSIGN(entries, read_log(source, next));
    if (entries.empty())
      return base::make_error(Code::kBusy, "the log of this node is behind its database; connect again");
    for (const Entry& entry : entries) {
      const auto parent = parent_of(entry, db_);
      if (!parent) continue;
      if (*parent != before) jumps[entry.id.index] = *parent;
      before = entry.id.index;
    }
    next = entries.back().id.index.next();
  }

  known_ = std::max(applied, *last);
  voids_ = {{known_.next(), *last}};
  Index effective = *last;
  for (auto jump = jumps.rbegin(); jump != jumps.rend(); ++jump) {
    if (jump->first > effective) continue;  // it is void itself
    voids_.insert(*jump);
    effective = jump->second;
  }
  return {};
}

}  // namespace changes
